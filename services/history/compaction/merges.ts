import type { ListedPack } from "../manifest/manifest.js";

/** The records of a merge are in memory, and its pack needs room beside its sources. */
const ENTRIES_MAX = 50_000;
/** For the merges that nobody asks for. They run beside a large capture, which waits for each. */
const DUE_ENTRIES_MAX = 16_000;
const SIZE_BYTES_MAX = 2 * 1024 ** 3;
/** So many packs of about one size are merged. Each byte is then copied once for each power of this number. */
const FAN_IN = 4;
const SMALL_BYTES = 256 * 1024;

const tierOf = ({ sizeBytes }: ListedPack): number =>
  Math.ceil(Math.log(Math.max(1, sizeBytes / SMALL_BYTES)) / Math.log(FAN_IN));

/** The sets of packs that are due for merging; with `isEager`, all that fit together. */
export function mergesOf(packs: readonly ListedPack[], isEager: boolean, bytesMax = Infinity): ListedPack[][] {
  const sets: ListedPack[][] = [];
  const entriesMax = isEager ? ENTRIES_MAX : DUE_ENTRIES_MAX;
  for (const tier of Map.groupBy(packs, (pack) => (isEager ? 0 : tierOf(pack))).values()) {
    if (!isEager && tier.length < FAN_IN) continue;
    let entries = Number.POSITIVE_INFINITY;
    let sizeBytes = 0;
    for (const pack of tier.toSorted((left, right) => left.sizeBytes - right.sizeBytes)) {
      const own = Math.max(pack.changes, pack.receipts);
      const ownBytes = pack.sizeBytes + (pack.looseBytes ?? 0);
      if (entries + own > entriesMax || sizeBytes + ownBytes > Math.min(SIZE_BYTES_MAX, bytesMax)) {
        sets.push([]);
        entries = 0;
        sizeBytes = 0;
      }
      sets.at(-1)?.push(pack);
      entries += own;
      sizeBytes += ownBytes;
    }
  }
  return sets.filter((set) => set.length > 1);
}
