/**
 * Frees the buffers of transfers early. V8 schedules collections by its heap size, which off-heap buffers hardly
 * change. Left alone, it lets more than 100 MiB of spent buffers pile up, and then collects the whole heap several
 * times a second.
 */

/** A minor garbage collection is forced after this many transferred bytes. It takes about a millisecond. */
const COLLECT_BYTES = 4 * 1024 * 1024;
/** The smallest buffer that `free` detaches. Smaller buffers may be parts of Node's shared pool. */
const FREED_BYTES_MIN = 128 * 1024;
/** The most bytes that a received buffer holds besides the data: the gRPC prefix and the chunk's other fields. */
const FRAMING_BYTES_MAX = 64;

let spentBytes = 0;

/**
 * Counts the bytes of a new chunk, and forces a minor collection every COLLECT_BYTES, which frees the earlier ones. That
 * requires Node's option `--expose-gc` (see `NODE_ARGUMENTS`).
 *
 * Call it where chunks are made: from a file, a pack, a call or the mirror. Their consumers count nothing.
 */
export function spend(sizeBytes: number): void {
  spentBytes += sizeBytes;
  if (spentBytes < COLLECT_BYTES) return;
  spentBytes = 0;
  globalThis.gc?.({ type: "minor" });
}

/**
 * Frees a received chunk by detaching its buffer. No other code may still be reading the chunk. `spend` is not enough
 * here: a chunk that has waited for the disk is in the old generation, which minor collections skip.
 */
export function free({ buffer, length }: Uint8Array): void {
  const isAlone = length >= FREED_BYTES_MIN && buffer.byteLength <= length + FRAMING_BYTES_MAX;
  if (isAlone && buffer instanceof ArrayBuffer) buffer.transfer(0);
}

const singleUse = new WeakSet<Uint8Array>();

/** Marks a chunk that no code reads again once it has been copied into an answer. */
export function markSingleUse(chunk: Uint8Array): Uint8Array {
  if (chunk.length >= FREED_BYTES_MIN) singleUse.add(chunk);
  return chunk;
}

/** Frees a marked chunk. While downloads take turns, their chunks wait long enough to reach the old generation. */
export function freeIfSingleUse(chunk: Uint8Array): void {
  if (chunk.length >= FREED_BYTES_MIN && singleUse.delete(chunk)) free(chunk);
}

/** Frees the whole buffer of `bytes`. All its views are empty afterwards. Not for a part of Node's shared pool. */
export function freeBuffer({ buffer }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && !buffer.detached) buffer.transfer(0);
}
