/** The size of one shared buffer (a slot): the largest file content that a job for the worker thread carries. */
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

  /**
   * Copies `bytes` into a slot, and returns the slot's offset. If no slot is free or large enough, it returns a copy of
   * the bytes, to be sent in the message instead.
   */
  put(bytes: Uint8Array): number | Uint8Array {
    const offset = bytes.length <= SLOT_BYTES ? this.free.pop() : undefined;
    if (offset === undefined) return new Uint8Array(bytes);
    // Copy with `fill`. `set` and `copy` are ten times slower, because they write unaligned data to shared memory byte
    // by byte.
    this.bytes.fill(bytes, offset, offset + bytes.length);
    return offset;
  }

  release(slot: number | Uint8Array): void {
    if (typeof slot === "number") this.free.push(slot);
  }
}
