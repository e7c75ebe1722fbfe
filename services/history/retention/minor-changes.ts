/**
 * A change is "minor" here if it alters only the mtime or the hard links, or is a fuzzy read (the file changed while it
 * was captured). Such changes must not push regular revisions out of a rule such as "keep the last 10". So a policy is
 * evaluated a second time without the minor changes, and whatever either evaluation keeps is retained.
 */
import { expiredOf, type Lifetime, nextExpiryMsOf, type Policy } from "../manifest/policy.js";
import type { ExpiredChange, RevisionRange } from "./retention.js";

type Renumbered = Lifetime & { readonly change: ExpiredChange };

export class MinorChanges {
  /** The regular changes, renumbered without the minor ones, newest first. Empty if the path has no minor changes. */
  private readonly others: Renumbered[] = [];

  constructor(
    private readonly policy: Policy,
    lifetimes: readonly ExpiredChange[],
    ranges: readonly RevisionRange[],
    private readonly nowMs: number,
  ) {
    const minor = new Set(ranges.filter(({ isMinor }) => isMinor).map(({ last }) => last));
    let last = 0;
    let untilMs = 0;
    for (const change of minor.size > 0 ? lifetimes : []) {
      untilMs = Math.max(untilMs, change.untilMs);
      if (minor.has(change.last)) continue;
      const first = last - (change.last - change.first);
      this.others.push({ ...change, first, last, untilMs, change });
      [last, untilMs] = [first - 1, 0];
    }
  }

  /** Filters `expired`, dropping the regular changes that the policy would keep without the minor ones. */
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
