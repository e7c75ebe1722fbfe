/**
 * Frees the buffers of transfers early. V8 schedules collections by its heap size, which off-heap buffers hardly
 * change. Left alone, it lets more than 100 MiB of spent buffers pile up, and then collects the whole heap several
 * times a second.
 */

/** A collection of the young generation takes about a millisecond. */
const COLLECT_BYTES = 4 * 1024 * 1024;
/** Smaller buffers may be parts of Node's shared pool. */
const FREED_BYTES_MIN = 128 * 1024;
/** The most bytes that a received buffer holds besides the data: the gRPC prefix and the chunk's other fields. */
const FRAMING_BYTES_MAX = 64;

let spentBytes = 0;

/** Counts bytes that a transfer has passed on. Does nothing without `--expose-gc` (see `NODE_ARGUMENTS`). */
export function spend(sizeBytes: number): void {
  spentBytes += sizeBytes;
  if (spentBytes < COLLECT_BYTES) return;
  spentBytes = 0;
  globalThis.gc?.({ type: "minor" });
}

/**
 * Frees a received chunk by detaching its buffer, so no call may still be reading it. A minor collection would miss a
 * chunk that has waited for the disk, because that has left the young generation.
 */
export function free({ buffer, length }: Uint8Array): void {
  const isAlone = length >= FREED_BYTES_MIN && buffer.byteLength <= length + FRAMING_BYTES_MAX;
  if (isAlone && buffer instanceof ArrayBuffer) buffer.transfer(0);
}

/** Frees the whole buffer of `bytes`. All its views are empty afterwards. Not for a part of Node's shared pool. */
export function freeBuffer({ buffer }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && !buffer.detached) buffer.transfer(0);
}
