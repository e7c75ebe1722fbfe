import { byText } from "../../model/async/event-loop.js";
import type { LeaseId } from "../../model/operation.js";
import type { Owner } from "../leases/entry.js";
import type { Target } from "../leases/target.js";

/**
 * A node of the wait graph: one caller, such as a client session, with all its entries in the lock table. A party can
 * hold some leases while it waits for others, which makes deadlocks possible.
 */
export interface Party {
  /**
   * The `owner.party` that the party's entries share. An entry without one belongs to the party of the outer lease that
   * its caller holds (`under`). If there is no outer lease either, the entry is a party by itself, with the entry's id.
   */
  readonly id: string;
  /** The owner of its earliest entry. */
  readonly owner: Owner;
  /** The highest priority among its entries. */
  readonly priority: number;
  /** When its earliest entry began to wait; milliseconds since 1970. */
  readonly sinceMs: number;
}

/** One party waits for another. */
export interface Edge {
  readonly waiter: string;
  readonly holder: string;
  /** The request that waits. */
  readonly entry: LeaseId;
  /** The target of that request which is blocked. */
  readonly target: Target;
  /** Whether the other party holds the lease. If not, it waits ahead in the queue. */
  readonly isHeld: boolean;
  /** When the request began. */
  readonly sinceMs: number;
}

/** A deadlock cycle: no party in it can go on until the wait of one of them is aborted. */
export interface DeadlockCycle {
  /** The ids of the parties, starting with the smallest. Each waits for the next, and the last waits for the first. */
  readonly parties: readonly string[];
  /** The reason for each of these waits, in the same order. */
  readonly waits: readonly Edge[];
  /**
   * The party whose wait is aborted. It has the lowest priority, and among equals it started last. If the victim of
   * another cycle already breaks this cycle too, that party is named instead.
   */
  readonly victim: string;
  /** The victim's requests that must end to break the cycle. */
  readonly entries: readonly LeaseId[];
}

/** The edges of the wait graph, keyed first by the waiting party and then by the party that it waits for. */
type Waits = Map<string, Map<string, Edge[]>>;

/**
 * Finds the deadlock cycles in one strongly connected component of the wait graph. It takes the shortest cycles first,
 * removes their victims' waits, and searches the remaining graph again, so that no party is aborted needlessly. Other
 * parties of the component are deadlocked, too, but those victims already free them. For reporting, a cycle through
 * each such party is added, which names one of the same victims.
 *
 * Every cycle includes at least one wait for a held lease. Parties that only queue behind each other are not
 * deadlocked, because the queue serves them in order.
 */
export function cyclesOf(edges: readonly Edge[], parties: ReadonlyMap<string, Party>): DeadlockCycle[] {
  const all = waitsOf(edges);
  const left = waitsOf(edges);
  const holders = [...new Set(edges.filter(({ isHeld }) => isHeld).map(({ holder }) => holder))].sort();
  const cycles: DeadlockCycle[] = [];
  const covered = new Set<string>();
  const add = (cycle: readonly string[], victim: string): void => {
    const entries = [...new Set(reasons(all, cycle, cycle.indexOf(victim)).map(({ entry }) => entry))];
    const waits = cycle.map((_, at) => reasons(all, cycle, at).toSorted(heldFirst)[0] as Edge);
    cycles.push({ parties: cycle, waits, victim, entries });
    for (const id of cycle) covered.add(id);
    giveUp(left, victim, new Set(entries));
  };
  for (;;) {
    const found = new Map<string, string[]>();
    for (const from of holders) {
      const cycle = shortest(left, from);
      if (cycle) found.set(cycle.join("\n"), cycle);
    }
    if (found.size === 0) break;
    const sorted = [...found].sort(([one, left], [other, right]) => left.length - right.length || byText(one, other));
    for (const [, cycle] of sorted) if (isClosed(left, cycle)) add(cycle, victimOf(cycle, parties));
  }
  for (const cycle of rest(all, holders, covered)) {
    const victim = cycle.find((id, at) => !left.get(id)?.has(next(cycle, at)));
    if (victim !== undefined && cycle.some((_, at) => isHeld(reasons(all, cycle, at)))) add(cycle, victim);
  }
  return cycles;
}

function waitsOf(edges: readonly Edge[]): Waits {
  const byWaiter = Map.groupBy(edges, ({ waiter }) => waiter);
  return new Map([...byWaiter].map(([waiter, own]) => [waiter, Map.groupBy(own, ({ holder }) => holder)]));
}

const next = (cycle: readonly string[], at: number): string => cycle[(at + 1) % cycle.length] as string;

/** Why the party at `at` waits for the next one in the cycle. */
const reasons = (waits: Waits, cycle: readonly string[], at: number): readonly Edge[] =>
  waits.get(cycle[at] as string)?.get(next(cycle, at)) ?? [];

const isHeld = (why: readonly Edge[]): boolean => why.some((edge) => edge.isHeld);
const heldFirst = (left: Edge, right: Edge): number => Number(right.isHeld) - Number(left.isHeld);

function giveUp(waits: Waits, victim: string, entries: ReadonlySet<LeaseId>): void {
  const to = waits.get(victim);
  for (const [holder, why] of to ?? []) {
    const rest = why.filter(({ entry }) => !entries.has(entry));
    if (rest.length === 0) to?.delete(holder);
    else to?.set(holder, rest);
  }
}

const isClosed = (waits: Waits, cycle: readonly string[]): boolean =>
  cycle.every((id, at) => waits.get(id)?.has(next(cycle, at)));

/** Picks the party whose wait is aborted: the party with the lowest priority, and among equals the last to start. */
function victimOf(cycle: readonly string[], parties: ReadonlyMap<string, Party>): string {
  const [first] = cycle
    .map((id) => parties.get(id) as Party)
    .sort((left, right) => left.priority - right.priority || right.sinceMs - left.sinceMs || byText(right.id, left.id));
  return (first as Party).id;
}

/** Rotates the cycle to start at its smallest id, so that all replicas report it identically. */
function rotated(cycle: readonly string[]): string[] {
  let from = 0;
  for (const [at, id] of cycle.entries()) if (id < (cycle[from] as string)) from = at;
  return [...cycle.slice(from), ...cycle.slice(0, from)];
}

/** A shortest cycle in which some party waits for what `from` holds; undefined when there is none. */
function shortest(waits: Waits, from: string): string[] | undefined {
  const before = wayFrom(waits, from, from);
  return before.has(from) ? rotated(wayTo(before, from, from)) : undefined;
}

/**
 * Searches breadth-first from `from`, and stops at `until`. Returns a map from each reached party to its predecessor.
 * An edge back to `from` is followed only if it is a wait for a lease that `from` holds.
 */
function wayFrom(waits: Waits, from: string, until?: string): Map<string, string> {
  const before = new Map<string, string>();
  const queue = [from];
  for (const id of queue)
    for (const [next, why] of waits.get(id) ?? []) {
      if (before.has(next) || (next === from && !isHeld(why))) continue;
      before.set(next, id);
      if (next === until) return before;
      queue.push(next);
    }
  return before;
}

/** The path through the wait graph from `from` to `to`, without `to`. */
function wayTo(before: ReadonlyMap<string, string>, from: string, to: string): string[] {
  const way: string[] = [];
  let id = to;
  do {
    id = before.get(id) as string;
    way.push(id);
  } while (id !== from);
  return way.reverse();
}

/**
 * Yields a cycle for each party not yet `covered`. The cycle passes through a holder that the party waits for directly,
 * or else through the first of `holders`.
 */
function* rest(waits: Waits, holders: readonly string[], covered: ReadonlySet<string>): Generator<string[]> {
  const ways = new Map<string, ReadonlyMap<string, string>>();
  const wayOf = (holder: string): ReadonlyMap<string, string> => {
    const way = ways.get(holder) ?? wayFrom(waits, holder);
    ways.set(holder, way);
    return way;
  };
  for (const holder of holders) {
    const cycle = covered.has(holder) ? undefined : shortest(waits, holder);
    if (cycle) yield cycle;
  }
  for (const [id, to] of [...waits].sort(([left], [right]) => byText(left, right))) {
    if (covered.has(id)) continue;
    const [direct] = [...to].filter(([, why]) => isHeld(why));
    if (direct) yield rotated([...wayTo(wayOf(direct[0]), direct[0], id), id]);
    else if (holders[0] !== undefined) yield rotated(through(waits, wayOf(holders[0]), holders[0], id));
  }
}

/** Builds a cycle from `id` to the party `hub` and back. `way` is the predecessor map of a search from `hub`. */
function through(waits: Waits, way: ReadonlyMap<string, string>, hub: string, id: string): string[] {
  const there = [...wayTo(wayFrom(waits, id, hub), id, hub), hub];
  const back = wayTo(way, hub, id);
  // The two paths may share parties. Join them at the last shared one, so that no party occurs twice.
  const at = back.findLastIndex((each) => there.includes(each));
  return [...there.slice(0, there.indexOf(back[at] as string)), ...back.slice(at)];
}
