/** What callers ask of a capture, and what they learn. */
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
  /** The `position` behind which to go on. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface CaptureRequest extends CaptureScope {
  /** For the records of the revisions. */
  readonly identity?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly traceId?: string | undefined;
  /** A ULID from its start that the parts of one capture share, if it is made by several calls. */
  readonly id?: string | undefined;
  /** Set by the engine: that id in hex, which the records have in the place of a trace id. */
  readonly mark?: string | undefined;
  /** Set by the engine, which hears of each record that has committed. */
  readonly onRecord?: ((record: OperationRecord) => void) | undefined;
  /** A lock of the caller. Without it, hot paths and large files below that lock are left out as "locked". */
  readonly underLock?: LeaseId | undefined;
  /** From an estimate of the same scope, in the place of a walk. The capture uses it up. */
  readonly found?: WalkResult | undefined;
  /** From such an estimate, too. */
  readonly hasContents?: boolean | undefined;
  /** May change the verdict of an entry. It is called before the entry is examined, and again afterwards. */
  readonly filter?: ((item: Item) => void) | undefined;
  /** Called after each batch, and at least every few seconds. The capture waits for it. */
  readonly onProgress?: ((progress: CaptureProgress) => unknown) | undefined;
  /** Called for each new revision once it is durable, and for each entry that is left out, before the next `onProgress`. */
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

/** The state that a capture has seen, once it has come to its end. */
export interface CompleteState {
  readonly left: Lacking;
  /** Names that state as a point. */
  readonly timeMs: number;
  /** Likewise; undefined if the capture has found no change. */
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
  /** Undefined if too much differs. */
  readonly found?: WalkResult | undefined;
  /** The entries that may need a revision. */
  readonly entries: number;
  /** Whether any of those is a file with bytes. If not, no deleted file can have a new name that needs its bytes. */
  readonly hasContents: boolean;
  /** The most room that they take: compression, holes and equal contents make it less. */
  readonly sizeBytes: number;
  /** The room that a capture may use. Infinite where the volume does not tell. */
  readonly freeBytes: number;
}
