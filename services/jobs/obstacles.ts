/** Which refusals of a change a job waits out. */
import {
  BackupStorageError,
  LockEndedError,
  LockSupersededError,
  OlderReplicaError,
  SafeOperationError,
} from "../errors/index.js";

/** Whether the caller's lock has ended, under which the job acts. The job then ends, too. */
export const isLockOver = (error: unknown): boolean =>
  error instanceof LockEndedError || error instanceof LockSupersededError;

/**
 * How long to wait before the change is repeated; undefined for a final refusal. A failed backup counts as final,
 * because its usual cause is that the stored object is gone. So does an older replica: each link would hold up the job.
 */
export const mayPassAfterMs = (error: unknown): number | undefined =>
  error instanceof SafeOperationError &&
  !(error instanceof BackupStorageError || error instanceof OlderReplicaError) &&
  !isLockOver(error)
    ? error.facts.retryAfterMs
    : undefined;
