import type { Rng } from "../locks/leases/rng.js";
import type { Cleanup } from "../support/cleanup.js";

/** Tries one input, drawn from `rng`. Returns how the parser took it, and throws for anything that it must not do. */
export type Trial = (rng: Rng) => Promise<string>;

/** Prepares the sound inputs of one parser. */
export type FuzzTarget = (cleanup: Cleanup) => Promise<Trial>;

const EDGES = [0, 1, 0x20, 0x2f, 0x30, 0x37, 0x39, 0x7f, 0x80, 0xff];

/** A copy of `sound` with a few changes. `words` are pieces that mean something to the parser. */
export function mutated(rng: Rng, sound: Uint8Array, words: readonly string[] = []): Buffer {
  let bytes = Buffer.from(sound);
  for (let left = 1 + rng.below(rng.of([1, 3, 12])); left > 0; left--) {
    const at = rng.below(bytes.length + 1);
    const end = Math.min(bytes.length, at + 1 + rng.below(rng.of([2, 16, 600])));
    const word = Buffer.from(words.length > 0 ? rng.of(words) : [rng.below(256)]);
    const before = bytes.subarray(0, at);
    const run = bytes.subarray(at, end);
    const after = bytes.subarray(end);
    const change = rng.below(16);
    if (change < 4) run[0] = (run[0] ?? 0) ^ (1 << rng.below(8));
    else if (change < 7) run.fill(rng.of(EDGES));
    else if (change < 11) word.copy(bytes, at);
    else if (change < 13) bytes = Buffer.concat([before, word, run, after]);
    else if (change < 14) bytes = Buffer.concat([before, run, run, after]);
    else bytes = change < 15 ? Buffer.concat([before, after]) : before;
  }
  return bytes;
}
