import { LockEndedError, LockLostError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";

/**
 * Converts the error of an operation that ran under the client lock `lockId`. A generic `LockLostError` becomes an
 * error that names that lock. Other errors are returned unchanged.
 */
export const endedUnder = (lockId: LeaseId | undefined, error: unknown, path = ""): unknown =>
  lockId !== undefined && error instanceof LockLostError ? new LockEndedError({ lockId, path }) : error;
