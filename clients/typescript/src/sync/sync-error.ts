/** Why a sync, a deploy or a switch has failed. Nothing was changed, unless the comment or `batch` says otherwise. */
export type SyncProblem =
  | "source-not-directory"
  | "source-empty"
  | "source-changed"
  | "source-unsendable"
  | "too-many-changes"
  | "target-changed"
  | "target-in-the-way"
  | "target-not-empty"
  | "target-not-nfc"
  | "target-is-directory"
  | "request-id-reused"
  /** A later batch has failed with `cause`. */
  | "batch-failed"
  /** The changes are made, and some entries were left out. */
  | "incomplete"
  /** Another deploy or switch came first. */
  | "overtaken"
  | "no-releases"
  | "no-such-release"
  | "note-damaged"
  /** The switch to `release` may have been made or not. */
  | "switch-unknown";

interface Facts {
  readonly cause?: unknown;
  /** Set if the batches before this one are done. They count from 1. */
  readonly batch?: { readonly number: number; readonly count: number } | undefined;
  readonly release?: number;
}

/** A failure that the library has found. A refusal of the service is a SafefileError. */
export class SyncError extends Error {
  constructor(
    readonly problem: SyncProblem,
    /** The first part of the message: what has happened. */
    readonly finding: string,
    advice = "Nothing was changed.",
    readonly facts: Facts = {},
  ) {
    super(`${finding} ${advice}`, { cause: facts.cause });
    this.name = "SyncError";
  }
}
