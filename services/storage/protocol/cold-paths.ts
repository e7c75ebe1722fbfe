import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { ColdHead } from "./baton.js";
import type { UnpublishedError } from "./unpublished.js";

/** A head that is right as long as the name `witness` exists: that of the manifest from which it was read. */
export interface ColdGuess extends ColdHead {
  readonly witness: string;
}

/** The claims of large transactions, which change cold paths without batons. Each may throw UnpublishedError. */
export interface TreeClaims {
  /** By the last look: whether the head of the path may be one that its live file does not show yet. */
  isPublishing(path: FilePath): boolean;
  /** Publishes that head. */
  publishAt(path: FilePath): Promise<void>;
  /** What this replica's last try to publish the transaction has met. */
  obstacleOf(operation: OperationId): UnpublishedError | undefined;
  /** Tries again to publish the transactions at which any replica has met an obstacle. Returns what is still in the way. */
  retryObstructed(): Promise<UnpublishedError[]>;
  /** Stops the transactions of a dead incarnation that have not committed. */
  stopAllOf(incarnation: IncarnationId): Promise<void>;
  /** Stops or publishes each transaction that `isOver` names, and ends its claim. Returns those. */
  endAll(isOver: (operation: OperationId) => Promise<boolean>): Promise<OperationId[]>;
}

/** What batons need of the manifest. Unless a member says otherwise, it answers by the last look. */
export interface ColdPaths {
  /** False while every path has a baton of format 2. */
  readonly isOn: boolean;
  readonly claims?: TreeClaims;
  /** The number of the newest barrier. */
  readonly barrier: number;
  /** Undefined if batons may be taken at this moment. Otherwise wait for it, and ask again. */
  waiting(): Promise<void> | undefined;
  /** Looks at the manifest. */
  refresh(): Promise<unknown>;
  /** For a reader. */
  headOf(path: FilePath): Promise<ColdHead>;
  /** For a writer that has seen a blank baton: from the manifest that counts now, which is durable afterwards. */
  headForWriter(path: FilePath): Promise<ColdHead>;
  /** What `headForWriter` will answer if the manifest stays the same; undefined where that is not known. */
  guess(path: FilePath): Promise<ColdGuess | undefined>;
  /** False if `operation` is certainly not packed. */
  mayBePacked(operation: OperationId): boolean;
}
