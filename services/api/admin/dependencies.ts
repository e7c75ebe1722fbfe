import type { AdminService } from "#gen/admin_service_pb.js";
import type { Audit } from "../../monitoring/audit/audit.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import type { Reports } from "../../monitoring/report/reports.js";
import type { Handlers } from "../grpc/call.js";
import type { Drains } from "./drain-replica.js";
import type { WatchEventsLimits } from "./watch-events.js";

/** What the handlers of AdminService work on. */
export interface AdminDependencies {
  readonly volumeName: string;
  readonly replica: Drains;
  readonly incidents: Incidents;
  readonly reports: Reports;
  readonly audit: Audit;
  readonly limits: WatchEventsLimits & { readonly drainMs: number; readonly drainMsMax: number };
}

/** The handler of one RPC of AdminService. */
export type AdminHandler<Rpc extends keyof Handlers<typeof AdminService>> = NonNullable<
  Handlers<typeof AdminService>[Rpc]
>;
