/**
 * A spool is the file that holds a received archive until its import job has run. Its layout is:
 *
 * 1. For each entry: its content, then a frame that describes the entry.
 * 2. An index frame with the positions of the entry frames.
 * 3. The position of the index frame, as a double.
 *
 * A frame is a length and a CRC-32C, both u32, followed by that many bytes of JSON. Numbers are little endian.
 */
import { createHash, hash } from "node:crypto";
import { crc32c } from "@node-rs/crc32";
import type { FilePath } from "../../model/paths/path.js";
import { readHandle } from "../../storage/objects/store.js";
import { appendWithHoles } from "../../volume/holes.js";
import type { Handle } from "../../volume/volume.js";
import type { TarEntry } from "./entry.js";
import { SpoolDamagedError } from "./errors.js";

const HEAD_BYTES = 8;
/** The size of the first read of a frame. Most frames are smaller, and so need no second read. */
const FIRST_READ_BYTES = 1024;
/** The largest valid frame. It is enough for the index frame of a million entries. */
const FRAME_BYTES_MAX = 32 * 1024 * 1024;
const WRITE_BYTES = 1024 * 1024;

export interface SpooledContent {
  readonly contentAt: number;
  readonly sizeBytes: number;
  /** In hex. */
  readonly sha256: string;
}

export interface SpooledEntry extends SpooledContent, Pick<TarEntry, "type" | "mode" | "owner"> {
  readonly target: FilePath;
  readonly mtimeNs: string;
  /** Values in base64. */
  readonly xattrs: readonly (readonly [name: string, value: string])[];
  readonly sticky?: boolean;
  /** The archive has further attributes, which are left out. */
  readonly isStripped?: true | undefined;
}

export class ImportSpool implements AsyncDisposable {
  /** The bytes from `writtenBytes` on. */
  private held: Buffer | undefined;
  private writtenBytes = 0;
  private sizeBytes = 0;

  constructor(private readonly handle: Handle) {}

  async addContent(chunks: AsyncIterable<Uint8Array> | Uint8Array[], signal: AbortSignal): Promise<SpooledContent> {
    const contentAt = this.sizeBytes;
    const digest = createHash("sha256");
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      digest.update(chunk);
      await this.append(chunk);
    }
    return { contentAt, sizeBytes: this.sizeBytes - contentAt, sha256: digest.digest("hex") };
  }

  /** Returns the position of the frame. */
  async addFrame(value: SpooledEntry | readonly number[]): Promise<number> {
    const at = this.sizeBytes;
    const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES), Buffer.from(JSON.stringify(value))]);
    frame.writeUInt32LE(frame.length - HEAD_BYTES, 0);
    frame.writeUInt32LE(crc32c(frame.subarray(HEAD_BYTES)), 4);
    await this.append(frame);
    return at;
  }

  /** Appends the positions of the entries to import, and fsyncs the file. */
  async finish(positions: readonly number[]): Promise<void> {
    const end = Buffer.alloc(HEAD_BYTES);
    end.writeDoubleLE(await this.addFrame(positions));
    await this.append(end);
    await this.write();
    await this.handle.sync();
  }

  async positions(): Promise<number[]> {
    const end = await this.read((await this.handle.stat()).sizeBytes - HEAD_BYTES, HEAD_BYTES);
    return (await this.frameAt(end.readDoubleLE())) as number[];
  }

  async entryAt(at: number): Promise<SpooledEntry> {
    if (this.sizeBytes > this.writtenBytes) await this.write();
    return (await this.frameAt(at)) as SpooledEntry;
  }

  /** As `contentOf`, in one piece. */
  async bytesOf({ contentAt, sizeBytes, sha256 }: SpooledContent): Promise<Buffer> {
    const bytes = await this.read(contentAt, sizeBytes);
    if (hash("sha256", bytes, "hex") !== sha256) throw new SpoolDamagedError();
    return bytes;
  }

  /** Throws after the last chunk when the digest differs. */
  async *contentOf({ contentAt, sizeBytes, sha256 }: SpooledContent): AsyncGenerator<Uint8Array> {
    const digest = createHash("sha256");
    for await (const chunk of this.rangeAt(contentAt, sizeBytes)) {
      digest.update(chunk);
      yield chunk;
    }
    if (digest.digest("hex") !== sha256) throw new SpoolDamagedError();
  }

  rangeAt(at: number, sizeBytes: number): AsyncIterable<Uint8Array> {
    return readHandle(this.handle, at, at + sizeBytes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.handle[Symbol.asyncDispose]();
  }

  private async append(bytes: Uint8Array): Promise<void> {
    this.held ??= Buffer.allocUnsafeSlow(WRITE_BYTES);
    for (let at = 0; at < bytes.length; ) {
      const heldBytes = this.sizeBytes - this.writtenBytes;
      const part = bytes.subarray(at, at + WRITE_BYTES - heldBytes);
      this.held.set(part, heldBytes);
      this.sizeBytes += part.length;
      at += part.length;
      if (heldBytes + part.length === WRITE_BYTES) await this.write();
    }
  }

  private async write(): Promise<void> {
    const { held, sizeBytes, writtenBytes } = this;
    if (held && sizeBytes > writtenBytes)
      await appendWithHoles(this.handle, held.subarray(0, sizeBytes - writtenBytes), writtenBytes);
    this.writtenBytes = sizeBytes;
  }

  private async frameAt(at: number): Promise<unknown> {
    const first = await this.read(at, FIRST_READ_BYTES);
    const end = HEAD_BYTES + first.readUInt32LE(0);
    if (end > FRAME_BYTES_MAX) throw new SpoolDamagedError();
    const json = (end <= first.length ? first : await this.read(at, end)).subarray(HEAD_BYTES, end);
    if (json.length === 0 || crc32c(json) !== first.readUInt32LE(4)) throw new SpoolDamagedError();
    return JSON.parse(json.toString());
  }

  /** Reads `sizeBytes` at `at`. If the file ends earlier, the rest of the result is zeros. */
  private async read(at: number, sizeBytes: number): Promise<Buffer> {
    if (!Number.isSafeInteger(at) || at < 0) throw new SpoolDamagedError();
    const bytes = Buffer.alloc(sizeBytes);
    await this.handle.read(bytes, at);
    return bytes;
  }
}
