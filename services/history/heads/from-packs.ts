/** Derives heads (each path's newest change) from packs: when head tables are absent, damaged or being built. */
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { PackRef } from "../packs/pack.js";
import type { Packs, ScanOptions } from "../packs/packs.js";
import { byKey, entryOf, fromRow, type HeadRow, headKeyOf, laterOf, toRow } from "./entry.js";

/** The batch size of `rowsInPacks`: about how many heads it collects in one pass over all packs. */
const ROWS_MAX = 100_000;

/** Finds the head of `path` by searching every pack. Throws if any block that could hold the path is damaged. */
export async function headInPacks(packs: Packs, refs: readonly PackRef[], path: FilePath) {
  let newest: { ref: PackRef; revision: number } | undefined;
  for (const ref of refs)
    for (const { last, isRemoved } of await packs.ranges(ref, path))
      if (!isRemoved && last > (newest?.revision ?? 0)) newest = { ref, revision: last };
  const found = newest && (await packs.find(newest.ref, path, newest));
  return found && entryOf(found.record);
}

/** The newest change of each path of one pack, in no order. */
export async function* headsOfPack(packs: Packs, ref: PackRef, scan: ScanOptions): AsyncGenerator<HeadEntry> {
  for await (const { changes } of packs.paths(ref, scan)) if (changes[0]) yield entryOf(changes[0].record);
}

export const laterRow = (kept: HeadRow, other: HeadRow): HeadRow => {
  const entry = fromRow(kept);
  return laterOf(entry, fromRow(other)) === entry ? kept : other;
};

/**
 * The heads of a tree from `fromKey` on, in path order. Packs may be sorted by path hash instead, so all packs are read
 * again for each batch.
 */
export async function* rowsInPacks(packs: Packs, refs: readonly PackRef[], tree: string, fromKey: string) {
  for (let from: string | undefined = fromKey; from !== undefined; ) {
    let found = new Map<string, HeadRow>();
    let toKey: string | undefined;
    for (const ref of refs)
      for await (const entry of headsOfPack(packs, ref, {})) {
        const key = headKeyOf(entry.path);
        if (key < from || (toKey !== undefined && key >= toKey) || !isWithin(entry.path, tree)) continue;
        const kept = found.get(key);
        found.set(key, kept ? laterRow(kept, toRow(entry)) : toRow(entry));
        if (found.size < 2 * ROWS_MAX) continue;
        const sorted = [...found.values()].sort(byKey);
        toKey = sorted[ROWS_MAX]!.key;
        found = new Map(sorted.slice(0, ROWS_MAX).map((row) => [row.key, row]));
      }
    yield [...found.values()].sort(byKey);
    from = toKey;
  }
}
