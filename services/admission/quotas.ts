/**
 * This folder has the limits on calls. A call meets them in this order, and may wait at each one marked with a star:
 *
 *  1. * `Intake`: the bytes of its connection's requests, by flow control. `ReadAhead` does the same for uploads.
 *  2.   `CredentialRates`: the checks of signatures from its address.
 *  3.   `Rate`: the calls and bytes a second of its caller.
 *  4.   `Shares`: the quotas below that refuse at once. From here on the call is authorized, and has a `Permit`.
 *  5. * `Turns`: spreads a burst that the rate has let through.
 *  6. * `Crowd`: the memory of many open calls of one kind, and their start.
 *  7. * `QuotaQueue`: the quota of reads or of queries.
 *  8. * In its handler, as it needs them: memory (call-memory.ts), `OperationSlots` for a change, `HeavyReads` for each
 *       batch of many paths, and `CallerQueues` for a snapshot. work.ts ranks the callers that are served.
 *
 * api/grpc/caller-limits.ts and call-quotas.ts apply 2 to 7 by the row of the RPC.
 */
import { TREE_PATHS_MAX } from "../model/large-change.js";

/** A limit on a resource that callers could exhaust, such as concurrent reads. One unit of the resource is a *slot*. */
export interface Quota {
  /** What is counted, as errors name it. */
  readonly what: string;
  /** A number, or the setting that holds it. */
  readonly limit: number | string;
  /** The setting that an error advises to raise. The default is the setting named by `limit`. */
  readonly setting?: string;
  /**
   * How the limit is divided among identities. Each identity's *share* is half of the limit.
   *
   * - `strict`: an identity may use only its share.
   * - `lent`: an identity may use all free slots. Once none are free, an identity that is still within its share is
   *   admitted slightly beyond the limit, so that it is not starved.
   */
  readonly share: "strict" | "lent";
  /** Set if usage is counted for the whole volume, and not per replica. */
  readonly isOnVolume?: true;
  /**
   * Set for quotas of stored objects, such as snapshots, where a retry does not help. The error blames the request
   * field `field`, and gives `advice`.
   */
  readonly kept?: { readonly field: string; readonly advice: string };
  readonly retryAfterMs?: number;
  /** If set, work waits for a slot, and is refused only when nothing has moved for this long (quota-queue.ts). */
  readonly stalledMsMax?: number;
}

const DELETE_SNAPSHOTS = "delete snapshots that you no longer need, or ask an administrator to";

/** All quotas. `Shares` enforces them, and `make docs` lists them in docs/internals/background.md. */
export const QUOTAS = {
  // All calls except those of `lockCalls`.
  calls: { what: "calls under way", limit: "callsMax", setting: "operationsMax", share: "strict" },
  // Separate from `calls`, so that a busy caller can still renew its locks.
  lockCalls: {
    what: "renewals and releases of locks under way",
    limit: "callsMax",
    setting: "operationsMax",
    share: "strict",
  },
  // A call that streams its requests cannot be authorized until one of its messages names a path. Until then, the call
  // holds a slot of this quota.
  newStreams: {
    what: "streams that have named no path yet",
    limit: "callsMax",
    setting: "operationsMax",
    share: "lent",
  },
  // Each path of an operation takes one slot. This bounds memory and open files (I14).
  operations: { what: "operations under way", limit: "operationsMax", share: "strict", stalledMsMax: 30_000 },
  // Counted in paths as well. It includes the operations that wait for a slot above, or for a lock.
  pendingOperations: {
    what: "operations that run or wait",
    limit: "pendingOperationsMax",
    setting: "operationsMax",
    share: "strict",
  },
  // The reads with a single answer, such as StatFile and ListFiles.
  queries: { what: "queries under way", limit: 512, share: "strict", stalledMsMax: 30_000 },
  lockWaiters: { what: "waits for locks", limit: "lockWaitersMax", share: "strict" },
  // The limit is above TREE_PATHS_MAX, so that smaller transactions can run beside one of the largest size.
  treePaths: { what: "paths of large transactions", limit: TREE_PATHS_MAX + 30_000, share: "lent" },
  // The memory budget of calls. memory/consumers.ts lists what uses it.
  memory: { what: "KiB of memory for calls", limit: "callKibMax", setting: "memoryBytesMax", share: "lent" },
  reads: {
    what: "reads under way",
    limit: "readsMax",
    stalledMsMax: 5_000,
    share: "strict",
  },
  // Exports have a low limit, because each keeps all its paths in memory.
  exports: { what: "exports under way", limit: 8, share: "strict" },
  imports: { what: "archives being received", limit: 8, share: "strict" },
  // Scans have a low limit, because each reads a whole tree.
  scans: { what: "scans of trees under way", limit: 8, share: "strict" },
  comparisons: {
    what: "comparisons of trees under way",
    limit: "capturesMax",
    share: "lent",
  },
  // Each large diff takes a thread, and holds both contents in memory.
  diffs: { what: "large diffs under way", limit: 4, share: "strict" },
  fileWatches: { what: "watches of files", limit: "watchersMax", share: "strict" },
  lockWatches: { what: "watches of locks", limit: "lockWatchesMax", share: "strict" },
  eventWatches: { what: "watches of events", limit: "eventWatchesMax", share: "lent" },
  auditChecks: { what: "verification of the audit trail", limit: 1, share: "strict" },
  mirrorChecks: { what: "verification of the mirror", limit: 1, share: "strict" },
  // A job beyond these three waits for its turn (jobs/job-queue.ts), and then counts in `waitingJobs`.
  restores: { what: "restores under way", limit: "restoresMax", share: "strict" },
  captures: { what: "captures under way", limit: "capturesMax", share: "strict" },
  treeJobs: { what: "tree jobs under way", limit: "treeJobsMax", share: "strict" },
  // Each waiting restore has a hold in the manifest, and other replicas look at each waiting job at every heartbeat.
  waitingJobs: { what: "jobs of one kind that wait for their turn", limit: 1_000, share: "strict" },
  locks: { what: "locks", limit: "locksMax", share: "strict", isOnVolume: true, retryAfterMs: 1_000 },
  uploads: { what: "unfinished uploads", limit: "uploadsKeptMax", share: "lent", isOnVolume: true },
  // The snapshots of callers. Those of the service have their own limits for each tree.
  snapshots: { what: "snapshots", limit: 100_000, share: "lent", kept: { field: "name", advice: DELETE_SNAPSHOTS } },
  snapshotBytes: {
    what: "bytes for the names, paths, labels and globs of all snapshots",
    limit: 256 * 1024 * 1024,
    share: "lent",
    kept: { field: "name", advice: `use fewer globs, ${DELETE_SNAPSHOTS}` },
  },
  // Pins are limited because every update of the manifest rewrites all of them.
  pins: {
    what: "pinned revisions",
    limit: 10_000,
    share: "lent",
    kept: { field: "pinned", advice: "unpin revisions that you no longer need, or ask an administrator to" },
  },
} as const satisfies Record<string, Quota>;

/** How many operations may wait. One identity's half of it holds a burst of 5,000 writes. */
export const WAITING_OPERATIONS_MAX = 10_240;

/** The limit of `calls`: so high that watches, lock waiters and waiting changes always leave slots for other calls. */
export const callsMaxOf = (limits: LimitOf<"operations" | "reads" | "fileWatches" | "lockWaiters">): number =>
  2 * limits.operationsMax + WAITING_OPERATIONS_MAX + limits.readsMax + limits.watchersMax + limits.lockWaitersMax;

export type QuotaName = keyof typeof QUOTAS;

/** The setting that holds the limit of a quota. */
export type LimitOf<Name extends QuotaName> = Readonly<Record<Extract<(typeof QUOTAS)[Name]["limit"], string>, number>>;
