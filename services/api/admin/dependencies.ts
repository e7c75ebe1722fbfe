import type { AdminService } from "#gen/admin_service_pb.js";
import type { Audit } from "../../monitoring/audit/audit.js";
import type { Incidents } from "../../monitoring/incidents/incidents.js";
import type { IncidentWatchLimits } from "../../monitoring/incidents/watch.js";
import type { Reports } from "../../monitoring/report/reports.js";
import type { Handlers } from "../grpc/call.js";

/** What became of the changes that were under way when a replica began to drain. */
export interface Drained {
  readonly finished: number;
  readonly aborted: number;
}

/** The replica, as far as DrainReplica uses it. */
export interface Drains {
  readonly id: string;
  /** Drains the replica within a bounded time. Further calls wait for the first one. */
  drain(drainMs: number): Promise<Drained>;
  /** Called once the replica drains, with the reason that the caller gave. Ends the process afterwards. */
  onDrain(reason: string): void;
}

/** What the handlers of AdminService work on. */
export interface AdminDependencies {
  readonly volumeName: string;
  readonly replica: Drains;
  readonly incidents: Incidents;
  readonly reports: Reports;
  readonly audit: Audit;
  readonly limits: IncidentWatchLimits & { readonly drainMs: number; readonly drainMsMax: number };
}

/** The handler of one RPC of AdminService. */
export type AdminHandler<Rpc extends keyof Handlers<typeof AdminService>> = NonNullable<
  Handlers<typeof AdminService>[Rpc]
>;
