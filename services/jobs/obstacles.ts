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
 * The delay before a retry; undefined for a permanent error. `BackupStorageError` counts as permanent, because it
 * usually means that the stored object is gone. So does `OlderReplicaError`: otherwise the job would wait at each link
 * that an older replica prevents.
 */
export const mayPassAfterMs = (error: unknown): number | undefined =>
  error instanceof SafeOperationError &&
  !(error instanceof BackupStorageError || error instanceof OlderReplicaError) &&
  !isLockOver(error)
    ? error.facts.retryAfterMs
    : undefined;
