import type { OperationId } from "./operation.js";
import type { FilePath } from "./paths/path.js";
import type { OperationRecord, PathChange } from "./record.js";
import type { Warnings } from "./warnings.js";

/** The stages of the pipeline. Files, spans, metrics and errors use the same names. */
export const STAGES = ["validate", "lock", "prepare", "backup", "execute", "verify", "commit", "recover"] as const;
export type StageName = (typeof STAGES)[number];

export interface StageTiming {
  readonly stage: StageName;
  readonly durationMs: number;
}

/** The result of an operation that committed, or was only validated. */
export interface Receipt {
  readonly operation: OperationId;
  readonly requestId: string;
  /** Undefined with `validate_only`, which changes nothing. */
  readonly record: OperationRecord | undefined;
  /** True when an earlier call with the same request_id made the change. */
  readonly replayed: boolean;
  /**
   * All changes of a large transaction, whose `record` may hold only a part of them. Missing if there are more than
   * NAMED_CHANGES_MAX (large-change.ts), or if the receipt is replayed.
   */
  readonly named?: readonly PathChange[] | undefined;
  /** The paths whose owner or group could not be set. This is not journaled, so a replayed receipt lacks it. */
  readonly unowned?: ReadonlySet<FilePath> | undefined;
  /** The paths where an attribute such as an ACL could not be set. Missing in a replayed receipt. */
  readonly stripped?: ReadonlySet<FilePath> | undefined;
  /** The number of files whose mode became more permissive. Missing in a replayed receipt. */
  readonly modesWidened?: number | undefined;
  /** The number of files that a change of attributes has split from their hard links. Missing likewise. */
  readonly hardLinksSplit?: number | undefined;
  /** For an append that asked to be made in place: whether it has replaced no file. */
  readonly inPlace?: boolean | undefined;
  /** What the operation could not do as requested. Missing in a replayed receipt. */
  readonly warnings?: Warnings | undefined;
  /**
   * Set if the operation has committed, but a change could not yet be applied to the file on disk. This is the error to
   * return to the caller.
   */
  readonly unpublished?: Error;
}
