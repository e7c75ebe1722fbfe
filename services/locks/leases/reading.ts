// Acquires the lease for a request that changes some paths and only reads others, such as a copy. Lock queues are
// ordered by *rank*, an arrival time in microseconds, and a waiting request blocks conflicting requests behind it.

import type { HeldLease, LeaseRequest } from "./request.js";
import type { LockRow } from "./server.js";
import { conflict, subtreeTarget, type Target } from "./target.js";

/**
 * How long a request stays queued on its read-only paths while one and the same entry blocks it. This bounds the delay
 * for the writers that queue behind the request.
 */
export const READING_WAIT_MS = 200;
/** An offset of over three years. Adding it to a rank puts a request behind all that can arrive during its wait. */
const LAST_US = 1e14;

/** Interrupts the wait of a request, so that it can queue again with other targets. */
class Blocked extends Error {
  constructor(readonly blocker: LockRow) {
    super();
  }
}

type Acquire = (request: LeaseRequest, rank: number) => Promise<HeldLease>;

/**
 * Acquires `targets` and `read` together. Later requests queue behind a waiting one, so a waiting copy would block all
 * writers of its source. A caller with only read permission must not be able to do that for long. The request therefore
 * alternates between two states:
 *
 * - queued: it waits for all targets with its original rank, so a stream of short changes cannot starve it.
 * - aside: a client's lock blocks it, or the same entry has done so for `READING_WAIT_MS`. It waits for that blocker to
 *   end, and meanwhile blocks nobody on the paths that it only reads.
 */
export async function acquireReading(acquire: Acquire, request: LeaseRequest, rank: number): Promise<HeldLease> {
  const { targets, read = [], waitMs, sinceMs = performance.now() } = request;
  let seen = { id: "", sinceMs };
  const onBlocked = (blocker: LockRow): void => {
    const { id, owner } = blocker.entry;
    const nowMs = performance.now();
    if (id !== seen.id) seen = { id, sinceMs: nowMs };
    const isLong = owner.isClientLock || nowMs - seen.sinceMs >= READING_WAIT_MS;
    if (isLong && nowMs - sinceMs < waitMs) throw new Blocked(blocker);
  };
  for (let blocker: LockRow | undefined; ; ) {
    try {
      const held = await acquire({ ...request, targets: [...targets, ...read], sinceMs, onBlocked }, rank);
      return blocker ? Object.assign(held, { hasWaited: true, waitedFor: blocker.entry.owner }) : held;
    } catch (error) {
      if (!(error instanceof Blocked)) throw error;
      blocker = error.blocker;
    }
    await waitAside(acquire, { ...request, sinceMs, isShortLived: false, onAsking: undefined }, rank, blocker);
  }
}

/**
 * Waits for `blocker` to end. The request stays in the lock table, so that listings and deadlock detection see it and
 * the release wakes it.
 */
async function waitAside(acquire: Acquire, request: LeaseRequest, rank: number, blocker: LockRow): Promise<void> {
  const meeting = (own: Target) => blocker.entry.targets.find((theirs) => conflict(own, theirs));
  const own = request.read?.find(meeting);
  // The blocker is on a path that the request changes. So queue on the changed paths only, with the original rank.
  if (!own || request.targets.some(meeting)) return (await acquire(request, rank)).release();
  const theirs = meeting(own) as Target;
  // The blocker is on a path that the request only reads. Queue where the two overlap, with `LAST_US` added to the
  // rank, so that no writer has to wait behind this request.
  //
  // Use a subtree target, because those go directly to the lock servers. A request for a single path first waits in a
  // queue within this replica. Being always last there, it might never reach the lock table.
  const targets = [subtreeTarget(theirs.path.length > own.path.length ? theirs.path : own.path)];
  let first: string | undefined;
  const onBlocked = (now: LockRow): void => {
    first ??= now.entry.id;
    if (now.entry.id !== first) throw new Blocked(now);
  };
  try {
    (await acquire({ ...request, targets, onBlocked }, Math.max(rank, Date.now() * 1000) + LAST_US)).release();
  } catch (error) {
    if (!(error instanceof Blocked)) throw error;
  }
}
