/** A compact hash table for large sets of strings. It stores only a *fingerprint* of each string: a 52-bit hash. */
import { hash } from "node:crypto";

/** The most keys in a table. They fit in 2^21 slots of 16 bytes each. */
export const FINGERPRINTS_MAX = 1_500_000;
/** A table is split into this many shards, because rehashing one large array would block the event loop. */
const SHARDS = 16;
const LOAD_MAX = 0.75;

/**
 * The first 52 bits of a SHA-256, which a double holds exactly. It is never 0, which marks an empty slot. Fingerprints
 * are stored on disk, so this function must not change.
 */
export const fingerprintOf = (text: string): number => Number.parseInt(hash("sha256", text).slice(0, 13), 16) || 1;

/** Maps fingerprints to numbers by open addressing, outside of the heap. A full table ignores new keys. */
export class Fingerprints {
  size = 0;
  private readonly shards = Array.from({ length: SHARDS }, () => ({ size: 0, pairs: new Float64Array(8) }));

  get isFull(): boolean {
    return this.size >= FINGERPRINTS_MAX;
  }

  get(key: number): number | undefined {
    const { pairs } = this.shards[key & (SHARDS - 1)]!;
    const at = slotOf(pairs, key);
    return pairs[at] === key ? pairs[at + 1] : undefined;
  }

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  set(key: number, value = 0): void {
    const shard = this.shards[key & (SHARDS - 1)]!;
    const old = shard.pairs;
    if (old[slotOf(old, key)] !== key) {
      if (this.isFull) return;
      this.size += 1;
      shard.size += 1;
    }
    put(old, key, value);
    if (shard.size <= (LOAD_MAX * old.length) / 2) return;
    shard.pairs = new Float64Array(2 * old.length);
    for (let at = 0; at < old.length; at += 2) if (old[at]) put(shard.pairs, old[at]!, old[at + 1]!);
  }

  *[Symbol.iterator](): Generator<[key: number, value: number]> {
    for (const { pairs } of this.shards)
      for (let at = 0; at < pairs.length; at += 2) if (pairs[at]) yield [pairs[at]!, pairs[at + 1]!];
  }
}

/** The index of `key`, or of the empty slot where it belongs. */
function slotOf(pairs: Float64Array, key: number): number {
  const slots = pairs.length / 2;
  // The multiplier depends on the table's size, so that tables of different sizes order their keys differently.
  // Otherwise, when one table is copied into another, the keys would arrive sorted by slot and form long probe chains.
  let at = 2 * (Math.imul(key >>> 4, Math.imul(slots + 1, 2654435761)) >>> (Math.clz32(slots) + 1));
  while (pairs[at] !== 0 && pairs[at] !== key) at = (at + 2) & (pairs.length - 1);
  return at;
}

function put(pairs: Float64Array, key: number, value: number): void {
  const at = slotOf(pairs, key);
  pairs[at] = key;
  pairs[at + 1] = value;
}
