import { createHash } from "node:crypto";
import { type FileHandle, open, stat } from "node:fs/promises";
import { crc32c } from "@safefile/client";
import { CliError } from "./failure.js";
import { onDisk, shownName } from "./names.js";

const PIECE_BYTES = 1024 * 1024;
/** During the second read, an empty piece is yielded at this interval to keep the upload alive. */
const PULSE_PIECES = 16;

/**
 * A large local file as the source of an upload.
 *
 * The last piece is yielded only once all pieces are known to come from one state of the file, so no replica ever holds
 * a complete upload that mixes states. To verify that, the file is read twice and the CRC32C of each piece is compared,
 * which is far cheaper than a digest. Timestamps would not suffice: a write through mmap may not update them.
 */
export class SourceFile {
  /** The CRC32C of each piece, as it was first read. */
  readonly #sums: number[] = [];

  private constructor(
    private readonly local: string,
    private readonly sizeBytes: number,
    /** Device, inode, size and times. Nearly every change alters it, but not all, so it is only a hint. */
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
