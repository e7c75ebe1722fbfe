/** Classifies the errors of a job's changes as transient or permanent. */
import {
  BackupStorageError,
  LockEndedError,
  LockSupersededError,
  OlderReplicaError,
  SafeOperationError,
} from "../errors/index.js";

/** Whether the client lock under which the job acts has ended. The job then ends, too. */
export const isLockOver = (error: unknown): boolean =>
  error instanceof LockEndedError || error instanceof LockSupersededError;

/**
 * Returns the delay before a retry, or undefined for a permanent error. Two errors count as permanent although they may
 * have a `retryAfterMs`. `BackupStorageError` usually means that the stored content is gone. `OlderReplicaError` lasts
 * until an operator upgrades an old replica, so retries would only delay the job at each affected path.
 */
export const mayPassAfterMs = (error: unknown): number | undefined =>
  error instanceof SafeOperationError &&
  !(error instanceof BackupStorageError || error instanceof OlderReplicaError) &&
  !isLockOver(error)
    ? error.facts.retryAfterMs
    : undefined;
