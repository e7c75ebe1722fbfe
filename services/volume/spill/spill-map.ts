import { byText, yieldIfDue } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import { firstIndex } from "../../model/search.js";
import type { BufferPool, Resident } from "./buffer-pool.js";
import { SPILL_LIMITS } from "./limits.js";
import type { SpillPage } from "./page-file.js";
import { SpillList } from "./spill-list.js";
import { weightOf } from "./weight.js";

/** The estimated memory overhead of a `Map` entry, in addition to its key and value. */
const ENTRY_BYTES = 32;

const bytesOf = (key: string, value: unknown): number =>
  value === undefined ? 0 : ENTRY_BYTES + weightOf(key) + weightOf(value);
const byKey = (one: readonly [string, unknown], other: readonly [string, unknown]) => byText(one[0], other[0]);

/**
 * A B+ tree leaf, with the keys from `firstKey` up to the next leaf's `firstKey`. `page` is a compressed copy of the
 * entries, written at eviction. Any change discards that copy.
 */
class Leaf<Key extends string, Value> implements Resident {
  heldBytes = 0;
  usedAt = 0;
  entries: Map<Key, Value> | undefined = new Map();
  private page: SpillPage | undefined;
  private evictedBytes = 0;

  constructor(
    private readonly pool: BufferPool,
    readonly firstKey: string,
  ) {}

  /** Sets the value of `key`, or deletes the entry if `value` is undefined. The leaf must be loaded. */
  put(key: Key, value: Value | undefined): void {
    const entries = this.entries!;
    this.pool.use(this, bytesOf(key, value) - bytesOf(key, entries.get(key)));
    if (value === undefined) entries.delete(key);
    else entries.set(key, value);
    this.dropPage();
  }

  /** Moves the upper half into a new leaf. */
  split(): Leaf<Key, Value> {
    const moved = [...this.entries!].sort(byKey).slice(this.entries!.size >> 1);
    const upper = new Leaf<Key, Value>(this.pool, moved[0]![0]);
    for (const [key, value] of moved) {
      this.put(key, undefined);
      upper.put(key, value);
    }
    return upper;
  }

  async evict(): Promise<void> {
    const { entries } = this;
    this.entries = undefined;
    this.evictedBytes = this.heldBytes;
    this.pool.release(this);
    this.page ??= await this.pool.pages.write(entries);
  }

  async load(): Promise<void> {
    this.entries = await this.pool.pages.read(this.page!);
    this.pool.use(this, this.evictedBytes);
  }

  dropPage(): void {
    if (this.page) this.pool.pages.free(this.page);
    this.page = undefined;
  }
}

/**
 * A map that overflows to disk: a B+ tree of two levels. The root stays in memory, and has one key per leaf of a few
 * hundred entries. Recently used leaves stay in memory too, so nearby keys are cheap, as in a walk of a directory tree.
 * Any other key may cost a page read. Concurrent calls are safe.
 */
export class SpillMap<Key extends string, Value> implements AsyncIterable<[Key, Value]>, Disposable {
  size = 0;
  private readonly leaves: Leaf<Key, Value>[];

  constructor(private readonly pool: BufferPool) {
    this.leaves = [new Leaf(pool, "")];
  }

  get(key: Key): Promise<Value | undefined> {
    return this.withLeaf(key, ({ entries }) => entries!.get(key));
  }

  has(key: Key): Promise<boolean> {
    return this.withLeaf(key, ({ entries }) => entries!.has(key));
  }

  /**
   * Replaces a value atomically, and returns the old one. Undefined stands for no entry. A stored value must not be
   * mutated.
   */
  update(key: Key, change: (old: Value | undefined) => Value | undefined): Promise<Value | undefined> {
    return this.withLeaf(key, (leaf) => {
      const old = leaf.entries!.get(key);
      const value = change(old);
      if (value === old) return old;
      leaf.put(key, value);
      this.size += Number(value !== undefined) - Number(old !== undefined);
      if (leaf.heldBytes > SPILL_LIMITS.leafBytes && leaf.entries!.size > 1)
        this.leaves.splice(this.indexOf(key) + 1, 0, leaf.split());
      return old;
    });
  }

  set(key: Key, value: Value): Promise<Value | undefined> {
    return this.update(key, () => value);
  }

  delete(key: Key): Promise<Value | undefined> {
    return this.update(key, () => undefined);
  }

  /** Inserts unordered entries. It sorts them first, to avoid a page read per entry. */
  async setAll(entries: Items<readonly [Key, Value]>): Promise<this> {
    using sorted = await new SpillList<readonly [Key, Value]>(this.pool, byKey).pushAll(entries);
    for await (const [key, value] of sorted) await this.set(key, value);
    return this;
  }

  /** Yields the entries in key order. Changes made during the iteration may be missed. */
  async *[Symbol.asyncIterator](): AsyncGenerator<[Key, Value]> {
    for (let from: string | undefined = ""; from !== undefined; await yieldIfDue())
      yield* await this.withLeaf(from, ({ entries, firstKey }) => {
        from = this.leaves[this.indexOf(firstKey) + 1]?.firstKey;
        return [...entries!].sort(byKey);
      });
  }

  async *keys(): AsyncGenerator<Key> {
    for await (const [key] of this) yield key;
  }

  [Symbol.dispose](): void {
    for (const leaf of this.leaves.splice(0)) {
      leaf.dropPage();
      this.pool.release(leaf);
    }
  }

  private indexOf(key: string): number {
    return firstIndex(this.leaves.length, (at) => this.leaves[at]!.firstKey > key) - 1;
  }

  private async withLeaf<Result>(key: string, act: (leaf: Leaf<Key, Value>) => Result): Promise<Result> {
    const leaf = this.leaves[this.indexOf(key)]!;
    if (leaf.entries) this.pool.use(leaf);
    const result = leaf.entries ? act(leaf) : await this.pool.exclusive(() => this.withLoaded(key, act));
    const trimming = this.pool.trim();
    if (trimming) await trimming;
    return result;
  }

  /**
   * Loads the leaf of `key`, and runs `act` on it. Another call may split the leaf before this one resumes, so the key
   * is looked up again. No second load is needed, because a split leaves both halves in memory.
   */
  private async withLoaded<Result>(key: string, act: (leaf: Leaf<Key, Value>) => Result): Promise<Result> {
    const leaf = this.leaves[this.indexOf(key)]!;
    if (!leaf.entries) await leaf.load();
    return act(this.leaves[this.indexOf(key)]!);
  }
}

export class SpillSet<Key extends string> extends SpillMap<Key, true> {
  /** False if the key was there already. */
  async add(key: Key): Promise<boolean> {
    return !(await this.set(key, true));
  }
}
