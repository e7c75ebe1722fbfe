import type { Items } from "../../model/async/sequences.js";
import type { Volume } from "../volume.js";
import { BufferPool } from "./buffer-pool.js";
import { PageFile } from "./page-file.js";
import { type Compare, SpillList } from "./spill-list.js";
import { SpillMap, SpillSet } from "./spill-map.js";

export type { SpillList, SpillMap, SpillSet };

/**
 * Creates lists, maps and sets that overflow to disk, for a job whose data grows with a directory tree. These
 * collections share a fixed amount of memory (limits.ts), and what exceeds it goes into compressed pages. Small work
 * never encodes or writes anything.
 *
 * Values are plain data, as `v8.serialize` takes it. Disposing of the spill invalidates all its collections. Disposing
 * of a collection earlier frees its pages for reuse.
 */
export class Spill implements AsyncDisposable {
  private readonly pool: BufferPool;

  /** `onHeld` receives the number of bytes in memory, and may throw to enforce a limit. */
  constructor(volume: Volume, onHeld: (bytes: number) => void = () => undefined) {
    this.pool = new BufferPool(new PageFile(volume), onHeld);
  }

  /** The size of the temporary file, which is on the history's file system. */
  get fileBytes(): number {
    return this.pool.pages.fileBytes;
  }

  /** Whether it keeps pages in memory because the volume has no space for them. */
  get isVolumeFull(): boolean {
    return this.pool.pages.isVolumeFull;
  }

  list<Item>(compare?: Compare<Item>): SpillList<Item> {
    return new SpillList(this.pool, compare);
  }

  listOf<Item>(items: Items<Item>, compare?: Compare<Item>): Promise<SpillList<Item>> {
    return this.list(compare).pushAll(items);
  }

  map<Key extends string, Value>(): SpillMap<Key, Value> {
    return new SpillMap(this.pool);
  }

  set<Key extends string>(): SpillSet<Key> {
    return new SpillSet(this.pool);
  }

  /** Calls `pick` for each item, and collects all returned values in one set. */
  async setOf<Item, Key extends string>(items: Items<Item>, pick: (item: Item) => readonly Key[]) {
    const set = this.set<Key>();
    for await (const item of items) for (const key of pick(item)) await set.add(key);
    return set;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pool.idle;
    await this.pool.pages[Symbol.asyncDispose]();
  }
}
