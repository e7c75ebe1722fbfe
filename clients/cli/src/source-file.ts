import { createHash } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { type FileHandle, open, stat, statfs } from "node:fs/promises";
import { crc32c } from "@safefile/client";
import { CliError } from "./failure.js";
import { shownName } from "./names.js";

const PIECE_BYTES = 1024 * 1024;
/** While the file is compared, an empty piece after this many keeps the upload alive. */
const PULSE_PIECES = 16;
/**
 * A program that has mapped a file changes its times only with the first write to a clean page, and Linux cleans
 * pages after 35 s. So the times of a file that changed more recently than this may hide further changes.
 */
const REST_MS = 60_000;
/** The types of ext4, XFS and btrfs (statfs(2)). Others may cache the times, or never set them for a mapped file. */
const EXACT_TIMES: ReadonlySet<number> = new Set([0xef53, 0x58465342, 0x9123683e]);

const stampOf = ({ dev, ino, size, mtimeNs, ctimeNs }: BigIntStats): string =>
  [dev, ino, size, mtimeNs, ctimeNs].join();

/**
 * A large local file as the source of an upload. It gives its last piece only when all pieces are of one state of the
 * file, so no replica ever holds the whole of a mix. The times of a file at rest prove that. Any other file is read a
 * second time and compared by checksums, which costs a fraction of a digest.
 */
export class SourceFile {
  /** The CRC32C of each piece, as it was first read. */
  readonly #sums: number[] = [];

  private constructor(
    private readonly local: string,
    private readonly sizeBytes: number,
    /** Differs after nearly every change of the file. */
    readonly stamp: string,
    private readonly isAtRest: boolean,
  ) {}

  static async of(local: string, sizeBytes: number, now: Date): Promise<SourceFile> {
    const [stats, system] = await Promise.all([stat(local, { bigint: true }), statfs(local).catch(() => undefined)]);
    const isAtRest = EXACT_TIMES.has(system?.type ?? 0) && now.getTime() - Number(stats.ctimeMs) > REST_MS;
    return new SourceFile(local, sizeBytes, stampOf(stats), isAtRest);
  }

  /** The content. All pieces share one buffer. Throws in place of the last one when the file has changed. */
  async *pieces(): AsyncGenerator<Uint8Array> {
    const last = Math.ceil(this.sizeBytes / PIECE_BYTES) - 1;
    const isSecondReading = this.#sums.length > last;
    const handle = await open(this.local);
    try {
      const buffer = Buffer.allocUnsafeSlow(PIECE_BYTES);
      for (let index = 0; index < last; index++) yield await this.#read(handle, index, buffer);
      let piece = await this.#read(handle, last, buffer);
      const stats = await handle.stat({ bigint: true });
      if (Number(stats.size) !== this.sizeBytes) throw this.#changed();
      if (!isSecondReading && !(this.isAtRest && stampOf(stats) === this.stamp)) {
        for (let index = 0; index <= last; index++) {
          if (index % PULSE_PIECES === 0) yield new Uint8Array();
          piece = await this.#read(handle, index, buffer);
        }
      }
      yield piece;
    } finally {
      await handle.close();
    }
  }

  async sha256(signal: AbortSignal): Promise<Buffer> {
    const hash = createHash("sha256");
    const buffer = Buffer.allocUnsafeSlow(PIECE_BYTES);
    const handle = await open(this.local);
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
