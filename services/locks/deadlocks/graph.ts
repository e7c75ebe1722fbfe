import { byText } from "../../model/async/event-loop.js";
import type { LeaseId } from "../../model/operation.js";
import type { LockRow } from "../leases/server.js";
import { Blockers, type Blocking } from "./blockers.js";
import { cyclesOf, type DeadlockCycle, type Edge, type Party } from "./cycles.js";

export interface WaitGraph {
  /**
   * Every party that waits or is waited for, sorted by id. A party is one caller, such as a client session, with all
   * its leases and requests.
   */
  readonly parties: readonly Party[];
  /**
   * Who waits for whom. A waiting request has an edge to each holder that blocks it, and to the nearest conflicting
   * waiters ahead of it in the queue. Waiters further ahead get no edge if they are reachable through the nearest ones.
   */
  readonly edges: readonly Edge[];
  /**
   * The deadlock cycles. Every deadlocked party is in at least one, except for those that `searched` leaves out. Each
   * cycle names a victim, and aborting the waits of all victims leaves no cycle.
   */
  readonly cycles: readonly DeadlockCycle[];
}

/**
 * Builds the wait graph by the rule of the lock servers. The order of `lines` does not matter, so all replicas get the
 * same graph. A party that waits for itself is no deadlock: another of its requests may finish and release the lease.
 */
export function waitGraph(lines: readonly LockRow[]): WaitGraph {
  const partyOf = partiesOf(lines);
  const sorted = withoutRepeats(lines).toSorted((left, right) => byText(left.entry.id, right.entry.id));
  const parties = new Map<string, Party>();
  for (const { entry } of sorted) {
    const id = partyOf(entry.id);
    const known = parties.get(id);
    const { owner } = entry;
    const isEarlier = !known || owner.sinceMs < known.sinceMs;
    parties.set(id, {
      id,
      owner: isEarlier ? owner : known.owner,
      priority: Math.max(owner.priority, known?.priority ?? Number.NEGATIVE_INFINITY),
      sinceMs: isEarlier ? owner.sinceMs : known.sinceMs,
    });
  }
  const edges = edgesOf(sorted, partyOf, "nearest").sort(byEnds);
  const linesOf = new Map<string, LockRow[]>();
  for (const component of componentsOf(edges)) {
    const inside: LockRow[] = [];
    for (const id of component) linesOf.set(id, inside);
  }
  for (const line of sorted) linesOf.get(partyOf(line.entry.id))?.push(line);
  // Search each strongly connected component with all its edges, and not only the edges to the nearest waiters.
  // Otherwise a cycle could include bystanders in a queue, and one of them could be aborted needlessly.
  const cycles = [...new Set(linesOf.values())].flatMap((inside) => {
    const some = searched(inside, partyOf);
    const all = edgesOf(some, partyOf, "all");
    if (some === inside) return cyclesOf(all, parties);
    // What is left of a component need not be strongly connected, as `cyclesOf` requires.
    const within = (ids: Set<string>) => all.filter(({ waiter, holder }) => ids.has(waiter) && ids.has(holder));
    return componentsOf(all).flatMap((ids) => cyclesOf(within(ids), parties));
  });
  const seen = new Set(edges.flatMap(({ waiter, holder }) => [waiter, holder]));
  const shown = [...parties.values()].filter(({ id }) => seen.has(id));
  return { parties: shown.sort((left, right) => byText(left.id, right.id)), edges, cycles };
}

/**
 * Leaves out each request for exactly the exclusive lock that its party holds. A client repeats its request when a
 * replica stops, and the first attempt may have been granted meanwhile. That lock ends by itself within seconds. Until
 * then, every waiter ahead of the repetition would look deadlocked with it. If a program really asks twice, aborting
 * those waiters would not help it either.
 */
function withoutRepeats(lines: readonly LockRow[]): readonly LockRow[] {
  const keyOf = ({ entry: { owner, targets } }: LockRow): string | undefined =>
    owner.isClientLock && owner.party !== "" && targets.some(({ mode }) => mode === "exclusive")
      ? JSON.stringify([owner.party, targets])
      : undefined;
  const held = new Set(lines.flatMap((line) => (line.state === "holding" && keyOf(line)) || []));
  return lines.filter((line) => line.state === "holding" || line.entry.under !== "" || !held.has(keyOf(line) ?? ""));
}

/**
 * Returns a function that maps an entry to its party. An entry may have been requested under an outer lease that its
 * caller holds (`under`). If it names no party, it joins the party of that lease: whoever waits for the outer lease
 * also waits for this entry.
 */
function partiesOf(lines: readonly LockRow[]): (id: LeaseId) => string {
  const byId = new Map(lines.map(({ entry }) => [entry.id, entry]));
  return (id) => {
    let entry = byId.get(id);
    for (let depth = 0; entry && entry.owner.party === "" && entry.under !== "" && depth < UNDER_MAX; depth++) {
      const over = byId.get(entry.under);
      if (!over) return entry.under;
      entry = over;
    }
    return entry?.owner.party || (entry?.id ?? id);
  };
}

/**
 * The most `under` links that are followed from an entry, as a guard against loops. Real chains are shorter: an
 * operation acts under a restore's lease, which acts under a client's lock.
 */
const UNDER_MAX = 4;

/** A queue of N waiters has N² / 2 edges, so a component with more entries than this is searched only in part. */
const SEARCHED_MAX = 200;

/**
 * The entries of a component among which cycles are searched. A *bystander* is a waiter whose party holds nothing and
 * waits for nothing else. Bystanders for the same targets that follow each other block and are blocked alike, so in a
 * large component the first and last of them stand for all. Leaving entries out never adds a cycle.
 */
function searched(lines: readonly LockRow[], partyOf: (id: LeaseId) => string): readonly LockRow[] {
  if (lines.every(({ state }) => state === "waiting")) return [];
  if (lines.length <= SEARCHED_MAX) return lines;
  const targetsOf = ({ entry }: LockRow): string => JSON.stringify(entry.targets);
  const parties = [...Map.groupBy(lines, ({ entry }) => partyOf(entry.id)).values()];
  const bystanders = new Set(
    parties
      .filter((own) => own.every((line) => line.state === "waiting" && targetsOf(line) === targetsOf(own[0]!)))
      .flat(),
  );
  let others = 0;
  const runs = Map.groupBy(
    lines.toSorted((left, right) => left.entry.rank - right.entry.rank),
    (line) => (bystanders.has(line) ? `${others} ${targetsOf(line)}` : ++others),
  );
  const kept = new Set([...runs.values()].flatMap((run) => [run[0], run.at(-1)]));
  return lines.filter((line) => kept.has(line));
}

function edgesOf(lines: readonly LockRow[], partyOf: (id: LeaseId) => string, which: "nearest" | "all"): Edge[] {
  const blockers = new Blockers(lines);
  const edges: Edge[] = [];
  for (const { entry, state } of lines) {
    if (state !== "waiting") continue;
    const waiter = partyOf(entry.id);
    const found = new Map<string, Blocking>();
    for (const blocking of blockers.of(entry, which)) {
      const holder = partyOf(blocking.entry.id);
      const known = found.get(holder);
      if (holder !== waiter && (!known || (blocking.isHeld && !known.isHeld))) found.set(holder, blocking);
    }
    for (const [holder, { target, isHeld }] of found)
      edges.push({ waiter, holder, entry: entry.id, target, isHeld, sinceMs: entry.owner.sinceMs });
  }
  return edges;
}

const byEnds = (left: Edge, right: Edge): number =>
  byText(left.waiter, right.waiter) || byText(left.holder, right.holder) || byText(left.entry, right.entry);

/**
 * The strongly connected components with more than one party. Tarjan's algorithm, without recursion,
 * because queues may be long.
 */
function componentsOf(edges: readonly Edge[]): Set<string>[] {
  const next = Map.groupBy(edges, ({ waiter }) => waiter);
  const order = new Map<string, number>();
  const low = new Map<string, number>();
  const open: string[] = [];
  const isOpen = new Set<string>();
  const components: Set<string>[] = [];
  for (const root of next.keys()) {
    if (order.has(root)) continue;
    const path = [{ id: root, at: 0 }];
    while (path.length > 0) {
      const step = path[path.length - 1] as { id: string; at: number };
      const { id } = step;
      if (step.at === 0 && !order.has(id)) {
        order.set(id, order.size);
        low.set(id, order.get(id) as number);
        open.push(id);
        isOpen.add(id);
      }
      const child = next.get(id)?.[step.at]?.holder;
      step.at += 1;
      if (child !== undefined) {
        if (!order.has(child)) path.push({ id: child, at: 0 });
        else if (isOpen.has(child)) low.set(id, Math.min(low.get(id) as number, order.get(child) as number));
        continue;
      }
      path.pop();
      const parent = path.at(-1)?.id;
      if (parent !== undefined) low.set(parent, Math.min(low.get(parent) as number, low.get(id) as number));
      if (low.get(id) !== order.get(id)) continue;
      const component = new Set(open.splice(open.indexOf(id)));
      for (const each of component) isOpen.delete(each);
      if (component.size > 1) components.push(component);
    }
  }
  return components;
}
