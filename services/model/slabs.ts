const SLAB_BYTES = 64 * 1024;

/**
 * Hands out small buffers that live equally long. A buffer from Node's shared pool would keep its neighbours in memory,
 * which may be the contents of files.
 */
export class Slabs {
  private slab = Buffer.alloc(0);
  private usedBytes = 0;

  take(sizeBytes: number): Buffer {
    if (this.usedBytes + sizeBytes > this.slab.length) {
      this.slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, sizeBytes));
      this.usedBytes = 0;
    }
    this.usedBytes += sizeBytes;
    return this.slab.subarray(this.usedBytes - sizeBytes, this.usedBytes);
  }
}
