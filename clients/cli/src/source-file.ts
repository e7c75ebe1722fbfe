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

  /** Yields the content. All pieces share one buffer. If the file has changed, throws before the last piece. */
  async *pieces(): AsyncGenerator<Uint8Array> {
    const last = Math.ceil(this.sizeBytes / PIECE_BYTES) - 1;
    const isSecondReading = this.#sums.length > last;
    const handle = await open(onDisk(this.local));
    try {
      const buffer = Buffer.allocUnsafeSlow(PIECE_BYTES);
      for (let index = 0; index < last; index++) yield await this.#read(handle, index, buffer);
      let piece = await this.#read(handle, last, buffer);
      if (!isSecondReading) {
        for (let index = 0; index <= last; index++) {
          if (index % PULSE_PIECES === 0) yield new Uint8Array();
          piece = await this.#read(handle, index, buffer);
        }
      }
      if ((await handle.stat()).size !== this.sizeBytes) throw this.#changed();
      yield piece;
    } finally {
      await handle.close();
    }
  }

  async sha256(signal: AbortSignal): Promise<Buffer> {
    const hash = createHash("sha256");
    const buffer = Buffer.allocUnsafeSlow(PIECE_BYTES);
    const handle = await open(onDisk(this.local));
    try {
      for (let index = 0; index * PIECE_BYTES < this.sizeBytes; index++) {
        signal.throwIfAborted();
        hash.update(await this.#read(handle, index, buffer));
      }
    } finally {
      await handle.close();
    }
    return hash.digest();
  }

  /** Reads one piece, and compares it with its first reading. */
  async #read(handle: FileHandle, index: number, buffer: Buffer): Promise<Buffer> {
    const position = index * PIECE_BYTES;
    const piece = buffer.subarray(0, Math.min(PIECE_BYTES, this.sizeBytes - position));
    for (let done = 0; done < piece.length; ) {
      const { bytesRead } = await handle.read(piece, done, piece.length - done, position + done);
      if (bytesRead === 0) throw this.#changed();
      done += bytesRead;
    }
    const sum = crc32c(piece);
    this.#sums[index] ??= sum;
    if (this.#sums[index] !== sum) throw this.#changed();
    return piece;
  }

  #changed(): CliError {
    return new CliError(
      `${shownName(this.local)} changed while it was sent. Nothing was written; run the command again.`,
    );
  }
}
