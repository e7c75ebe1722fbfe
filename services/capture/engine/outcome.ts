/** The request and result types of a capture. */
import type { UncapturedPaths } from "../../model/captured-state.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { UnsteadyFiles } from "../../model/unsteady-files.js";
import type { CaptureDifference } from "./difference.js";
import type { Item } from "./item.js";

export interface CaptureScope {
  /** A directory, a file or a link; "" is the whole volume. */
  readonly tree: FilePath | "";
  /**
   * Exclude globs, relative to `tree`, in the same syntax as for restores. Matching paths are not read, and are not
   * recorded as deleted.
   */
  readonly exclude?: readonly string[] | undefined;
  /** A `CaptureProgress.position` from an earlier call. The walk resumes after it. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface CaptureRequest extends CaptureScope {
  /** The caller's identity, which is stored with the new revisions. */
  readonly identity?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly traceId?: string | undefined;
  /** The capture's id, a ULID made when it started. A retry of the same capture passes the same id. */
  readonly id?: string | undefined;
  /**
   * `id` in hex, set by `WholeState` and not by callers. Every record of the capture stores it as its trace id, which
   * identifies the records that belong to one capture.
   */
  readonly mark?: string | undefined;
  /** Called for each committed operation record. Set by `WholeState` and not by callers. */
  readonly onRecord?: ((record: OperationRecord) => void) | undefined;
  /**
   * The `found` of a `CaptureEstimate` for the same scope, which saves a second walk. The capture empties
   * `found.items`.
   */
  readonly found?: WalkResult | undefined;
  /**
   * False if `Captures.estimate` has found no new or changed file with any bytes. See `CaptureEstimate.hasContents`.
   */
  readonly hasContents?: boolean | undefined;
  /** Lets the caller skip an entry by setting `item.verdict`. It is called both before and after the entry is read. */
  readonly filter?: ((item: Item) => void) | undefined;
  /** Gets entries after their last read, and before they become revisions. The capture waits for it, without a lease. */
  readonly beforeCommit?: ((items: readonly Item[]) => Promise<void>) | undefined;
  /** Called after each batch, and at least every few seconds. The capture waits for it. */
  readonly onProgress?: ((progress: CaptureProgress) => unknown) | undefined;
  /**
   * Called for each new revision once it is durable, and for each entry that cannot be captured ("left out"). These
   * calls precede the `onProgress` call that counts the entries.
   */
  readonly onItem?: ((item: CaptureDifference) => void) | undefined;
}

/** The counts of one capture call. A resumed call counts only the entries that follow `CaptureScope.after`. */
export interface CaptureProgress {
  /** The sum of `unchanged`, `added`, `changed`, `deleted` and `leftOut`. */
  readonly seen: number;
  readonly unchanged: number;
  readonly added: number;
  readonly changed: number;
  readonly deleted: number;
  readonly leftOut: number;
  /** The sizes of the new revisions, added up. */
  readonly bytes: number;
  /** The position in the walk up to which all new revisions are durable. */
  readonly position: string;
}

/** The state of the tree that a completed capture has recorded. */
export interface CompleteState {
  readonly left: UncapturedPaths;
  /** The time to pass to a restore in order to get this state. */
  readonly timeMs: number;
  /** The operation to pass to a restore in order to get this state. Undefined if the capture has found no change. */
  readonly operation: OperationId | undefined;
}

export interface CaptureSummary extends CaptureProgress {
  readonly unsteady: UnsteadyFiles;
}

/** The result of walking a tree. A capture that reuses it may miss changes made after that walk began. */
export interface WalkResult {
  /** The entries that may have changed: `stat` alone does not prove that they match their newest revision. */
  readonly items: Item[];
  readonly unchanged: number;
}

export interface CaptureEstimate {
  /** Undefined if too many entries differ to keep them in memory. */
  readonly found?: WalkResult | undefined;
  /** The number of entries that may need a revision. */
  readonly entries: number;
  /**
   * Whether any of those entries is a non-empty file. A renamed file appears as a deletion plus a new file, so a
   * capture normally indexes deleted files to deduplicate the new ones. If this is false, it can skip that work.
   */
  readonly hasContents: boolean;
  /** An upper bound of the space that those entries need. Compression, holes and deduplication reduce the real need. */
  readonly sizeBytes: number;
  /** The free space that a capture may use. Infinite if the volume does not report it. */
  readonly freeBytes: number;
}
