/** The capacity of each of the two sets of recent request ids. When the young set is full, the old set is dropped. */
const GENERATION = 8_192;
/**
 * How long the last answer of the Redis index is trusted. Within this time, the replica may miss that another replica
 * has used the same request id on other paths.
 */
const ANSWER_MS_MAX = 100;
const UUID_7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$/;

/** The time with which a UUID of version 7 begins (RFC 9562); undefined for any other id. */
export const uuidTimeOf = (requestId: string): number | undefined =>
  UUID_7.test(requestId) ? Number.parseInt(requestId.slice(0, 8) + requestId.slice(9, 13), 16) : undefined;

/**
 * Proves that a request id is new, and so not a retry, without a round trip to Redis (I5).
 *
 * The *stamp* of an id is its UUIDv7 timestamp. Each answer of the Redis index includes the highest stamp of all
 * indexed ids, so an id with a higher stamp was not in the index. This class also remembers the ids that may not be
 * indexed yet: those that this replica has committed, or has seen in journal records. An id that passes both tests is
 * new.
 *
 * Stamps are never compared with a clock. If a client's clock is wrong, the proof merely fails, and Redis is asked.
 */
export class RecentRequests {
  private young = new Set<string>();
  private old = new Set<string>();
  /** An upper bound on the stamps of all ids that are in the index, or were dropped from the two sets. */
  private horizon = 0;
  private answeredMs = Number.NEGATIVE_INFINITY;

  /**
   * Records the highest stamp that the index has just reported. Pass undefined if the look-up failed: `isNew` then
   * returns false until the next answer.
   */
  learn(stamp: number | undefined): void {
    this.horizon = Math.max(this.horizon, stamp ?? 0);
    this.answeredMs = stamp === undefined ? Number.NEGATIVE_INFINITY : performance.now();
  }

  /** Remembers the request id of an operation that has committed or may commit. */
  add(requestId: string): void {
    if (!UUID_7.test(requestId) || this.young.add(requestId).size < GENERATION) return;
    for (const dropped of this.old) this.horizon = Math.max(this.horizon, uuidTimeOf(dropped) as number);
    [this.old, this.young] = [this.young, new Set()];
  }

  /**
   * Whether the look-up of this id in Redis can be skipped. Another replica may still have used the id on a path since
   * this replica last changed that path. The write pipeline (stage `backup`) detects that case from the path's records.
   */
  isNew(requestId: string): boolean {
    const isAbove = (uuidTimeOf(requestId) ?? 0) > this.horizon;
    const isCurrent = performance.now() - this.answeredMs < ANSWER_MS_MAX;
    return isAbove && isCurrent && !this.young.has(requestId) && !this.old.has(requestId);
  }
}
