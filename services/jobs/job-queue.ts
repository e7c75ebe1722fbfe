import type { LimitOf } from "../admission/quotas.js";
import { type Permit, Shares } from "../admission/shares.js";

type JobQuota = "restores" | "captures" | "treeJobs";

/** A job's place in a `JobQueue`: it waits, then has a slot, and then has left. */
export interface JobTurn {
  /** Aborted when the job gets its slot. */
  readonly granted: AbortSignal;
  /** Gives up the slot or the place. Idempotent. */
  leave(): void;
}

/** The jobs that share one identity's part of the slots. */
interface Lane {
  running: number;
  readonly waiting: { readonly isUrgent: boolean; grant(): void }[];
}

/**
 * Hands out the slots of one kind of job in one replica.
 *
 * Invariant: a lane runs at most half of the slots, so the jobs of one identity never make another wait. Only the lane
 * of anonymous callers, "", may use all. A free slot goes to the lane that runs the fewest jobs, and among those to the
 * one that was served longest ago. A lane's jobs start in the order of their arrival, the urgent ones first.
 *
 * It is only in memory. After a takeover, a job enters the queue of its new replica.
 */
export class JobQueue<Name extends JobQuota = JobQuota> {
  running = 0;
  readonly slots: Pick<Shares, "limit" | "share">;
  private waiting = 0;
  private readonly places = new Shares("waitingJobs", {});
  /** In the order in which they were served. */
  private readonly lanes = new Map<string, Lane>();

  constructor(name: Name, limits: LimitOf<Name>) {
    this.slots = new Shares(name, limits);
  }

  /** How many jobs of a lane run or wait. */
  sizeOf(name: string): number {
    const lane = this.lanes.get(name);
    return lane ? lane.running + lane.waiting.length : 0;
  }

  /** Throws LIMIT_EXCEEDED if a new job would have to wait, and there is no place for it. */
  admit(permit: Permit, name: string): void {
    const lane = this.lanes.get(name);
    if (!this.hasSlot(name, lane?.running ?? 0))
      this.places.admit(permit, { total: this.waiting, own: lane?.waiting.length ?? 0 });
  }

  /** It never refuses, since a job that is taken over was admitted before. */
  enter(name: string, isUrgent: boolean): JobTurn {
    const lane = this.lanes.get(name) ?? { running: 0, waiting: [] };
    this.lanes.set(name, lane);
    const granting = new AbortController();
    const place = { isUrgent, grant: () => granting.abort() };
    const at = isUrgent ? lane.waiting.findLastIndex((each) => each.isUrgent) + 1 : lane.waiting.length;
    lane.waiting.splice(at, 0, place);
    this.waiting += 1;
    this.serve();
    let hasLeft = false;
    const leave = (): void => {
      if (hasLeft) return;
      hasLeft = true;
      if (granting.signal.aborted) {
        lane.running -= 1;
        this.running -= 1;
      } else {
        lane.waiting.splice(lane.waiting.indexOf(place), 1);
        this.waiting -= 1;
      }
      if (this.sizeOf(name) === 0) this.lanes.delete(name);
      this.serve();
    };
    return { granted: granting.signal, leave };
  }

  private hasSlot(name: string, running: number): boolean {
    return this.running < this.slots.limit && (name === "" || running < this.slots.share);
  }

  /** One call follows each arrival and each departure, so at most one job can start. */
  private serve(): void {
    let next: [string, Lane] | undefined;
    for (const [name, lane] of this.lanes)
      if (lane.waiting.length > 0 && this.hasSlot(name, lane.running) && (!next || lane.running < next[1].running))
        next = [name, lane];
    if (!next) return;
    const [name, lane] = next;
    this.lanes.delete(name);
    this.lanes.set(name, lane);
    lane.running += 1;
    this.running += 1;
    this.waiting -= 1;
    lane.waiting.shift()?.grant();
  }
}
