import { areCompatible, type LeaseState, type LockEntry } from "../../../services/locks/leases/entry.js";
import { conflict, type Target } from "../../../services/locks/leases/target.js";
import type { LeaseId } from "../../../services/model/operation.js";

export interface Listed {
  readonly entry: LockEntry;
  readonly state: LeaseState;
}

interface Line extends Listed {
  state: LeaseState;
}

/**
 * The conflict rule of the lock table in plain code: who holds what and who waits, in the memory of one process. A lock
 * server does the same in Lua (script.ts). lock-table.nightly.test.ts compares the two, and simulations use this one.
 */
export class LockTable {
  private readonly lines = new Map<LeaseId, Line>();
  /** The entries of each path, holders first, then by rank. */
  private readonly byPath = new Map<string, Line[]>();
  /** Entries with a subtree among their targets. They matter to paths that they do not name. */
  private readonly overSubtrees = new Set<Line>();

  get size(): number {
    return this.lines.size;
  }

  list(): Iterable<Listed> {
    return this.lines.values();
  }

  get(id: LeaseId): Listed | undefined {
    return this.lines.get(id);
  }

  /**
   * The entries that keep `entry` from holding its targets: conflicting holders, and conflicting requests with a lower
   * rank. A request under another entry waits only for holders, and not for that entry.
   */
  *blockers(entry: LockEntry): Generator<Listed> {
    for (const target of entry.targets)
      for (const line of this.near(target)) if (blocks(line, entry, target) && !this.passes(entry, line)) yield line;
  }

  /** The held client locks that conflict with `entry`. */
  clientLocksAt(entry: LockEntry): Listed[] {
    const met = entry.targets.flatMap((target) => [...this.near(target)].filter((line) => blocks(line, entry, target)));
    return [...new Set(met)].filter((line) => line.state === "holding" && line.entry.owner.isClientLock);
  }

  private passes({ owner }: LockEntry, { entry, state }: Listed): boolean {
    if (owner.atLocks !== "pass") return false;
    if (state === "holding") return entry.owner.isClientLock;
    return entry.owner.atLocks !== "pass" && this.clientLocksAt(entry).length > 0;
  }

  isBlocked(entry: LockEntry): boolean {
    return !this.blockers(entry).next().done;
  }

  /** Adds a request, as holding when no other is in its way, or else as waiting. */
  request(entry: LockEntry): LeaseState {
    const state = this.isBlocked(entry) ? "waiting" : "holding";
    this.put(entry, state);
    return state;
  }

  put(entry: LockEntry, state: LeaseState): void {
    this.take(entry.id);
    const line: Line = { entry, state };
    this.lines.set(entry.id, line);
    for (const { path, scope } of entry.targets) {
      if (scope === "subtree") this.overSubtrees.add(line);
      const queue = this.byPath.get(path) ?? [];
      this.byPath.set(path, queue);
      const at = queue.findIndex((other) => goesBefore(line, other));
      queue.splice(at === -1 ? queue.length : at, 0, line);
    }
  }

  remove(id: LeaseId): void {
    this.take(id);
  }

  private take(id: LeaseId): Line | undefined {
    const line = this.lines.get(id);
    if (!line) return undefined;
    this.lines.delete(id);
    this.overSubtrees.delete(line);
    for (const { path } of line.entry.targets) {
      const queue = this.byPath.get(path) ?? [];
      const rest = queue.filter((other) => other !== line);
      if (rest.length === 0) this.byPath.delete(path);
      else this.byPath.set(path, rest);
    }
    return line;
  }

  /**
   * Entries whose targets may overlap `target`: those on its path in order, then those above it, then those below it.
   */
  private *near({ path, scope }: Target): Generator<Line> {
    yield* [...(this.byPath.get(path) ?? [])];
    for (const line of this.overSubtrees) yield line;
    if (scope === "path") return;
    const below = path === "" ? "" : `${path}/`;
    for (const [other, queue] of this.byPath) if (other !== path && other.startsWith(below)) yield* queue;
  }
}

function blocks(line: Line, entry: LockEntry, target: Target): boolean {
  const { id, targets } = line.entry;
  if (id === entry.id || id === entry.under || areCompatible(id, entry.id)) return false;
  if (line.state === "waiting" && (entry.under !== "" || !isEarlier(line.entry, entry))) return false;
  return targets.some((theirs) => conflict(theirs, target));
}

const isEarlier = (left: LockEntry, right: LockEntry): boolean =>
  left.rank < right.rank || (left.rank === right.rank && left.id < right.id);

const goesBefore = (left: Line, right: Line): boolean =>
  left.state === right.state ? isEarlier(left.entry, right.entry) : left.state === "holding";
