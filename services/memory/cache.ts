import { LRUCache } from "lru-cache";
import { type Budget, memory, type Shrinking } from "./budget.js";
import { CACHES, type CacheKind } from "./consumers.js";

interface Entry<Value> {
  readonly value: Value;
  usedMs: number;
}

export interface CacheOptions<Value> {
  /**
   * The capacity, in the unit that the table `CACHES` (consumers.ts) gives for this cache. The default is the limit in
   * that table. If the table only names a setting, pass the setting's value here.
   */
  readonly limit?: number;
  /** The size of a value in those units. The default is 1. */
  readonly unitsOf?: (value: Value) => number;
  /** Called for each value that leaves the cache. */
  readonly onDrop?: (value: Value, key: string) => void;
  readonly budget?: Budget;
}

/** An LRU cache that has its own limit, and also shrinks when the memory budget is short. */
export class Cache<Key extends string, Value extends {}> implements Shrinking {
  private readonly entries: LRUCache<Key, Entry<Value>>;
  // The loads in flight. `LRUCache.fetch` is not used for this, because it fails a load whose key is evicted meanwhile.
  private readonly loading = new Map<Key, Promise<Value>>();
  private readonly kind: CacheKind;
  private readonly budget: Budget;

  constructor(
    name: keyof typeof CACHES,
    { limit, unitsOf = () => 1, onDrop, budget = memory }: CacheOptions<Value> = {},
  ) {
    this.kind = CACHES[name];
    this.budget = budget;
    this.entries = new LRUCache({
      maxSize: Math.max(1, limit ?? Number(this.kind.limit)),
      sizeCalculation: ({ value }) => Math.max(1, unitsOf(value)),
      ...(onDrop && { dispose: ({ value }, key) => onDrop(value, key) }),
    });
  }

  get(key: Key): Value | undefined {
    const entry = this.entries.get(key);
    if (entry) entry.usedMs = this.budget.nowMs;
    return entry?.value;
  }

  /** As `get`, but does not count as a use. */
  peek(key: Key): Value | undefined {
    return this.entries.peek(key)?.value;
  }

  /** Whether the value is kept, or is being loaded. */
  has(key: Key): boolean {
    return this.entries.has(key) || this.loading.has(key);
  }

  set(key: Key, value: Value): void {
    this.entries.set(key, { value, usedMs: this.budget.nowMs });
    this.budget.addCache(this);
  }

  /** Returns the cached value, or loads it with `read`. Concurrent callers share one load. */
  async load(key: Key, read: () => Promise<Value>): Promise<Value> {
    const known = this.get(key) ?? this.loading.get(key);
    if (known) return known;
    const loaded = read();
    this.loading.set(key, loaded);
    try {
      const value = await loaded;
      this.set(key, value);
      return value;
    } finally {
      this.loading.delete(key);
    }
  }

  delete(key: Key): void {
    this.entries.delete(key);
  }

  clear(): void {
    this.entries.clear();
  }

  get sizeBytes(): number {
    return this.entries.calculatedSize * this.kind.unitBytes;
  }

  shrink(part: number): void {
    const { entries } = this;
    const unitsMax = part * entries.calculatedSize;
    const idleSinceMs = this.budget.nowMs - this.kind.idleMs;
    while (entries.size > 0 && entries.rvalues().next().value!.usedMs < idleSinceMs) entries.pop();
    // Keep the newest entry: it is in use, and may be expensive to reload, such as a listing of a million names.
    while (entries.size > 1 && entries.calculatedSize > unitsMax) entries.pop();
  }
}
