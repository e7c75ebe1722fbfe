import { LRUCache } from "lru-cache";
import { entriesAtMost } from "../model/cache-limit.js";

/** How many callers' pacing state is kept, in an LRU cache. An evicted caller starts again without a delay. */
const CALLERS_MAX = 10_000;
/** This many calls of one caller may start at once, so that modest parallelism is never delayed. */
const TOGETHER = 4;
/**
 * Delayed calls start at this multiple of the caller's rate limit. The rate limiter admits a burst of one second's
 * worth of calls, so with a factor of 2 the last call of a burst waits half a second.
 */
const RATE_FACTOR = 2;
/** A caller counts as active for this long after a call. Calls are paced only while another caller is active. */
const PRESENT_MS = 1_000;

/**
 * Spreads out a burst of calls that the rate limit has admitted, so that other callers' calls can run in between. A
 * *turn* is the start time assigned to a call. Turns do not wait for earlier calls to finish, because a call that waits
 * for a lock must not block the call that would release the lock.
 */
export class Turns {
  /** When each caller has its next turn. */
  private readonly nextMs = new LRUCache<string, number>(entriesAtMost(CALLERS_MAX));
  private latest = { key: "", atMs: Number.NEGATIVE_INFINITY };
  /** The time of the most recent call by a caller other than `latest`. */
  private otherMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly callsPerSecond: number,
    private readonly nowMs = () => performance.now(),
  ) {}

  /** Takes the caller's next turn, and returns the time until then. A caller that is alone does not wait. */
  take(key: string): number {
    const nowMs = this.nowMs();
    if (key !== this.latest.key) this.otherMs = this.latest.atMs;
    this.latest = { key, atMs: nowMs };
    if (nowMs - this.otherMs > PRESENT_MS) return 0;
    const gapMs = 1_000 / (RATE_FACTOR * this.callsPerSecond);
    const turnMs = Math.max(this.nextMs.get(key) ?? Number.NEGATIVE_INFINITY, nowMs - (TOGETHER - 1) * gapMs);
    this.nextMs.set(key, turnMs + gapMs);
    return Math.max(0, Math.floor(turnMs - nowMs));
  }
}
