import type { Claims } from "../history/claims/claims.js";
import type { HistoryDependencies } from "../history/dependencies.js";
import type { History } from "../history/history.js";
import type { StoredHeads } from "../history/store/stored-heads.js";
import type { Index } from "../index/redis/index.js";
import type { ClientLocks } from "../locks/client-locks/client-locks.js";
import type { Leases } from "../locks/leases/leases.js";
import type { FilePath } from "../model/paths/path.js";
import type { Revisions } from "../read/query/revisions.js";
import type { CommitPauses } from "../read/query/state/commit-pauses.js";
import type { Clock } from "../storage/protocol/clock.js";
import type { Fence } from "../storage/protocol/fence.js";
import type { Contents } from "../write/pipeline/contents.js";
import type { LastEntryAt } from "../write/pipeline/last-entry.js";
import type { Observer, Pipeline } from "../write/pipeline/pipeline.js";

/** What large transactions work with. */
export interface TreeDependencies extends HistoryDependencies {
  readonly limits: HistoryDependencies["limits"] & { readonly uploadBytesMax: number; readonly baseSettleMs: number };
  readonly backups: Pick<StoredHeads, "begin">;
  readonly claims: Claims;
  readonly history: History;
  readonly index: Index;
  readonly leases: Leases;
  readonly clientLocks: ClientLocks;
  readonly fence: Fence;
  readonly revisions: Revisions;
  readonly pauses: CommitPauses;
  readonly clock: Clock;
  readonly observer: Observer;
  readonly pipeline: Pick<Pipeline, "wasUsedWithin">;
  /** Checks new file contents against the configured rules. Undefined if there are no rules. */
  readonly contents: Contents | undefined;
  /** Returns a function for one transaction. It remembers what it has read. */
  newLastEntrySearch(): LastEntryAt;
  /** The paths of a tree that have revisions. */
  managedIn(tree: FilePath): AsyncIterable<FilePath>;
}
