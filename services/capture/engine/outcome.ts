/** The request and result types of a capture. */
import type { Lacking } from "../../model/captured-state.js";
import type { LeaseId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { UnsteadyFiles } from "../../model/unsteady-files.js";
import type { CaptureDifference } from "./difference.js";
import type { Item } from "./item.js";

export interface CaptureScope {
  /** A directory, a file or a link; "" is the whole volume. */
  readonly tree: FilePath | "";
  /** Globs as restores take them, relative to `tree`. What they match is neither read nor taken for deleted. */
  readonly exclude?: readonly string[] | undefined;
  /** Resumes the walk after this `position`. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface CaptureRequest extends CaptureScope {
  /** For the records of the revisions. */
  readonly identity?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly traceId?: string | undefined;
  /** A ULID from the capture's start. All calls that belong to one capture pass the same id. */
  readonly id?: string | undefined;
  /** Set by the engine: `id` in hex. The records store it in their trace id field. */
  readonly mark?: string | undefined;
  /** Set by the engine. Called for each committed record. */
  readonly onRecord?: ((record: OperationRecord) => void) | undefined;
  /** A lock of the caller. Without it, hot paths and large files below that lock are left out as "locked". */
  readonly underLock?: LeaseId | undefined;
  /** The result of an estimate of the same scope, which saves a second walk. The capture empties its list. */
  readonly found?: WalkResult | undefined;
  /** `CaptureEstimate.hasContents` of that estimate. */
  readonly hasContents?: boolean | undefined;
  /** May change the verdict of an entry. It is called before the entry is examined, and again afterwards. */
  readonly filter?: ((item: Item) => void) | undefined;
  /** Called after each batch, and at least every few seconds. The capture waits for it. */
  readonly onProgress?: ((progress: CaptureProgress) => unknown) | undefined;
  /**
   * Called for each new revision once it is durable, and for each entry that is left out, before the next `onProgress`.
   */
  readonly onItem?: ((item: CaptureDifference) => void) | undefined;
}

/** The counts of one call, from its `after` on. */
export interface CaptureProgress {
  /** The sum of the next five. */
  readonly seen: number;
  readonly unchanged: number;
  readonly added: number;
  readonly changed: number;
  readonly deleted: number;
  readonly leftOut: number;
  /** The sizes of the new revisions, added up. */
  readonly bytes: number;
  /** All up to here is durable. */
  readonly position: string;
}

/** The state of the tree that a completed capture has recorded. */
export interface CompleteState {
  readonly left: Lacking;
  /** The point in time that selects this state, as for a restore. */
  readonly timeMs: number;
  /** The operation that selects this state; undefined if the capture has found no change. */
  readonly operation: OperationId | undefined;
}

export interface CaptureSummary extends CaptureProgress {
  readonly unsteady: UnsteadyFiles;
  /** A replica of version 0.3.0 runs, so it has stored only what that version would. */
  readonly isLimited: boolean;
}

/** What a walk has found. A capture that takes it records what was done before that walk began. */
export interface WalkResult {
  /** The entries that the head tables do not prove unchanged. */
  readonly items: Item[];
  readonly unchanged: number;
}

export interface CaptureEstimate {
  /** Undefined if too many entries differ to keep them in memory. */
  readonly found?: WalkResult | undefined;
  /** The entries that may need a revision. */
  readonly entries: number;
  /** Whether any of them is a non-empty file. If not, deleted files need not be indexed to detect renames. */
  readonly hasContents: boolean;
  /** An upper bound of the space they need: compression, holes and deduplication reduce it. */
  readonly sizeBytes: number;
  /** The free space that a capture may use. Infinite if the volume does not report it. */
  readonly freeBytes: number;
}
