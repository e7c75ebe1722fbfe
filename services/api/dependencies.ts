import type { AlarmCounts } from "../capture/alarms/alarm-counts.js";
import type { Alarms } from "../capture/alarms/alarms.js";
import type { CaptureGuard } from "../capture/alarms/capture-guard.js";
import type { CaptureJobs } from "../capture/capture-jobs.js";
import type { ExcludeCheck } from "../capture/exclude-check.js";
import type { ScheduleStore } from "../capture/schedule-store.js";
import type { Status } from "../capture/status.js";
import type { Config } from "../config/config.js";
import type { History } from "../history/history.js";
import type { IndexRebuild } from "../index/feed/rebuild.js";
import type { Verifier } from "../integrity/verify/verifier.js";
import type { Breaking } from "../locks/client-locks/breaking.js";
import type { Broken } from "../locks/client-locks/broken.js";
import type { ClientLocks } from "../locks/client-locks/client-locks.js";
import type { LockFeed } from "../locks/client-locks/feed.js";
import type { Leases } from "../locks/leases/leases.js";
import type { Mirror } from "../mirror/mirror.js";
import type { Audit } from "../monitoring/audit/audit.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";
import type { Reports } from "../monitoring/report/reports.js";
import type { PastDependencies } from "../past/dependencies.js";
import type { Listing } from "../read/query/listing.js";
import type { MoveEndFinder } from "../read/query/move-ends.js";
import type { Outcomes } from "../read/query/outcomes.js";
import type { Revisions } from "../read/query/revisions.js";
import type { States } from "../read/query/state/states.js";
import type { Trees } from "../read/query/tree.js";
import type { Watches } from "../read/watch/watches.js";
import type { Restores } from "../restore/restores.js";
import type { Exports } from "../restore/tar/exports.js";
import type { Imports } from "../restore/tar/imports.js";
import type { Store } from "../storage/objects/store.js";
import type { Heads } from "../storage/protocol/heads.js";
import type { Incarnation } from "../storage/protocol/incarnation.js";
import type { TreeJobs } from "../trees/jobs/tree-jobs.js";
import type { LargeTransactions } from "../trees/large-transactions.js";
import type { Reserve } from "../volume/reserve/reserve.js";
import type { StoreMark } from "../volume/store/store-mark.js";
import type { ContentSender } from "./content-sender.js";
import type { CopySources } from "./file-ops/copies.js";
import type { Mutations } from "./mutations.js";

/** What became of the changes that were under way when a replica began to drain. */
export interface DrainCounts {
  readonly finished: number;
  readonly aborted: number;
}

/** The part of the replica's interface that DrainReplica uses. */
export interface Drains {
  readonly id: string;
  /** Drains the replica within a bounded time. Further calls wait for the first one. */
  drain(drainMs: number): Promise<DrainCounts>;
  /** Called once the replica drains, with the reason that the caller gave. Ends the process afterwards. */
  onDrain(reason: string): void;
}

/** What the handlers of all services work on. */
export interface ApiDependencies {
  readonly volumeName: string;
  readonly storeMark: StoreMark | undefined;
  readonly limits: Config;
  readonly replica: Drains;
  /**
   * Aborted when the time for draining is over, and the replica cancels the changes that are not yet in the journal.
   */
  readonly aborting: AbortSignal;
  readonly incarnation: Incarnation;

  readonly mutations: Mutations;
  readonly large: LargeTransactions;
  readonly store: Pick<Store, "hasFile">;
  readonly copies: CopySources;
  readonly trees: Trees;

  readonly reading: ContentSender;
  readonly listing: Listing;
  readonly states: States;
  readonly revisions: Revisions;
  readonly outcomes: Outcomes;
  readonly moveEnds: MoveEndFinder;
  readonly watches: Watches;
  readonly past: PastDependencies & { readonly heads: Heads };
  readonly exports: Exports;
  readonly imports: Imports;

  readonly restores: Restores;
  readonly treeJobs: TreeJobs;
  readonly captureJobs: CaptureJobs;
  readonly captureGuard: CaptureGuard;
  readonly alarms: Alarms;
  readonly alarmCounts: AlarmCounts;
  readonly excludeCheck: ExcludeCheck;
  readonly schedules: ScheduleStore;
  readonly status: Status;

  readonly clientLocks: ClientLocks;
  readonly leases: Leases;
  readonly breaking: Breaking;
  readonly lockFeed: LockFeed;
  /** Records an incident for a broken lock. Resolves when the incident is recorded, or recording has failed. */
  readonly onBroken: (broken: Broken, identity: string, traceId: string) => Promise<void>;

  readonly history: History;
  readonly rebuild: IndexRebuild;
  readonly verifier: Verifier;
  readonly mirror: Mirror | undefined;
  /** Undefined without a history root. */
  readonly rootLag: { readonly isBehind: boolean } | undefined;
  readonly reserve: Reserve;
  /** What the health check says about changes. */
  readonly takesChanges: () => boolean;
  readonly incidents: Incidents;
  readonly reports: Reports;
  readonly audit: Audit;
}
