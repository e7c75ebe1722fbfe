import { LRUCache } from "lru-cache";
import { entriesAtMost } from "../model/cache-limit.js";

/** How many callers are kept. The one that was quiet for longest begins anew. */
const CALLERS_MAX = 10_000;
/** So many calls of one caller begin together, so that a few parallel calls never wait. */
const TOGETHER = 4;
/** Turns come at this multiple of the rate. A full bucket is then served in half a second, which bounds the wait. */
const RATE_FACTOR = 2;
/** A caller counts as present for this long after a call. */
const PRESENT_MS = 1_000;

/**
 * Spreads the burst that a caller's rate allows, so that the calls of others begin in between and not behind it.
 * Turns go by time, not by the ends of calls: a call that waits for a lock must not hold up the one that would free it.
 */
export class Turns {
  /** When each caller has its next turn. */
  private readonly nextMs = new LRUCache<string, number>(entriesAtMost(CALLERS_MAX));
  private latest = { key: "", atMs: Number.NEGATIVE_INFINITY };
  /** The last call of any caller but the latest. */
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
