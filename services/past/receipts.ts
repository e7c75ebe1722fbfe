import { type ListedPack, type Times, widened } from "../history/manifest/manifest.js";
import { BlockKind } from "../history/packs/block.js";
import { isPackDamage } from "../history/packs/failures.js";
import { entriesInBlock } from "../history/packs/table.js";
import type { Archive } from "../history/store/archive.js";
import { fromReceipt } from "../history/store/receipt.js";
import { Cache } from "../memory/cache.js";
import { byText, yieldIfDue } from "../model/async/event-loop.js";
import { type OperationId, partsOf } from "../model/operation.js";
import type { OperationRecord } from "../model/record.js";
import { decodeOperation } from "../storage/journal/record-decoder.js";

/**
 * When a search of the operation log runs out of time, it returns a time as the cursor, rounded up to this unit. The
 * exact value is the time of an operation that the caller may have no permission to see.
 */
const MINUTE_MS = 60_000;

/**
 * A position in the log of operations, which is sorted newest first. Without `operation`, the position comes after all
 * operations at `timeMs`.
 */
export interface LogPosition {
  readonly timeMs: number;
  readonly operation?: OperationId | undefined;
}

/** The order of the log. Within a millisecond, the operations of one replica keep their order. */
export function newestFirst(left: LogPosition, right: LogPosition): number {
  if (left.timeMs !== right.timeMs) return right.timeMs - left.timeMs;
  if (!left.operation || !right.operation) return Number(!left.operation) - Number(!right.operation);
  const one = partsOf(left.operation);
  const other = partsOf(right.operation);
  return byText(other.incarnation, one.incarnation) || other.sequence - one.sequence;
}

/** A top-k selection: keeps the newest `count` operations after the cursor `after`, from items added in any order. */
export class NewestOperations<Item extends LogPosition> {
  private items: Item[] = [];
  /** The cutoff: the oldest of the `count` items that the last sort kept. */
  private bar: Item | undefined;

  constructor(
    private readonly count: number,
    readonly after: LogPosition | undefined,
    /** Merges two items of the same operation. */
    private readonly join: (one: Item, other: Item) => Item,
  ) {}

  wants(dated: LogPosition): boolean {
    return (!this.after || newestFirst(this.after, dated) < 0) && (!this.bar || newestFirst(dated, this.bar) <= 0);
  }

  /** Whether an operation in this time range could enter the selection. */
  wantsAny({ earliestMs, latestMs }: Times): boolean {
    if (this.items.length >= this.count) this.sorted();
    return earliestMs <= (this.after?.timeMs ?? earliestMs) && latestMs >= (this.bar?.timeMs ?? latestMs);
  }

  add(item: Item): void {
    if (this.items.push(item) >= 2 * this.count) this.sorted();
  }

  sorted(): readonly Item[] {
    const items: Item[] = [];
    for (const item of this.items.sort(newestFirst))
      items.push(item.operation === items.at(-1)?.operation ? this.join(items.pop() as Item, item) : item);
    this.items = items.slice(0, this.count);
    this.bar = this.items[this.count - 1];
    return this.items;
  }
}

export interface Search<Item extends LogPosition> {
  readonly tree: string;
  readonly newest: NewestOperations<Item>;
  /** Undefined for an operation that the search should skip. */
  itemOf(receipt: OperationRecord): Item | undefined;
  /** The deadline, on the clock of `performance.now()`. */
  readonly untilMs: number;
  readonly signal: AbortSignal;
  onDamage(): void;
}

/**
 * Searches by time through receipts, the summaries of committed operations that packs store. The manifest has the time
 * range of each pack, and this class caches the time range of each block that it has read. So a page of the log reads
 * only the packs and blocks that overlap it in time.
 */
export class Receipts {
  private readonly times = new Cache<string, Times>("receiptTimes");

  constructor(private readonly archive: Archive) {}

  /**
   * Adds the packed operations to `search.newest`, and returns undefined when done. If the deadline passes first, it
   * returns the position up to which no operation is missing.
   */
  async search<Item extends LogPosition>(search: Search<Item>): Promise<LogPosition | undefined> {
    const { archive } = this;
    await archive.refresh();
    return await archive.withManifestRetry(async ({ packs, generation }) => {
      const timesOf = (pack: ListedPack) => pack.times ?? this.times.get(pack.name);
      const latestOf = (pack: ListedPack) => timesOf(pack)?.latestMs ?? Number.MAX_SAFE_INTEGER;
      const sorted = packs
        .filter(({ receipts }) => receipts > 0)
        .sort((left, right) => latestOf(right) - latestOf(left));
      const onDamage = async (error: unknown): Promise<undefined> => {
        if (!isPackDamage(error) || (await archive.refresh()) !== generation) throw error;
        search.onDamage();
      };
      for (const pack of sorted) {
        const times = timesOf(pack);
        if (times && !search.newest.wantsAny(times)) continue;
        const timeMs = (Math.floor(latestOf(pack) / MINUTE_MS) + 1) * MINUTE_MS;
        const getsOn = times && timeMs < (search.newest.after?.timeMs ?? Date.now());
        if (getsOn && performance.now() > search.untilMs) return { timeMs };
        await this.read(pack, times !== undefined, search, onDamage).catch(onDamage);
      }
      return undefined;
    });
  }

  private async read<Item extends LogPosition>(
    pack: ListedPack,
    isDated: boolean,
    { tree, newest, itemOf, signal }: Search<Item>,
    onDamage: (error: unknown) => Promise<undefined>,
  ): Promise<void> {
    const file = await this.archive.packs.file(pack);
    let [all, isWhole]: [Times | undefined, boolean] = [undefined, !isDated];
    // Read the blocks in reverse, to see new operations first: receipts are sorted by id, which roughly follows time.
    for (const block of file.blocksOf(BlockKind.receipts).toReversed()) {
      const key = `${pack.name}/${block.offset}`;
      let times = isDated ? this.times.get(key) : undefined;
      if (times && !newest.wantsAny(times)) continue;
      signal.throwIfAborted();
      const raw = await file.read(block).catch(onDamage);
      isWhole &&= raw !== undefined;
      // Receipts store paths verbatim, so a byte search skips the blocks of other trees without decoding them.
      if (!raw || (isDated && !raw.includes(tree))) continue;
      for (const { value } of entriesInBlock(raw)) {
        const { record } = fromReceipt(decodeOperation(Buffer.from(value)));
        [times, all] = [widened(times, record.timeMs), widened(all, record.timeMs)];
        const item = newest.wants(record) ? itemOf(record) : undefined;
        if (item) newest.add(item);
      }
      if (times) this.times.set(key, times);
      await yieldIfDue();
    }
    if (isWhole && all) this.times.set(pack.name, all);
  }
}
