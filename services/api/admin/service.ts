import type { AdminService } from "#gen/admin_service_pb.js";
import { VERSION } from "../../model/version.js";
import type { Handlers } from "../grpc/call.js";
import type { AdminDependencies } from "./dependencies.js";
import { drainReplica } from "./drain-replica.js";
import { getReport } from "./get-report.js";
import { listAuditEvents } from "./list-audit-events.js";
import { verifyAudit } from "./verify-audit.js";
import { watchEvents } from "./watch-events.js";

/** The handlers of AdminService: one file each, named after the RPC. An RPC without one answers UNIMPLEMENTED. */
export const adminService = (on: AdminDependencies): Handlers<typeof AdminService> => ({
  getReport: getReport(on),
  watchEvents: watchEvents(on),
  listAuditEvents: listAuditEvents(on),
  verifyAudit: verifyAudit(on),
  drainReplica: drainReplica(on),
  getVersion: async () => ({ version: VERSION }),
});
