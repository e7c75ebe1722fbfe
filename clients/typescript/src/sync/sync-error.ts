/**
 * Why a sync, a deploy or a switch of releases has failed. Nothing was changed on the volume, unless a comment below
 * says otherwise or the error has `facts.batch`.
 */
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
  /** The earlier batches are committed, and a later one failed with `facts.cause`. */
  | "batch-failed"
  /** The changes are committed, but some entries on the volume could not be listed or deleted. */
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
  /** The batch that failed, counted from 1. Set only if earlier batches were committed. */
  readonly batch?: { readonly number: number; readonly count: number } | undefined;
  readonly release?: number;
}

/** A failure that the client library detected itself. An error of the service is a SafefileError instead. */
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
