import { LRUCache } from "lru-cache";

/** Keeps the values that were used last, up to `bytesMax`. Callers that ask at once share one load. */
export class Cache<Value extends object> {
  private readonly values: LRUCache<string, Value>;
  // Not LRUCache.fetch: that fails a load whose key is evicted meanwhile.
  private readonly loading = new Map<string, Promise<Value>>();

  constructor(bytesMax: number, bytesOf: (value: Value) => number) {
    this.values = new LRUCache({ maxSize: bytesMax, sizeCalculation: (value) => Math.max(1, bytesOf(value)) });
  }

  clear(): void {
    this.values.clear();
  }

  async get(key: string, load: () => Promise<Value>): Promise<Value> {
    const known = this.values.get(key) ?? this.loading.get(key);
    if (known) return known;
    const loaded = load();
    this.loading.set(key, loaded);
    try {
      const value = await loaded;
      this.values.set(key, value);
      return value;
    } finally {
      this.loading.delete(key);
    }
  }
}
