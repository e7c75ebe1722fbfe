/** The size of a slot: the largest content that a job for the worker thread carries. */
export const SLOT_BYTES = 64 * 1024;
const SLOTS = 128;

/**
 * A pool of buffers in memory shared with the volume's worker thread. It saves both threads an allocation per job.
 * Slots are reused in LIFO order, so most are never touched and take no physical memory.
 */
export class Slots {
  readonly memory = new SharedArrayBuffer(SLOTS * SLOT_BYTES);
  private readonly bytes = Buffer.from(this.memory);
  private readonly free = Array.from({ length: SLOTS }, (_, slot) => slot * SLOT_BYTES);

  /** Copies `bytes` into a slot and returns its offset; or, if all are in use, a copy to be sent along. */
  put(bytes: Uint8Array): number | Uint8Array {
    const offset = bytes.length <= SLOT_BYTES ? this.free.pop() : undefined;
    if (offset === undefined) return new Uint8Array(bytes);
    // `set` and `copy` take ten times as long: into shared memory they copy unaligned bytes one by one.
    this.bytes.fill(bytes, offset, offset + bytes.length);
    return offset;
  }

  release(slot: number | Uint8Array): void {
    if (typeof slot === "number") this.free.push(slot);
  }
}
