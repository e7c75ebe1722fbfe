import type { ApiDependencies } from "../dependencies.js";
import type { Services } from "../grpc/services.js";
import { diffTree } from "./diff-tree.js";
import { getUsage } from "./get-usage.js";
import { listDeleted } from "./list-deleted.js";
import { listOperations } from "./list-operations.js";
import { listPast } from "./list-past.js";
import { readPast } from "./read-past.js";
import { statPast } from "./stat-past.js";

/** The handlers of HistoryService. */
export const historyService = (on: ApiDependencies): Services["history"] => ({
  statPast: statPast(on),
  listPast: listPast(on),
  readPast: readPast(on),
  listDeleted: listDeleted(on),
  listOperations: listOperations(on),
  diffTree: diffTree(on),
  getUsage: getUsage(on),
});
