/**
 * What the commit protocol needs from the manifest, the file that lists the packs of compacted history. A recently
 * changed path has a baton, its ownership record. A cold path has none, so its head (newest revision) is read from the
 * packs.
 */
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ColdHead } from "./baton.js";
import type { UnpublishedError } from "./unpublished.js";

/**
 * A path's packed head, read from a cached manifest. It is valid as long as the file `witness` exists, which marks that
 * manifest as current.
 */
export interface ColdGuess extends ColdHead {
  readonly witness: string;
}

/**
 * The claims of large transactions: manifest entries that reserve whole trees, in place of a baton per path. Each
 * method may throw UnpublishedError.
 */
export interface TreeClaims {
  /**
   * Whether the path may have a committed revision that its live file does not show yet, according to the cached
   * manifest.
   */
  isPublishing(path: FilePath): boolean;
  /** Publishes such a pending revision at `path`. */
  publishAt(path: FilePath): Promise<void>;
  /** The error from this replica's last attempt to apply the transaction to the user-visible files, if that failed. */
  obstacleOf(operation: OperationId): UnpublishedError | undefined;
  /** Retries the transactions that any replica has failed to publish. Returns the remaining errors. */
  retryObstructed(): Promise<UnpublishedError[]>;
  /** Stops the transactions of a dead incarnation that have not committed. */
  stopAllOf(incarnation: IncarnationId): Promise<void>;
  /** Stops or publishes each transaction for which `isOver` is true, and releases its claim. Returns their ids. */
  endAll(isOver: (operation: OperationId) => Promise<boolean>): Promise<OperationId[]>;
}

/**
 * The manifest's view of cold paths: those without a baton (ownership record), whose history is all in packs. Members
 * use the cached manifest unless they say otherwise.
 */
export interface ColdPaths {
  readonly claims?: TreeClaims;
  /**
   * The number of the newest barrier, which asks all replicas to finish and checkpoint the work that they have begun.
   */
  readonly barrier: number;
  /**
   * Returns a promise until this replica has registered on the volume. The caller must await it, and then call again.
   * Undefined if batons may be taken now.
   */
  waiting(): Promise<void> | undefined;
  /** Reloads the manifest. */
  refresh(): Promise<unknown>;
  /** The path's newest packed operation, for a reader. */
  headOf(path: FilePath): Promise<ColdHead>;
  /** As `headOf` for a batch. Throws if one of the paths cannot be looked up. */
  headsOf(paths: readonly FilePath[]): Promise<ColdHead[]>;
  /**
   * As `headOf`, for a writer that is creating the path's baton. The writer calls this after a placeholder baton has
   * reserved the path. The new revision will build on the result, so this reads the current manifest instead of the
   * cached one, and makes sure that it is durable.
   */
  headForWriter(path: FilePath): Promise<ColdHead>;
  /** What `headForWriter` will answer if the manifest stays the same; undefined where that is not known. */
  guess(path: FilePath): Promise<ColdGuess | undefined>;
  /** False if `operation` is certainly not packed. */
  mayBePacked(operation: OperationId): boolean;
}
