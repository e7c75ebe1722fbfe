import { setImmediate } from "node:timers/promises";
import { type LoopOwner, loopOwners } from "../../../model/async/event-loop.js";
import { pause } from "../../../model/async/waiting.js";
import { cancellingLeaseWaits } from "../../../volume/kernel-lease.js";

/** The next run waits while callers keep arriving, in steps as long as the last run, and within these bounds. */
const QUIET_MS_MAX = 15;
const GATHER_MS_MAX = 60;

/** A caller that waits for a run. */
export interface Waiter<Request, Answer> {
  readonly request: Request;
  /** False once it has been answered, or has gone. */
  readonly isWaiting: boolean;
  answer(answer: Answer): void;
  fail(error: unknown): void;
}

/** Serves the waiters. `signal` is aborted when all have gone. An error goes to those that still wait. */
type Run<Request, Answer> = (waiters: readonly Waiter<Request, Answer>[], signal: AbortSignal) => Promise<void>;

/** The callers of one run. The run works for all of them, so it gives way only if each would, and each pays a part. */
class Batch<Request, Answer> implements LoopOwner {
  readonly waiters = new Map<Waiter<Request, Answer>, LoopOwner | undefined>();
  readonly deserted = new AbortController();
  rankMs = Number.POSITIVE_INFINITY;

  add(request: Request, signal: AbortSignal): Promise<Answer> {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    const owner = loopOwners.getStore();
    const end = (): void => {
      waiter.isWaiting = false;
      signal.removeEventListener("abort", leave);
      this.waiters.delete(waiter);
    };
    const waiter = {
      request,
      isWaiting: true,
      answer: (answer: Answer) => {
        end();
        resolve(answer);
      },
      fail: (error: unknown) => {
        end();
        reject(error);
      },
    };
    const leave = (): void => {
      waiter.fail(signal.reason);
      if (this.waiters.size === 0) this.deserted.abort(signal.reason);
    };
    signal.addEventListener("abort", leave);
    this.waiters.set(waiter, owner);
    this.rankMs = Math.min(this.rankMs, owner?.rankMs ?? performance.now());
    return promise;
  }

  get givesWay(): boolean {
    // Each step of the run asks. A sample of the callers is enough, since only the speed depends on the answer.
    let asked = 0;
    for (const owner of this.waiters.values()) {
      if (!owner?.givesWay) return false;
      if (++asked === 4) break;
    }
    return asked > 0;
  }

  charge(units: number): void {
    for (const owner of this.waiters.values()) owner?.charge(units / this.waiters.size);
  }
}

/** A key with a run under way, and the callers of its next run. */
interface Lane<Request, Answer> {
  next: Batch<Request, Answer>;
}

/**
 * Lets callers who ask for the same thing share one run.
 *
 * Invariant: a run begins after each of its callers has asked (I23). So a caller never joins a run that is under way,
 * which may have read a file before a write that this caller knows of. All who arrive during one run share the next.
 */
export class SharedReads<Request, Answer> {
  private readonly lanes = new Map<string, Lane<Request, Answer>>();

  constructor(private readonly run: Run<Request, Answer>) {}

  async join(key: string, request: Request, signal: AbortSignal): Promise<Answer> {
    signal.throwIfAborted();
    const known = this.lanes.get(key);
    const lane = known ?? { next: new Batch() };
    if (lane.next.deserted.signal.aborted) lane.next = new Batch();
    const answer = lane.next.add(request, signal);
    if (!known) void this.serve(key, lane);
    return await answer;
  }

  private async serve(key: string, lane: Lane<Request, Answer>): Promise<void> {
    this.lanes.set(key, lane);
    // Callers that ask in the same turn of the event loop share the first run, too.
    await setImmediate();
    while (lane.next.waiters.size > 0) {
      const batch = lane.next;
      lane.next = new Batch();
      const { signal } = batch.deserted;
      const run = () => this.run([...batch.waiters.keys()], signal);
      const beganMs = performance.now();
      await cancellingLeaseWaits({ signal }, () => loopOwners.run(batch, run)).catch((error: unknown) => {
        for (const waiter of batch.waiters.keys()) waiter.fail(error);
      });
      await gather(lane, Math.min(QUIET_MS_MAX, performance.now() - beganMs));
    }
    this.lanes.delete(key);
  }
}

/** One change makes all followers of a tree ask, one after the other. Without this wait, each few would get a run. */
async function gather<Request, Answer>(lane: Lane<Request, Answer>, quietMs: number): Promise<void> {
  const endMs = performance.now() + GATHER_MS_MAX;
  for (let size = 0; lane.next.waiters.size > size && performance.now() < endMs; await pause(quietMs))
    size = lane.next.waiters.size;
}
