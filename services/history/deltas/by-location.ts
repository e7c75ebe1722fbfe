import { addRun, type Run } from "../../model/delta.js";
import type { ByteSource } from "../store/layouts.js";

interface BaseExtent {
  readonly key: string;
  readonly offset: number;
  readonly end: number;
  /** The offset of this extent within the content of the base revision. */
  readonly position: number;
  readonly index: number;
}

/**
 * Expresses `runs` as a delta against `baseRuns`: ranges stored at the same pack locations become references to the
 * base, and the others stay as they are. Compares only locations, and reads no data.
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
      // A deduplicated chunk may occur many times in the base. Prefer the occurrence right after the last match, so
      // that both matches join into one reference.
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
