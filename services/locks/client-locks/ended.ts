import { LockEndedError, LockLostError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";

/** Names the client's lock in the error of an operation that got no lease because that lock has ended. */
export const endedUnder = (lockId: LeaseId | undefined, error: unknown, path = ""): unknown =>
  lockId !== undefined && error instanceof LockLostError ? new LockEndedError({ lockId, path }) : error;
