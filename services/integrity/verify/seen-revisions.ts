import { randomFillSync } from "node:crypto";
import type { RevisionId } from "../../model/delta.js";

/** The table has at most this many slots, which take 24 MiB. A revision that finds no room is looked up instead. */
const SLOTS_MAX = 2 ** 21;
const FILLED_MAX = 3 / 4;
/** A slot is the two halves of a fingerprint, and then a value. That is 0 in a free slot. */
const SLOT_WORDS = 3;
const SEEN = 1;
const CAPTURED = 2;
/** Above these flags, a value has the number of bytes that are known to read. Larger sizes are cut off. */
const FLAG_BITS = 2;
const SOUND_BYTES_MAX = 2 ** (32 - FLAG_BITS) - 1;

/**
 * The packed revisions whose records one verification has read, so that it need not look them up again, as delta bases
 * and as heads. A revision is known by a fingerprint of 64 bits, with a seed that is new in each run. So among a
 * million, a lost revision passes for a seen one with a chance of about 1 in 10 ** 13, and only in that run.
 */
export class SeenRevisions {
  private readonly seeds = randomFillSync(new Int32Array(2));
  private readonly halves = new Int32Array(2);
  private words = new Int32Array(SLOT_WORDS);
  private roomLeft = 0;

  /** Makes room for about `count` revisions, and forgets all. */
  reset(count: number): void {
    const slots = Math.min(SLOTS_MAX, 2 * count + 16);
    this.words = new Int32Array(SLOT_WORDS * slots);
    this.roomLeft = Math.floor(FILLED_MAX * slots);
  }

  /** `soundBytes` is the size of its content if all of that reads, and otherwise 0. */
  add(id: RevisionId, isCaptured: boolean, soundBytes: number): void {
    if (this.roomLeft === 0) return;
    this.roomLeft -= 1;
    this.words[this.valueAt(id)] =
      SEEN | (isCaptured ? CAPTURED : 0) | (Math.min(soundBytes, SOUND_BYTES_MAX) << FLAG_BITS);
  }

  /** Undefined if the revision was not seen. */
  recordOf(id: RevisionId): { isCaptured: boolean } | undefined {
    const value = this.words[this.valueAt(id)]!;
    return value === 0 ? undefined : { isCaptured: (value & CAPTURED) !== 0 };
  }

  /** How many bytes at the beginning of the revision are known to read. */
  soundBytesOf(id: RevisionId): number {
    return this.words[this.valueAt(id)]! >>> FLAG_BITS;
  }

  /** Finds the slot of `id` by linear probing, or prepares a free one. Returns the index of its value. */
  private valueAt({ operation, path, revision }: RevisionId): number {
    const { words, halves, seeds } = this;
    halves[0] = seeds[0]! ^ revision;
    halves[1] = seeds[1]! + revision / 2 ** 32;
    mixInto(halves, operation);
    mixInto(halves, path);
    const low = halves[0]!;
    const high = halves[1]!;
    let at = ((low >>> 1) % (words.length / SLOT_WORDS)) * SLOT_WORDS;
    while (words[at + 2] !== 0 && (words[at] !== low || words[at + 1] !== high)) at = (at + SLOT_WORDS) % words.length;
    words[at] = low;
    words[at + 1] = high;
    return at + 2;
  }
}

function mixInto(halves: Int32Array, text: string): void {
  let low = halves[0]!;
  let high = halves[1]! ^ text.length;
  for (let at = 0; at < text.length; at++) {
    low = Math.imul(low ^ text.charCodeAt(at), 0x9e3779b1);
    low ^= low >>> 15;
    high = Math.imul(high ^ (high >>> 13) ^ low, 0x85ebca77);
  }
  halves[0] = low ^ high;
  halves[1] = high;
}
