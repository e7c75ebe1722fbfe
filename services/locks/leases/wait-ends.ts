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

/** The error for a request that has waited for `waitMs`. `first` is the first in this replica's queue for the path. */
export function timeoutOf(waiter: Waiter, first: Waiter | undefined, path: string, waitedMs: number): Error {
  if (waiter.unavailable) return new LockUnavailableError({ path }, waiter.unavailable);
  const error = new LockTimeoutError({ path, waitedMs, holder: holderOf(waiter.blocker?.entry.owner) });
  const blocker = waiter.blocker ?? first?.blocker;
  const { isClientLock, isJob } = blocker?.entry.owner ?? {};
  error.isHeldByCall = blocker?.state !== "waiting" && !isClientLock && !isJob;
  return error;
}

/** Why a request gave up, as watchers of locks are told. The victim of a deadlock cycle names the parties in it. */
export function endReason({ failure }: Waiter): EndReason {
  if (!(failure instanceof LockDeadlockError)) return "leaves";
  return `circles.${Buffer.from(JSON.stringify(failure.parties)).toString("base64url")}`;
}
