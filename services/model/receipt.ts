import type { OperationId } from "./operation.js";
import type { FilePath } from "./path.js";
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
  /** All changes of a large transaction that has up to NAMED_CHANGES_MAX. A replayed receipt lacks them. */
  readonly named?: readonly PathChange[] | undefined;
  /** The paths that could not get their owner or group. No record has that, so a replayed receipt lacks it. */
  readonly unowned?: ReadonlySet<FilePath> | undefined;
  /** Likewise the paths that lack another attribute of their source. */
  readonly stripped?: ReadonlySet<FilePath> | undefined;
  /** Likewise how many files a write has given a wider mode. */
  readonly modesWidened?: number | undefined;
  /** What it could not do as asked. A replayed receipt lacks that, too. */
  readonly warnings?: Warnings | undefined;
  /** The error for the caller, if the operation is committed and a live path does not show it yet. */
  readonly unpublished?: Error;
}
