import { sortedInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import { firstIndex } from "../../model/search.js";
import type { BufferPool, Resident } from "./buffer-pool.js";
import { SPILL_LIMITS } from "./limits.js";
import type { SpillPage } from "./page-file.js";
import { weightOf } from "./weight.js";

export type Compare<Item> = (one: Item, other: Item) => number;

/** The number of items after which an iteration may yield to the event loop. */
const SLICE_ITEMS = 16;

/**
 * A list that overflows to disk. It is filled first, and can then be read any number of times. With `compare`, it is
 * read in sorted order, by a stable external merge sort.
 *
 * Invariant: the list consists of `runs` (written pages), followed by `tail` (items in memory). Each run is sorted, and
 * all its items were pushed before those of the next run. Items that are pushed in sorted order extend the last run,
 * and so need no merge.
 */
export class SpillList<Item> implements AsyncIterable<Item>, Disposable {
  length = 0;
  private runs: SpillPage[][] = [];
  private lastOfRuns: Item | undefined;
  private tail: Item[] = [];
  private readonly resident: Resident = { heldBytes: 0, usedAt: 0, evict: () => this.writeTail() };

  constructor(
    private readonly pool: BufferPool,
    private readonly compare?: Compare<Item>,
  ) {}

  /** Appends an item. Do not mutate it afterwards, because it may be serialized at any later time. */
  push(item: Item): Promise<void> | undefined {
    this.length += 1;
    this.tail.push(item);
    this.pool.use(this.resident, weightOf(item));
    // Once an unsorted list has overflowed, write each page as soon as it is full. Its items then die young, which
    // makes garbage collection cheaper. A sorted list keeps its tail as long as possible, to get fewer runs to merge.
    if (this.runs.length > 0 && !this.compare && this.resident.heldBytes >= SPILL_LIMITS.listPageBytes)
      return this.pool.exclusive(() => this.writeTail());
    return this.pool.trim();
  }

  async pushAll(items: Items<Item>): Promise<this> {
    for await (const item of items) await this.push(item);
    return this;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item> {
    let count = 0;
    for await (const items of await this.pool.exclusive(() => this.open()))
      for (const item of items) {
        yield item;
        if (++count % SLICE_ITEMS === 0) await yieldIfDue();
      }
  }

  [Symbol.dispose](): void {
    for (const page of this.runs.splice(0).flat()) this.pool.pages.free(page);
    this.pool.release(this.resident);
    this.tail = [];
  }

  private async open(): Promise<Items<readonly Item[]>> {
    if (this.runs.length === 0) {
      if (this.compare) this.tail = await sortedInSlices(this.tail, this.compare);
      return [this.tail];
    }
    await this.writeTail();
    const { mergedRuns } = SPILL_LIMITS;
    for (let at = 0; this.runs.length > mergedRuns; at = at + 2 < this.runs.length ? at + 1 : 0) {
      const some = this.runs.slice(at, at + mergedRuns);
      this.runs.splice(at, some.length, await this.write(this.merged(some)));
      for (const page of some.flat()) this.pool.pages.free(page);
    }
    this.lastOfRuns = undefined;
    return this.merged(this.runs);
  }

  private async writeTail(): Promise<void> {
    const { compare, tail, lastOfRuns, runs } = this;
    this.tail = [];
    this.pool.release(this.resident);
    if (tail.length === 0) return;
    const items = compare ? await sortedInSlices(tail, compare) : tail;
    const pages = await this.write([items]);
    const isInOrder = !compare || (lastOfRuns !== undefined && compare(lastOfRuns, items[0]!) <= 0);
    if (isInOrder && runs.length > 0) runs.at(-1)!.push(...pages);
    else runs.push(pages);
    this.lastOfRuns = items.at(-1);
  }

  private async write(batches: Items<readonly Item[]>): Promise<SpillPage[]> {
    const pages: SpillPage[] = [];
    const items: Item[] = [];
    let bytes = 0;
    for await (const batch of batches)
      for (const item of batch) {
        items.push(item);
        bytes += weightOf(item);
        if (bytes < SPILL_LIMITS.listPageBytes) continue;
        pages.push(await this.pool.pages.write(items.splice(0)));
        bytes = 0;
        await yieldIfDue();
      }
    if (items.length > 0) pages.push(await this.pool.pages.write(items));
    return pages;
  }

  /** A stable k-way merge of `runs`. Yields a batch whenever an input page is exhausted. */
  private async *merged(runs: readonly SpillPage[][]): AsyncGenerator<Item[]> {
    type Cursor = { readonly run: number; readonly page: number; readonly items: Item[]; at: number };
    /** One cursor per run, in descending order of their current items. So `pop` returns the cursor to read next. */
    const cursors: Cursor[] = [];
    const follows = (one: Cursor, other: Cursor) =>
      (this.compare?.(one.items[one.at]!, other.items[other.at]!) || one.run - other.run) > 0;
    const insert = (cursor: Cursor) => {
      if (cursors.length === 0 || follows(cursors.at(-1)!, cursor)) return void cursors.push(cursor);
      const at = firstIndex(cursors.length, (index) => !follows(cursors[index]!, cursor));
      cursors.splice(at, 0, cursor);
    };
    const load = async (run: number, page: number) => {
      const stored = runs[run]![page];
      if (stored) insert({ run, page, items: await this.pool.pages.read(stored), at: 0 });
    };
    for (const run of runs.keys()) await load(run, 0);
    const batch: Item[] = [];
    for (let next = cursors.pop(); next; next = cursors.pop()) {
      batch.push(next.items[next.at++]!);
      if (next.at < next.items.length) insert(next);
      else {
        yield batch.splice(0);
        await load(next.run, next.page + 1);
      }
    }
  }
}
