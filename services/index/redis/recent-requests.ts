/** Request ids in each of the two generations that a replica remembers. */
const GENERATION = 8_192;
/** How old the index's last answer may be. An id that another replica has used on other paths since is not seen. */
const ANSWER_MS_MAX = 100;
const UUID_7 = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$/;

/** The time with which a UUID of version 7 begins (RFC 9562); undefined for any other id. */
export const uuidTimeOf = (requestId: string): number | undefined =>
  UUID_7.test(requestId) ? Number.parseInt(requestId.slice(0, 8) + requestId.slice(9, 13), 16) : undefined;

/**
 * Proves that a request id is new without a round trip to Redis (I5). The *stamp* of an id is its UUIDv7 timestamp. The
 * index keeps the highest stamp of all its ids, and this class keeps the ids that the replica has committed or found
 * unindexed. An id with a higher stamp that is not among those is new.
 *
 * Stamps are only compared with each other, so a caller's wrong clock costs only a round trip.
 */
export class RecentRequests {
  private young = new Set<string>();
  private old = new Set<string>();
  /** No id that is in the index, or was dropped from the sets, has a higher stamp. */
  private horizon = 0;
  private answeredMs = Number.NEGATIVE_INFINITY;

  /** Takes the highest stamp from an answer of the index; undefined while the index cannot tell. */
  learn(stamp: number | undefined): void {
    this.horizon = Math.max(this.horizon, stamp ?? 0);
    this.answeredMs = stamp === undefined ? Number.NEGATIVE_INFINITY : performance.now();
  }

  /** Notes the id of an operation that may commit, or has. */
  add(requestId: string): void {
    if (!UUID_7.test(requestId) || this.young.add(requestId).size < GENERATION) return;
    for (const dropped of this.old) this.horizon = Math.max(this.horizon, uuidTimeOf(dropped) as number);
    [this.old, this.young] = [this.young, new Set()];
  }

  /**
   * Whether the id is certainly unused, up to this replica's last change of the path. The pipeline stage `backup`
   * searches any later changes.
   */
  isNew(requestId: string): boolean {
    const isAbove = (uuidTimeOf(requestId) ?? 0) > this.horizon;
    const isCurrent = performance.now() - this.answeredMs < ANSWER_MS_MAX;
    return isAbove && isCurrent && !this.young.has(requestId) && !this.old.has(requestId);
  }
}
