import type { ListedPack } from "../manifest/manifest.js";

/** The records of a merge are in memory, and its pack needs room beside its sources. */
const ENTRIES_MAX = 50_000;
/** For the merges that nobody asks for. They run beside a large capture, which waits for each. */
const DUE_ENTRIES_MAX = 16_000;
const SIZE_BYTES_MAX = 2 * 1024 ** 3;
/** So many packs of about one size are merged. Each byte is then copied once for each power of this number. */
const FAN_IN = 4;
const SMALL_BYTES = 256 * 1024;
const GAIN = 16;
/** Beside a mirror, a pack is merged no more once fewer of its kind than this would fit together. */
const LAST_FAN_IN = 8;
const QUICK = { entriesMax: 2_000, bytesMax: 8 * 1024 ** 2 };
const BULK_CHANGES_PER_RECEIPT_MIN = 100;

const tierOf = ({ sizeBytes }: ListedPack): number =>
  Math.ceil(Math.log(Math.max(1, sizeBytes / SMALL_BYTES)) / Math.log(FAN_IN));

const entriesOf = ({ changes, receipts }: ListedPack): number => Math.max(changes, receipts);
const bytesOf = ({ sizeBytes, looseBytes = 0 }: ListedPack): number => sizeBytes + looseBytes;

/** Whether a caller may have to wait for the merge of a pack. Those of large trees would take minutes together. */
export const isQuicklyMerged = (pack: ListedPack): boolean =>
  entriesOf(pack) <= QUICK.entriesMax && bytesOf(pack) <= QUICK.bytesMax;

/** A large pack of a capture or a large transaction. It has one revision of each path, so a merge saves little. */
export const isBulk = (pack: ListedPack): boolean =>
  !isQuicklyMerged(pack) && pack.changes >= BULK_CHANGES_PER_RECEIPT_MIN * pack.receipts;

/** Whether a pack is in hash order, and has more records than a pass over a tree can keep in the cache. */
export const needsPathOrder = ({ isInPathOrder, changes }: ListedPack): boolean =>
  !isInPathOrder && changes > DUE_ENTRIES_MAX;

const bySize = (left: ListedPack, right: ListedPack): number => left.sizeBytes - right.sizeBytes;

/** Bulk packs come last, by time. Merged neighbours have narrow ranges of paths and operations, which lookups skip. */
function inMergeOrder(packs: readonly ListedPack[]): ListedPack[] {
  const { bulk = [], others = [] } = Object.groupBy(packs, (pack) => (isBulk(pack) ? "bulk" : "others"));
  const timeOf = ({ times, writtenMs }: ListedPack): number => times?.earliestMs ?? writtenMs;
  return [...others.sort(bySize), ...bulk.sort((left, right) => timeOf(left) - timeOf(right))];
}

/** The sets of packs that are due for merging; with `isEager`, all that fit together. */
export function mergesOf(packs: readonly ListedPack[], isEager: boolean, bytesMax = Infinity): ListedPack[][] {
  return [...Map.groupBy(packs, (pack) => (isEager ? 0 : tierOf(pack))).values()]
    .filter((tier) => isEager || tier.length >= FAN_IN)
    .flatMap((tier) => setsOf(inMergeOrder(tier), isEager ? ENTRIES_MAX : DUE_ENTRIES_MAX, bytesMax))
    .filter((set) => set.length > 1);
}

/** The merges beside a mirror. Each puts its bytes into a pack that is GAIN times as large, or is their last one. */
export function worthwhileMergesOf(packs: readonly ListedPack[], bytesMax = Infinity): ListedPack[][] {
  const isSmall = (pack: ListedPack): boolean =>
    LAST_FAN_IN * entriesOf(pack) <= DUE_ENTRIES_MAX &&
    LAST_FAN_IN * bytesOf(pack) <= Math.min(SIZE_BYTES_MAX, bytesMax);
  const full = setsOf(packs.filter(isSmall).sort(bySize), DUE_ENTRIES_MAX, bytesMax);
  const rest = full.pop() ?? [];
  let count = 0;
  let sizeBytes = 0;
  for (const [at, pack] of rest.entries()) {
    sizeBytes += pack.sizeBytes;
    if (sizeBytes >= GAIN * pack.sizeBytes) count = at + 1;
  }
  return count > 0 ? [...full, rest.slice(0, count)] : full;
}

/** Fills one set after the other. */
function setsOf(packs: readonly ListedPack[], entriesMax: number, bytesMax: number): ListedPack[][] {
  const sets: ListedPack[][] = [];
  let entries = Number.POSITIVE_INFINITY;
  let sizeBytes = 0;
  for (const pack of packs) {
    if (entries + entriesOf(pack) > entriesMax || sizeBytes + bytesOf(pack) > Math.min(SIZE_BYTES_MAX, bytesMax)) {
      sets.push([]);
      [entries, sizeBytes] = [0, 0];
    }
    sets.at(-1)?.push(pack);
    entries += entriesOf(pack);
    sizeBytes += bytesOf(pack);
  }
  return sets;
}
