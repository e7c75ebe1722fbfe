/** Classifies the errors of a job's changes as transient or permanent. */
import { BackupStorageError, LockEndedError, LockSupersededError, SafeOperationError } from "../errors/index.js";

/** Whether the client lock under which the job acts has ended. The job then ends, too. */
export const isLockOver = (error: unknown): boolean =>
  error instanceof LockEndedError || error instanceof LockSupersededError;

/**
 * Returns the delay before a retry, or undefined for a permanent error. `BackupStorageError` counts as permanent
 * although it may have a `retryAfterMs`, because it usually means that the stored content is gone.
 */
export const mayPassAfterMs = (error: unknown): number | undefined =>
  error instanceof SafeOperationError && !(error instanceof BackupStorageError) && !isLockOver(error)
    ? error.facts.retryAfterMs
    : undefined;
