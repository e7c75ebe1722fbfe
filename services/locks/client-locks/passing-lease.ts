import { LockTimeoutError } from "../../errors/index.js";
import type { HeldLease, LeaseRequest, Leases } from "../leases/leases.js";
import { pathTarget, type Target } from "../leases/target.js";
import { leaseRequestOf, type TreeLease, type TreeLeaseRequest, treeLeaseOf } from "../leases/tree-lease.js";
import { lockInTheWay } from "../leases/wait-ends.js";
import type { ClientLocks } from "./client-locks.js";
import { type PassedLocks, PathLockedError } from "./passed-locks.js";

/** How long a drain holds up the other writers of the tree. The time doubles with each round. */
const DRAIN_MS_MIN = 250;
const DRAIN_MS_MAX = 2_000;
/** Each round may plan a whole restore, so the rounds have a limit beside the time. */
const ROUNDS_MAX = 16;

export interface PassingLease extends TreeLease {
  readonly passed: PassedLocks | undefined;
}

export interface PassingRequest {
  /**
   * Runs under the lease, and asks `lease.passed` about each path that the caller is going to change. If one is locked,
   * `prepare` runs again under a later lease.
   */
  prepare(lease: PassingLease): Promise<void> | void;
  /** A sentence for the error, if the caller has another way than to wait for the lock or to break it. */
  readonly advice?: string;
  /** Wraps each wait, to trace it apart from `prepare`. `locked` is the path whose lock was last in the way. */
  traced?<T>(wait: () => Promise<T>, locked: string | undefined): Promise<T>;
}

/**
 * Leases trees for a change that leaves most of their paths as they are. A client's lock is in its way only if it
 * covers a path that changes. Throws like `Leases.acquire`.
 *
 * Invariant: no path changes under the lease while a client other than the caller has it locked. The lock servers name
 * the locks that the lease passes in the step that grants it, and grant no new lock inside it. Every operation under
 * the lease checks its paths against those locks; `prepare` does so early, while the caller can still wait.
 *
 * - Take the lease, and `prepare`. Usually that is all.
 * - If a lock is in the way, give the lease back, and queue for the locked path alone. The rest of the tree stays free,
 *   and the lock's owner can finish its work. Then begin again, with the first rank.
 * - If a lock is in the way again, clients may be taking one short lock after another. So drain the tree before the
 *   next round: for a moment, queue for it without passing locks. Short locks end, and new ones queue behind.
 */
export async function leasePassingLocks(
  { leases, clientLocks }: { readonly leases: Leases; readonly clientLocks: Pick<ClientLocks, "passed"> },
  targets: readonly Target[],
  wanted: TreeLeaseRequest & PassingRequest,
): Promise<PassingLease> {
  const { prepare, traced = (wait) => wait() } = wanted;
  const request = { ...leaseRequestOf(targets, wanted), sinceMs: performance.now() };
  let locked: PathLockedError | undefined;
  for (let round = 1; ; round++) {
    const held = await traced(async (): Promise<HeldLease> => {
      if (locked) await waitForPath(leases, request, locked, round <= ROUNDS_MAX, wanted.advice);
      if (round > 2) await drain(leases, request, DRAIN_MS_MIN * 2 ** (round - 3));
      return await leases.acquire({ ...request, owner: { ...request.owner, atLocks: "pass" } });
    }, locked?.path);
    const grantedMs = performance.now();
    try {
      const lease = { ...treeLeaseOf(held), passed: await clientLocks.passed(held.passedLocks ?? [], request.signal) };
      await prepare(lease);
      return lease;
    } catch (error) {
      held.release();
      if (!(error instanceof PathLockedError)) throw error;
      locked = error;
    }
    request.rank = held.entry.rank;
    // A job may plan for minutes, which is no waiting. The wait of a call must end before the call's deadline.
    if (wanted.isJob) request.sinceMs += performance.now() - grantedMs;
  }
}

type TimedRequest = LeaseRequest & { readonly sinceMs: number };

const remainingMsOf = ({ sinceMs, waitMs }: TimedRequest): number => sinceMs + waitMs - performance.now();

async function waitForPath(
  leases: Leases,
  request: TimedRequest,
  { path, lock, use }: PathLockedError,
  mayWait: boolean,
  advice: string | undefined,
): Promise<void> {
  const only = [pathTarget(path)];
  const targets = use === "change" ? { targets: only, read: [] } : { targets: [], read: only };
  let last = lock;
  const onBlocked: LeaseRequest["onBlocked"] = ({ entry, state }) => {
    if (state === "holding" && entry.owner.isClientLock) last = entry;
  };
  if (mayWait && remainingMsOf(request) > 0 && (await becomesFree(leases, { ...request, ...targets, onBlocked })))
    return;
  const waitedMs = performance.now() - request.sinceMs;
  throw new LockTimeoutError({ path, waitedMs, isJob: request.owner.isJob, advice, ...lockInTheWay(last, only) });
}

async function drain(leases: Leases, request: TimedRequest, drainMs: number): Promise<void> {
  const waitMs = Math.max(0, Math.min(drainMs, DRAIN_MS_MAX, remainingMsOf(request)));
  const owner = { ...request.owner, atLocks: "drain" as const };
  await becomesFree(leases, { ...request, read: [], owner, sinceMs: performance.now(), waitMs });
}

/** Waits in the lock table, where listings and deadlock detection see the wait. False when the time is over. */
async function becomesFree(leases: Leases, request: LeaseRequest): Promise<boolean> {
  try {
    (await leases.acquire(request)).release();
    return true;
  } catch (error) {
    if (error instanceof LockTimeoutError) return false;
    throw error;
  }
}
