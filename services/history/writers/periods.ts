import { entriesOf } from "../../index/redis/entries.js";
import type { OperationRecord } from "../../model/record.js";
import type { RevisionPeriod } from "../../storage/journal/packed.js";

/** The fewest changes of a path for which a pack stores a time index. With fewer, an index would save no time. */
const CHANGES_MIN = 16;
/** The most revisions in one "period", an entry of that index. A search by time reads the revisions of one period. */
const REVISIONS_MAX = 128;

/** A sparse time index for one path in a pack: revision ranges with their time bounds. `changes` are oldest first. */
export function periodsOf(changes: readonly { readonly record: OperationRecord }[]): RevisionPeriod[] {
  const periods: RevisionPeriod[] = [];
  if (changes.length < CHANGES_MIN) return periods;
  for (const { record } of changes)
    for (const { revision, timeMs } of record.changes.flatMap((change) => entriesOf(record, change))) {
      const open = periods.at(-1);
      if (open?.last === revision - 1 && revision - open.first < REVISIONS_MAX) {
        const earliestMs = Math.min(open.earliestMs, timeMs);
        const latestMs = Math.max(open.latestMs, timeMs);
        periods[periods.length - 1] = { first: open.first, last: revision, earliestMs, latestMs };
      } else periods.push({ first: revision, last: revision, earliestMs: timeMs, latestMs: timeMs });
    }
  return periods;
}
