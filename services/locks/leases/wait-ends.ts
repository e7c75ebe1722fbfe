import { LockDeadlockError, LockTimeoutError, LockUnavailableError } from "../../errors/index.js";
import type { LockEntry, Owner } from "./entry.js";
import type { EndReason } from "./quorum.js";
import { conflict, type Target } from "./target.js";
import type { Waiter } from "./waiter.js";

/** How error messages name the holder. */
function holderOf(owner: Owner | undefined): string | undefined {
  if (!owner) return undefined;
  const { name, operation, incarnation, isClientLock } = owner;
  if (isClientLock) return name === "" ? "a client's lock" : `the lock of ${name}`;
  if (operation === "") return `replica ${incarnation}`;
  return `operation ${operation} of replica ${incarnation}`;
}

/** How an error names a client's lock that blocks `targets`. */
export function lockInTheWay(lock: LockEntry, targets: readonly Target[]) {
  const met = lock.targets.find((theirs) => targets.some((own) => conflict(own, theirs)));
  return { holder: holderOf(lock.owner), lock: { id: lock.id, path: met?.path || "/" } };
}

/**
 * Builds the error for a request whose wait has timed out. `first` is the head of this replica's queue for the path.
 * Only the head asks the lock servers, so it may know the blocker when `waiter` does not.
 */
export function timeoutOf(waiter: Waiter, first: Waiter | undefined, path: string, waitedMs: number): Error {
  if (waiter.unavailable) return new LockUnavailableError({ path }, waiter.unavailable);
  const blocker = waiter.blocker ?? first?.blocker;
  const { isClientLock, isJob } = blocker?.entry.owner ?? {};
  const obstacle =
    isClientLock && blocker?.state === "holding"
      ? lockInTheWay(blocker.entry, waiter.entry.targets)
      : { holder: holderOf(waiter.blocker?.entry.owner) };
  const error = new LockTimeoutError({ path, waitedMs, isJob: waiter.entry.owner.isJob, ...obstacle });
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
