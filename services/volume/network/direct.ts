import type { FileCalls } from "../calls.js";
import { type OnDurabilityError, PosixHandle } from "../handle.js";
import { unalignedBytes } from "../native.js";

/** The alignment of an O_DIRECT read's offset, length and buffer address. It suits the sector size of any disk. */
const BLOCK_BYTES = 4096;

/**
 * Reads a file with O_DIRECT, bypassing this host's page cache, which does not notice that another host appends to the
 * file (seen on GlusterFS and CephFS).
 */
export class DirectHandle extends PosixHandle {
  constructor(
    private readonly direct: FileCalls,
    private readonly descriptor: number,
    onDurabilityError: OnDurabilityError,
  ) {
    super(direct, descriptor, onDurabilityError, true);
  }

  override async read(into: Uint8Array, position: number): Promise<number> {
    const from = position - (position % BLOCK_BYTES);
    const sizeBytes = Math.ceil((position + into.length - from) / BLOCK_BYTES) * BLOCK_BYTES;
    const memory = Buffer.allocUnsafeSlow(sizeBytes + BLOCK_BYTES);
    const start = unalignedBytes(memory, BLOCK_BYTES);
    const bytes = memory.subarray(start, start + sizeBytes);
    let done = 0;
    while (done < sizeBytes) {
      // After a short read, continue at the start of the partial block, to keep the offset aligned. If that returns no
      // new bytes, the file ends there.
      const at = done - (done % BLOCK_BYTES);
      const end = at + (await this.direct.read(this.descriptor, bytes.subarray(at), from + at).catch(this.onReadError));
      if (end <= done) break;
      done = end;
    }
    const found = bytes.subarray(
      position - from,
      Math.max(position - from, Math.min(done, position - from + into.length)),
    );
    into.set(found);
    return found.length;
  }
}
