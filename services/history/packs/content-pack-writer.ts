import { freeBuffer } from "../../model/spent-buffers.js";
import type { Handle, Name } from "../../volume/volume.js";
import { CONTENTS_BYTES_MAX } from "./block.js";
import { type BlockOptions, BlockWriter } from "./block-writer.js";
import type { PackDependencies } from "./dependencies.js";
import type { ContentFile } from "./pack.js";

/** A content pack is never compressed again, and a caller may wait for it. */
const LEVEL = 3;

/** Whether all bytes are zero: the first is, and each equals the next. */
const isZeros = (raw: Buffer): boolean => raw[0] === 0 && raw.subarray(1).equals(raw.subarray(0, -1));

/**
 * Writes one content pack from front to end. Calls must not overlap. Disposing of a writer that has not ended removes
 * its file. Consecutive blocks of zeros are stored once, so the holes of a sparse file cost next to nothing.
 */
export class ContentPackWriter implements AsyncDisposable {
  private open: Buffer | undefined;
  private openBytes = 0;
  private contentBytes = 0;
  /** The number of the last block, if it has only zeros. */
  private zeros: number | undefined;
  private readonly repeats: number[] = [];
  private hasEnded = false;

  private constructor(
    private readonly packs: PackDependencies,
    private readonly name: string,
    private readonly file: Name,
    private readonly handle: Handle,
    private readonly blocks: BlockWriter,
  ) {}

  /** `name` is relative to `.safefile/`. Its directory must exist, and the caller makes the name durable. */
  static async create(packs: PackDependencies, name: string, ids: ContentPackIds): Promise<ContentPackWriter> {
    const file = packs.volume.control(name);
    const handle = await packs.volume.create(file);
    const blocks = new BlockWriter(handle, packs, { ...ids, level: LEVEL });
    return new ContentPackWriter(packs, name, file, handle, blocks);
  }

  /** Copies the next bytes of the content. */
  async write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const part = bytes.subarray(at, at + CONTENTS_BYTES_MAX - this.openBytes);
      this.open ??= Buffer.allocUnsafeSlow(CONTENTS_BYTES_MAX);
      this.open.set(part, this.openBytes);
      at += part.length;
      this.openBytes += part.length;
      this.contentBytes += part.length;
      if (this.openBytes === CONTENTS_BYTES_MAX) await this.endBlock(this.open);
    }
  }

  /** Makes the file's bytes durable. `sha256` is the digest of what was written, unless those are a delta's literals. */
  async end(sha256: Uint8Array = new Uint8Array()): Promise<ContentFile> {
    const { packs, name, contentBytes, repeats } = this;
    if (this.open && this.openBytes > 0) await this.endBlock(this.open.subarray(0, this.openBytes));
    const ref = await this.blocks.end({ contentSha256: sha256, repeats });
    await this.handle[Symbol.asyncDispose]();
    this.hasEnded = true;
    return { name, ...ref, contentBytes, repeats, keyId: packs.keys[0]?.id };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.hasEnded) return;
    this.hasEnded = true;
    await this.blocks[Symbol.asyncDispose]();
    // Flush first, since a close that finds no space on a file server ends the process (I10, I11). An error from this
    // cleanup would mask the one that ended the writer. A sweep removes a file that stays.
    await this.handle.sync("expendable").catch(() => undefined);
    await this.handle[Symbol.asyncDispose]();
    await this.packs.volume.unlink(this.file).catch(() => undefined);
  }

  private async endBlock(raw: Buffer): Promise<void> {
    const { repeats, zeros } = this;
    const hasOnlyZeros = raw.length === CONTENTS_BYTES_MAX && isZeros(raw);
    [this.open, this.openBytes] = [undefined, 0];
    if (!hasOnlyZeros || zeros === undefined) {
      const block = await this.blocks.addSampled(raw);
      this.zeros = hasOnlyZeros ? block : undefined;
      return;
    }
    freeBuffer(raw);
    if (repeats.at(-2) === zeros) repeats[repeats.length - 1]! += 1;
    else repeats.push(zeros, 1);
  }
}

type ContentPackIds = Pick<BlockOptions, "volumeId" | "operation">;
