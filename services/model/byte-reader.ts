/** Reads a stream of chunks by counts of bytes. */
export class ByteReader {
  /** How many bytes were read. */
  position = 0;
  private rest: Uint8Array = new Uint8Array();

  constructor(private readonly chunks: AsyncIterator<Uint8Array>) {}

  /** Yields the next `sizeBytes` bytes, or fewer at the end of the stream. */
  async *pieces(sizeBytes = Number.POSITIVE_INFINITY): AsyncGenerator<Uint8Array> {
    for (const end = this.position + sizeBytes; this.position < end; ) {
      if (this.rest.length === 0) {
        const next = await this.chunks.next();
        if (next.done) return;
        this.rest = next.value;
        continue;
      }
      yield this.take(end - this.position);
    }
  }

  /** Skips `sizeBytes` bytes, or fewer at the end of the stream. */
  async skip(sizeBytes: number): Promise<void> {
    if (sizeBytes <= this.rest.length) this.take(sizeBytes);
    else for await (const _ of this.pieces(sizeBytes));
  }

  /** Takes up to `sizeBytes` of the bytes that have arrived. */
  private take(sizeBytes: number): Uint8Array {
    const piece = this.rest.subarray(0, sizeBytes);
    this.rest = this.rest.subarray(piece.length);
    this.position += piece.length;
    return piece;
  }

  /** Pushes bytes back, so that the next read returns them again. */
  unread(bytes: Uint8Array): void {
    this.rest = this.rest.length === 0 ? bytes : Buffer.concat([bytes, this.rest]);
    this.position -= bytes.length;
  }

  /** Like `pieces`, in one buffer. */
  async read(sizeBytes: number): Promise<Buffer> {
    if (sizeBytes <= this.rest.length) return Buffer.from(this.take(sizeBytes));
    const pieces: Uint8Array[] = [];
    for await (const piece of this.pieces(sizeBytes)) pieces.push(piece);
    return Buffer.concat(pieces);
  }
}
