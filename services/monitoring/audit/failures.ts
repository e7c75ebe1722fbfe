import type { CallEntry } from "./entry.js";

const WINDOW_MS = 10_000;
/** How many failed calls with the same caller, address and reason get individual audit entries within WINDOW_MS. */
const SINGLES_MAX = 100;
/** Replaces SINGLES_MAX for anonymous callers. It is smaller because anyone can make such calls. */
const UNNAMED_SINGLES_MAX = 10;
/** How many combinations of caller, address and reason are tracked per window. Further ones share a summary entry. */
const CALLERS_MAX = 1_000;

type Kind = Pick<CallEntry, "identity" | "reason">;
const keyOf = ({ identity, reason }: Kind, host: string): string => `${reason} ${host} ${identity}`;
const singlesMaxOf = ({ identity }: Kind): number => (identity ? SINGLES_MAX : UNNAMED_SINGLES_MAX);

/** Counts repeated failures instead of recording each, so that a flood of refused calls does not fill the trail. */
export class Failures {
  private readonly counts = new Map<string, number>();
  private readonly sums = new Map<string, CallEntry>();
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly record: (entry: CallEntry) => void) {}

  /** Records or counts a failed call. `host` is the caller's address without the port, which changes per connection. */
  add(entry: CallEntry, host: string): void {
    this.timer ??= setTimeout(() => this.endWindow(), WINDOW_MS).unref();
    const { identity, method, status, reason, outcome } = entry;
    const key = keyOf(entry, host);
    const count = (this.counts.get(key) ?? 0) + 1;
    const hasSpace = count > 1 || this.counts.size < CALLERS_MAX;
    if (hasSpace) this.counts.set(key, count);
    if (hasSpace && count <= singlesMaxOf(entry)) {
      this.record(entry);
      return;
    }
    const sumKey = `${method} ${hasSpace ? key : reason}`;
    const caller = hasSpace ? { identity, peer: host } : { identity: "", note: "calls of several callers" };
    const sum = (this.sums.get(sumKey)?.count ?? 0) + 1;
    this.sums.set(sumKey, { kind: "call", ...caller, method, paths: [], status, reason, outcome, count: sum });
  }

  /** Whether further failures with this caller, address and reason are only counted in the current window. */
  isSpent(kind: Kind, host: string): boolean {
    return (this.counts.get(keyOf(kind, host)) ?? 0) >= singlesMaxOf(kind);
  }

  /** Writes summary entries for the failures that were only counted, and resets the counts. */
  endWindow(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    for (const sum of this.sums.values()) this.record(sum);
    this.sums.clear();
    this.counts.clear();
  }
}
