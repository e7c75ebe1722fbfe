import type { FilePath } from "../../model/path.js";
import type { HeldLease, LeaseRequest } from "./request.js";

/**
 * Thrown when the volume's lease stops lending while a request collects several paths. The request gives back what it
 * has, and asks the lock servers for all paths at once.
 */
export class NotLentError extends Error {}

/**
 * The sorted paths of a request that locks several single paths exclusively, with no party and no client's lock;
 * undefined for any other request.
 */
export function alonePaths({ targets, under = "", owner }: LeaseRequest): readonly FilePath[] | undefined {
  if (targets.length < 2 || under !== "" || owner.party !== "") return undefined;
  const isAlone = targets.every(({ scope, mode }) => scope === "path" && mode === "exclusive");
  return isAlone ? [...new Set(targets.map(({ path }) => path as FilePath))].sort() : undefined;
}

/** Joins the leases on several paths into one. */
export function jointLease(holds: readonly HeldLease[]): HeldLease {
  const [first] = holds as [HeldLease];
  // The coming change will be the last one on each path, and is not noted on each lease. So forget the older ones.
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
    waitedMs: holds.reduce((sum, { waitedMs }) => sum + waitedMs, 0),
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
