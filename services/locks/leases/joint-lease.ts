// Locks several paths without a round trip to the lock servers. A replica that holds a lease on a whole tree can grant
// *subleases* on single paths of that tree locally. A joint lease combines several subleases.

import { LockTimeoutError } from "../../errors/index.js";
import type { FilePath } from "../../model/paths/path.js";
import { READING_WAIT_MS } from "./reading.js";
import type { HeldLease, LeaseRequest } from "./request.js";
import { pathTarget } from "./target.js";

/**
 * Thrown when the replica's lease on a tree stops granting subleases while a request collects several paths. The
 * request gives back what it has, and asks the lock servers for all paths at once.
 */
export class NoSubleaseError extends Error {}

/**
 * Returns the sorted paths of a request that a joint lease can serve, and otherwise undefined. Such a request has
 * several targets, each an exclusive lock on a single path. It is in no client session, and under no other lease.
 */
export function alonePaths({
  targets: changed,
  read = [],
  under = "",
  owner,
}: LeaseRequest): readonly FilePath[] | undefined {
  if (changed.length + read.length < 2 || under !== "" || owner.party !== "" || owner.atLocks) return undefined;
  const targets = [...changed, ...read];
  const isAlone = targets.every(({ scope, mode }) => scope === "path" && mode === "exclusive");
  return isAlone ? [...new Set(targets.map(({ path }) => path as FilePath))].sort() : undefined;
}

/**
 * Takes subleases on several paths from the replica's lease on a tree, one after the other in sorted order, so that two
 * such requests cannot deadlock. Returns undefined when that lease is not held, or ends meanwhile.
 */
export async function takeSubleases(
  acquire: (request: LeaseRequest) => Promise<HeldLease>,
  paths: readonly FilePath[],
  request: LeaseRequest,
): Promise<HeldLease | undefined> {
  const holds: HeldLease[] = [];
  // The request holds its first paths while it waits for the next. If it has read-only paths, such as the source of a
  // copy, limit the wait, so that it does not block the writers of those paths for long.
  const waitMs = request.read?.length ? Math.min(READING_WAIT_MS, request.waitMs) : request.waitMs;
  try {
    for (const path of paths) holds.push(await acquire({ ...request, targets: [pathTarget(path)], waitMs }));
    return jointLease(holds);
  } catch (error) {
    for (const hold of holds) hold.release();
    if (error instanceof NoSubleaseError || (error instanceof LockTimeoutError && waitMs < request.waitMs))
      return undefined;
    throw error;
  }
}

/** Joins the leases on several paths into one. */
function jointLease(holds: readonly HeldLease[]): HeldLease {
  const [first] = holds as [HeldLease];
  // Each sublease caches the last operation on its path. A change under the joint lease does not update these caches,
  // so clear them.
  for (const hold of holds) hold.lastOperation = undefined;
  return {
    id: first.id,
    entry: first.entry,
    /** The signal of a lease that was lost, if there is one. */
    get lost() {
      return (holds.find(({ lost }) => lost.aborted) ?? first).lost;
    },
    assertHeld: () => {
      for (const hold of holds) hold.assertHeld();
    },
    waitedMs: (holds.at(-1) as HeldLease).waitedMs,
    hasWaited: holds.some(({ hasWaited }) => hasWaited),
    waitedFor: holds.find(({ waitedFor }) => waitedFor)?.waitedFor,
    isKept: true,
    lastOperation: undefined,
    release: () => {
      for (const hold of holds) hold.release();
    },
    leave: () => first.leave(),
  };
}
