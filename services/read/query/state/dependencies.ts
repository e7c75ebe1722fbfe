import type { ChangesReader } from "../../../index/redis/changes.js";
import type { OperationId } from "../../../model/operation.js";
import type { Journals } from "../../../storage/journal/journals.js";
import type { Store } from "../../../storage/objects/store.js";
import type { Heads } from "../../../storage/protocol/heads.js";
import type { Volume } from "../../../volume/volume.js";
import type { Files } from "../files.js";
import type { Listing } from "../listing.js";
import type { Revisions } from "../revisions.js";
import type { CommitPauses } from "./commit-pauses.js";
import type { RecentChanges } from "./recent-changes.js";
import type { TreeLogs } from "./tree-logs.js";

/** What consistent reads work with. */
export interface StateDependencies {
  readonly volume: Volume;
  readonly journals: Journals;
  readonly heads: Heads;
  readonly store: Store;
  readonly files: Files;
  readonly listing: Listing;
  readonly revisions: Revisions;
  readonly recent: RecentChanges;
  readonly treeLogs: TreeLogs;
  readonly pauses: CommitPauses;
  readonly log: ChangesReader;
  /** Resolves when the log of changes has all that this replica has acknowledged. */
  caughtUp(signal: AbortSignal): Promise<void>;
  /** The large transactions under way, by the cached manifest. */
  largeClaims(): readonly {
    readonly operation: OperationId;
    readonly trees: readonly string[];
    readonly state: "staging" | "committed" | "published" | "stopped";
  }[];
}
