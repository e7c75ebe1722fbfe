/** Unsteady and minor revisions displace no others: a policy also keeps what it would keep without them. */
import { expiredOf, type Lifetime, nextExpiryMsOf, type Policy } from "../manifest/policy.js";
import type { ExpiredChange, RevisionRange } from "./retention.js";

type Renumbered = Lifetime & { readonly change: ExpiredChange };

export class MinorChanges {
  /** The other changes as if those had never been, newest first. Empty for a path without light ones. */
  private readonly others: Renumbered[] = [];

  constructor(
    private readonly policy: Policy,
    lifetimes: readonly ExpiredChange[],
    ranges: readonly RevisionRange[],
    private readonly nowMs: number,
  ) {
    const light = new Set(ranges.filter(({ isLight }) => isLight).map(({ last }) => last));
    let last = 0;
    let untilMs = 0;
    for (const change of light.size > 0 ? lifetimes : []) {
      untilMs = Math.max(untilMs, change.untilMs);
      if (light.has(change.last)) continue;
      const first = last - (change.last - change.first);
      this.others.push({ ...change, first, last, untilMs, change });
      [last, untilMs] = [first - 1, 0];
    }
  }

  /** Those of `expired` that the light changes have not merely displaced. */
  among(expired: ExpiredChange[]): ExpiredChange[] {
    if (this.others.length === 0) return expired;
    const kept = new Set(this.others.map(({ change }) => change.last));
    for (const { change } of expiredOf(this.policy, this.others, this.nowMs)) kept.delete(change.last);
    return expired.filter(({ last }) => !kept.has(last));
  }

  get nextExpiryMs(): number {
    return nextExpiryMsOf(this.policy, this.others, this.nowMs);
  }
}
