import { addRun, type Run } from "../../model/delta.js";
import type { ByteSource } from "../store/layouts.js";

interface BaseExtent {
  readonly key: string;
  readonly offset: number;
  readonly end: number;
  /** Where the run begins in its content. */
  readonly position: number;
  readonly index: number;
}

/**
 * Describes a content as a loan: what lies at the same places as bytes of `baseRuns` is lent, and the other runs stay as
 * they are. It compares places, and reads no byte.
 */
export function deltaByLocation(
  runs: readonly Run<ByteSource>[],
  baseRuns: readonly Run<ByteSource>[],
): Run<ByteSource>[] {
  let position = 0;
  const all = baseRuns.map(({ source, offset, length }, index): BaseExtent => {
    const extent = { key: source!.key, offset, end: offset + length, position, index };
    position += length;
    return extent;
  });
  const byKey = Map.groupBy(all, ({ key }) => key);
  const difference: Run<ByteSource>[] = [];
  let last = -1;
  for (const { source, offset, length } of runs)
    for (let at = offset, end = offset + length; at < end; ) {
      const has = (each: BaseExtent | undefined) => each?.key === source!.key && each.offset <= at && at < each.end;
      // A chunk may lie in a content many times. The one behind the last match keeps the loan in one run.
      const near = [all[last + 1], all[last]].find(has);
      const others = near ? [] : (byKey.get(source!.key) ?? []);
      const found = near ?? others.find(has);
      const to = found
        ? Math.min(end, found.end)
        : others.reduce((least, each) => (each.offset > at ? Math.min(least, each.offset) : least), end);
      if (found) last = found.index;
      const from = found ? found.position + at - found.offset : at;
      addRun(difference, { source: found ? undefined : source, offset: from, length: to - at });
      at = to;
    }
  return difference;
}
