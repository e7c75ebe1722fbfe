import { byText } from "../../model/async/event-loop.js";
import { isBelow, treesAbove } from "../../model/paths/path.js";
import { isInTheWay } from "../deadlocks/blockers.js";
import type { LockRow } from "../leases/server.js";
import { conflict, type Target } from "../leases/target.js";

/** A held lock or lease, with the requests that wait for it and the operation that uses it. */
export interface ListedLock {
  readonly line: LockRow;
  /** The requests that wait for this lock, in queue order. */
  readonly waiters: readonly LockRow[];
  /** The operation that uses a client's lock; undefined when none does. */
  readonly operation: string | undefined;
}

/** Lists all that is held, sorted by first path, each with the requests that wait for it. */
export function listing(lines: readonly LockRow[]): ListedLock[] {
  const held = lines.filter(({ state }) => state === "holding");
  const byPath = new Map<string, LockRow[]>();
  for (const line of held)
    for (const { path } of line.entry.targets) byPath.set(path, [...(byPath.get(path) ?? []), line]);
  const waiters = new Map<LockRow, Set<LockRow>>();
  for (const line of lines) {
    if (line.state !== "waiting") continue;
    for (const holder of holdersFor(line, byPath)) waiters.set(holder, (waiters.get(holder) ?? new Set()).add(line));
  }
  const users = new Map(held.map(({ entry }) => [entry.under, entry.owner.operation]));
  return held.sort(byFirstPath).map((line) => ({
    line,
    waiters: [...(waiters.get(line) ?? [])].sort((left, right) => left.entry.rank - right.entry.rank),
    operation: users.get(line.entry.id),
  }));
}

/** The sort key of a lock in a listing: the path of its first target, then its id. Page tokens contain this key. */
export const positionOf = ({ entry }: LockRow): readonly [path: string, id: string] => [
  entry.targets[0]?.path ?? "",
  entry.id,
];

function byFirstPath(left: LockRow, right: LockRow): number {
  return comparePositions(positionOf(left), positionOf(right));
}

export function comparePositions(left: readonly [string, string], right: readonly [string, string]): number {
  return byText(left[0], right[0]) || byText(left[1], right[1]);
}

/**
 * Yields the holders that block a waiting request. For each target, only paths that can conflict are searched: the
 * target's path, its ancestors and, for a subtree target, its descendants.
 */
function* holdersFor({ entry }: LockRow, byPath: ReadonlyMap<string, readonly LockRow[]>): Generator<LockRow> {
  for (const target of entry.targets)
    for (const path of near(target, byPath))
      for (const holder of byPath.get(path) ?? [])
        if (isInTheWay(holder.entry, entry) && holder.entry.targets.some((theirs) => conflict(theirs, target)))
          yield holder;
}

function* near({ path, scope }: Target, byPath: ReadonlyMap<string, unknown>): Generator<string> {
  yield path;
  yield* treesAbove(path);
  if (scope !== "subtree") return;
  for (const other of byPath.keys()) if (isBelow(other, path)) yield other;
}
