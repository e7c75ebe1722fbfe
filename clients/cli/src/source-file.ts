import { createHash } from "node:crypto";
import { type FileHandle, open, stat } from "node:fs/promises";
import { crc32c } from "@safefile/client";
import { CliError } from "./failure.js";
import { onDisk, shownName } from "./names.js";

const PIECE_BYTES = 1024 * 1024;
/**
 * The keepalive interval, in pieces. SourceFile reads the file a second time for verification, and sends no data
 * meanwhile. So that the upload does not time out as idle, it yields an empty piece after every PULSE_PIECES pieces.
 */
const PULSE_PIECES = 16;

/**
 * A large local file as the source of an upload.
 *
 * A replica must never receive a complete upload that mixes two states of the file. So the last piece is held back
 * until the whole file has been read a second time, and every piece has had the same CRC32C in both reads. A CRC is far
 * cheaper than a digest. Comparing timestamps would not suffice, because a write through mmap may not update them.
 */
export class SourceFile {
  /** The CRC32C of each piece, as it was first read. */
  readonly #sums: number[] = [];

  private constructor(
    private readonly local: string,
    private readonly sizeBytes: number,
    /**
     * The file's device, inode, size and times, as one string. `put` derives the upload id from it, to resume an upload
     * of the same file. Equal stamps do not prove equal content, because some writes change none of these values.
     */
    readonly stamp: string,
  ) {}

  static async of(local: string, sizeBytes: number): Promise<SourceFile> {
    const { dev, ino, size, mtimeNs, ctimeNs } = await stat(onDisk(local), { bigint: true });
    return new SourceFile(local, sizeBytes, [dev, ino, size, mtimeNs, ctimeNs].join());
  }

  /** Yields the content. The pieces reuse two buffers. If the file has changed, throws before the last piece. */
  async *pieces(): AsyncGenerator<Uint8Array> {
    const last = Math.ceil(this.sizeBytes / PIECE_BYTES) - 1;
    const isSecondReading = this.#sums.length > last;
    const handle = await open(onDisk(this.local));
    try {
      let piece: Uint8Array = new Uint8Array();
      for await (const [index, read] of this.#reading(handle)) {
        if (index < last) yield read;
        piece = read;
      }
      if (!isSecondReading) {
        for await (const [index] of this.#reading(handle)) if (index % PULSE_PIECES === 0) yield new Uint8Array();
      }
      if ((await handle.stat()).size !== this.sizeBytes) throw this.#changed();
      yield piece;
    } finally {
      await handle.close();
    }
  }

  async sha256(signal: AbortSignal): Promise<Buffer> {
    const hash = createHash("sha256");
    const handle = await open(onDisk(this.local));
    try {
      for await (const [, piece] of this.#reading(handle)) {
        signal.throwIfAborted();
        hash.update(piece);
      }
    } finally {
      await handle.close();
    }
    return hash.digest();
  }

  /** Yields each piece after comparing it with its first reading. The next one is read meanwhile. */
  async *#reading(handle: FileHandle): AsyncGenerator<[index: number, piece: Buffer]> {
    const buffers = [Buffer.allocUnsafeSlow(PIECE_BYTES), Buffer.allocUnsafeSlow(PIECE_BYTES)];
    const begin = (index: number): Promise<Buffer> | undefined => {
      const read = index * PIECE_BYTES < this.sizeBytes ? this.#read(handle, index, buffers[index % 2]!) : undefined;
      read?.catch(() => undefined); // the next `await` reports it
      return read;
    };
    for (let [index, ahead] = [0, begin(0)]; ahead; index++) {
      const piece = await ahead;
      ahead = begin(index + 1);
      const sum = crc32c(piece);
      this.#sums[index] ??= sum;
      if (this.#sums[index] !== sum) throw this.#changed();
      yield [index, piece];
    }
  }

  async #read(handle: FileHandle, index: number, buffer: Buffer): Promise<Buffer> {
    const position = index * PIECE_BYTES;
    const piece = buffer.subarray(0, Math.min(PIECE_BYTES, this.sizeBytes - position));
    for (let done = 0; done < piece.length; ) {
      const { bytesRead } = await handle.read(piece, done, piece.length - done, position + done);
      if (bytesRead === 0) throw this.#changed();
      done += bytesRead;
    }
    return piece;
  }

  #changed(): CliError {
    return new CliError(
      `${shownName(this.local)} changed while it was sent. Nothing was written; run the command again.`,
    );
  }
}
