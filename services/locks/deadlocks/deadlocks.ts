import { setTimeout as sleep } from "node:timers/promises";
import { LockDeadlockError, LockUnavailableError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";
import type { Leases } from "../leases/leases.js";
import { listAll } from "../leases/view.js";
import type { DeadlockCycle } from "./cycles.js";
import { type WaitGraph, waitGraph } from "./graph.js";

export interface DeadlockLimits {
  /**
   * How long a request must have waited before it triggers deadlock detection. Most shorter waits end by themselves.
   */
  readonly deadlockAfterMs: number;
  /** The pause between two reads of the lock tables. A cycle counts as a deadlock only if both reads show it. */
  readonly deadlockConfirmMs: number;
}

/** A search costs more the more entries there are. Each beyond this number delays the next search. */
const FREE_ENTRIES = 500;
const REST_MS_PER_ENTRY = 1;

/**
 * Finds deadlock cycles across all replicas. A cycle is broken by aborting the wait of one member, its victim. Every
 * replica computes the same victims from the lock tables, and aborts only those that wait locally.
 *
 * Only a caller that holds one lease while it waits for another can deadlock: a client session, or a change under a
 * client's lock. A listing of the lock tables is not atomic, and may show a cycle that never existed. So a cycle is
 * broken only if two listings, `deadlockConfirmMs` apart, both show it. If the cycle dissolves just after the second
 * listing, the victim is aborted needlessly and has to retry.
 */
export class Deadlocks {
  private restsUntilMs = 0;

  constructor(
    private readonly leases: Pick<Leases, "quorum" | "waiting">,
    private readonly limits: DeadlockLimits,
    /** Called for each cycle just before this replica breaks it. */
    private readonly onDeadlock: (cycle: DeadlockCycle, graph: WaitGraph) => void = () => undefined,
  ) {}

  /** Looks for deadlocks once, if a request here has waited long enough. Returns how many waits it ended. */
  async detect(signal: AbortSignal): Promise<number> {
    try {
      return await this.detectAndConfirm(signal);
    } catch (error) {
      // No majority of the lock servers answers. The waiting requests fail with the same error, so no deadlock remains.
      if (error instanceof LockUnavailableError) return 0;
      throw error;
    }
  }

  private async detectAndConfirm(signal: AbortSignal): Promise<number> {
    const isDue = [...this.leases.waiting()].some(
      ({ waitedMs, mayDeadlock, entry }) =>
        waitedMs > this.limits.deadlockAfterMs && (mayDeadlock || entry.under !== ""),
    );
    if (!isDue || performance.now() < this.restsUntilMs) return 0;
    const before = await listAll(this.leases.quorum);
    this.restsUntilMs = performance.now() + REST_MS_PER_ENTRY * Math.max(0, before.length - FREE_ENTRIES);
    if (this.ownOf(waitGraph(before)).length === 0) return 0;
    await sleep(this.limits.deadlockConfirmMs, undefined, { ref: false });
    if (signal.aborted) return 0;
    // A listing is not atomic, so it may combine states that never existed together. An entry with the same state in
    // both listings had that state all the time between them. So use only those entries.
    const states = new Map(before.map(({ entry, state }) => [entry.id, state]));
    const stable = (await listAll(this.leases.quorum)).filter(({ entry, state }) => states.get(entry.id) === state);
    const graph = waitGraph(stable);
    return this.end(this.ownOf(graph), graph);
  }

  /** The cycles whose victim waits at this replica. */
  private ownOf({ cycles }: WaitGraph): DeadlockCycle[] {
    const here = new Set([...this.leases.waiting()].map(({ entry }) => entry.id));
    return cycles.filter(({ entries }) => entries.some((id) => here.has(id)));
  }

  private end(cycles: readonly DeadlockCycle[], graph: WaitGraph): number {
    const ended = new Set<LeaseId>();
    for (const cycle of cycles) {
      if (cycle.entries.every((id) => ended.has(id))) continue;
      this.onDeadlock(cycle, graph);
      for (const { entry, fail } of this.leases.waiting()) {
        if (!cycle.entries.includes(entry.id) || ended.has(entry.id)) continue;
        ended.add(entry.id);
        fail(errorOf(cycle, graph));
      }
    }
    return ended.size;
  }
}

/** The error for the victim. It lists who waits for whom, beginning with the victim. */
function errorOf({ parties, waits, victim }: DeadlockCycle, graph: WaitGraph): LockDeadlockError {
  const from = parties.indexOf(victim);
  const ordered = [...waits.slice(from), ...waits.slice(0, from)];
  const owners = new Map(graph.parties.map(({ id, owner }) => [id, owner]));
  const cycle = ordered.map(({ waiter, target }) => {
    const owner = owners.get(waiter);
    return { party: waiter, name: owner?.name ?? "", operation: owner?.operation ?? "", path: target.path };
  });
  return new LockDeadlockError({ circle: cycle });
}
