import type { HistoryService } from "#gen/history_service_pb.js";
import type { Handlers } from "../grpc/call.js";
import type { HistoryDependencies } from "./dependencies.js";
import { diffTree } from "./diff-tree.js";
import { getUsage } from "./get-usage.js";
import { listDeleted } from "./list-deleted.js";
import { listOperations } from "./list-operations.js";
import { listPast } from "./list-past.js";
import { readPast } from "./read-past.js";
import { statPast } from "./stat-past.js";

/** The handlers of HistoryService: one file each, named after the RPC. */
export const historyService = (on: HistoryDependencies): Handlers<typeof HistoryService> => ({
  statPast: statPast(on),
  listPast: listPast(on),
  readPast: readPast(on),
  listDeleted: listDeleted(on),
  listOperations: listOperations(on),
  diffTree: diffTree(on),
  getUsage: getUsage(on),
});
