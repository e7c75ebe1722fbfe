import { LockDeadlockError, LockTimeoutError, LockUnavailableError } from "../../errors/index.js";
import type { Owner } from "./entry.js";
import type { EndReason } from "./quorum.js";
import type { Waiter } from "./waiter.js";

/** How error messages name the holder. */
function holderOf(owner: Owner | undefined): string | undefined {
  if (!owner) return undefined;
  const { name, operation, incarnation, isClientLock } = owner;
  if (isClientLock) return name === "" ? "a client's lock" : `the lock of ${name}`;
  if (operation === "") return `replica ${incarnation}`;
  return `operation ${operation} of replica ${incarnation}`;
}

/**
 * Builds the error for a request whose wait has timed out. `first` is the head of this replica's queue for the path.
 * Only the head asks the lock servers, so it may know the blocker when `waiter` does not.
 */
export function timeoutOf(waiter: Waiter, first: Waiter | undefined, path: string, waitedMs: number): Error {
  if (waiter.unavailable) return new LockUnavailableError({ path }, waiter.unavailable);
  const error = new LockTimeoutError({ path, waitedMs, holder: holderOf(waiter.blocker?.entry.owner) });
  const blocker = waiter.blocker ?? first?.blocker;
  const { isClientLock, isJob } = blocker?.entry.owner ?? {};
  error.isHeldByCall = blocker?.state !== "waiting" && !isClientLock && !isJob;
  return error;
}

/**
 * The reason that lock watchers are given when a request stops waiting. It is "circles" plus the members of the cycle
 * if the request was aborted to break a deadlock, and otherwise "leaves".
 */
export function endReason({ failure }: Waiter): EndReason {
  if (!(failure instanceof LockDeadlockError)) return "leaves";
  return `circles.${Buffer.from(JSON.stringify(failure.parties)).toString("base64url")}`;
}
