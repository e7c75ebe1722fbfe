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
 * The delay before a retry; undefined for a permanent error. Two errors count as permanent even if they suggest a
 * delay. `BackupStorageError` usually means that the stored content is gone. `OlderReplicaError` lasts as long as an
 * older version runs, so the job would wait in vain at every link that this version cannot handle.
 */
export const mayPassAfterMs = (error: unknown): number | undefined =>
  error instanceof SafeOperationError &&
  !(error instanceof BackupStorageError || error instanceof OlderReplicaError) &&
  !isLockOver(error)
    ? error.facts.retryAfterMs
    : undefined;
