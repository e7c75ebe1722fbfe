import type { HeldLease, LeaseRequest } from "./request.js";
import type { LockRow } from "./server.js";
import { conflict, subtreeTarget, type Target } from "./target.js";

/** How long a request keeps writers from what it only reads, while one and the same entry is in its way. */
export const READING_WAIT_MS = 200;
/** Added to a rank, this is behind every request that can arrive during a wait: more than three years. */
const LAST_US = 1e14;

/** Ends one wait of a request, which then begins another. */
class Blocked extends Error {
  constructor(readonly blocker: LockRow) {
    super();
  }
}

type Acquire = (request: LeaseRequest, rank: number) => Promise<HeldLease>;

/**
 * Waits for `targets` and `read` together. Later requests queue behind one that waits, so a long wait would shut a tree
 * for its writers, and that for a caller who may only read it. The request therefore goes back and forth:
 *
 *   in the queue   It waits for all, with its rank. So changes that follow each other cannot starve it.
 *   aside          A client's lock is in its way, or one entry for `READING_WAIT_MS`. It waits only for that to end.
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

/** It stays in the lock table, where listings show it, deadlocks are found, and the end of `blocker` wakes it. */
async function waitAside(acquire: Acquire, request: LeaseRequest, rank: number, blocker: LockRow): Promise<void> {
  const meeting = (own: Target) => blocker.entry.targets.find((theirs) => conflict(own, theirs));
  const own = request.read?.find(meeting);
  // It keeps its place for what it changes.
  if (!own || request.targets.some(meeting)) return (await acquire(request, rank)).release();
  const theirs = meeting(own) as Target;
  // As a tree it joins no queue of this replica, where only the first asks the lock servers.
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
