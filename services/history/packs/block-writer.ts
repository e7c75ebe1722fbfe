/**
 * Writes the blocks of a pack or head table, followed by a "directory" that lists them, and a trailer. To "seal" a
 * block is to compress, encrypt and checksum it.
 */

import { create, toBinary } from "@bufbuild/protobuf";
import { type PackBlock, PackBlockSchema, PackDirectorySchema } from "../../gen/safefile/storage/v1/pack_pb.js";
import { mapBatches } from "../../model/async/batches.js";
import { batchesOf } from "../../model/async/each.js";
import type { OperationId } from "../../model/operation.js";
import { freeBuffer } from "../../model/spent-buffers.js";
import type { Handle } from "../../volume/volume.js";
import { WriteBehind } from "../../volume/write-behind.js";
import { type Block, BlockKind, CONTENTS_BYTES_MAX, type Compressed, type Sealed } from "./block.js";
import { concatenated, sha256Of, xorOf } from "./bytes.js";
import type { PackDependencies } from "./dependencies.js";
import type { PackLocation } from "./entries.js";
import { encodePackHeader, encodeTrailer } from "./envelope.js";
import { BY_HASH, type KeyOrder } from "./key-order.js";
import { keyOfPack } from "./keys.js";
import type { PackRef } from "./pack.js";
import type { KeyRange } from "./table.js";
import { giveUp, inline, type Work } from "./work.js";

/** Blocks are buffered up to this size, so that small blocks share one write call. */
const UNWRITTEN_BYTES_MAX = 256 * 1024;
/** Blocks up to this size are compressed on the event loop, which is faster than a round trip to a worker thread. */
const INLINE_BYTES_MAX = 32 * 1024;
/** How many content blocks worker threads may compress while the event loop fills the next one. */
const SEALING_MAX = 4;
/**
 * The first number for blocks that the directory does not list. A block's number is its encryption nonce, so these
 * numbers must not overlap those of listed blocks.
 */
const FIRST_UNLISTED = 2 ** 31;
/**
 * How many blocks of the revision table share one XOR parity block. That table is most of the metadata, so a full
 * second copy would be too large.
 */
const PARITY_BLOCKS_MAX = 8;

/** How many blocks of a table share a round trip to a thread. */
const RUN_BLOCKS = 16;

const NO_KEYS: KeyRange = { firstKey: "", lastKey: "" };

/** What the directory says of a block's entries. */
type BlockSummary = KeyRange & { readonly dueMs?: number; readonly sources?: number[] };

export interface BlockOptions {
  readonly volumeId: string;
  /** The id from which the file's encryption key is derived. It must never be reused, not even after a failure. */
  readonly operation: OperationId;
  /** The zstd compression level. */
  readonly level: number;
  /** Adds parity for the blocks of revisions. */
  readonly hasParity?: boolean;
  /** The sort order of the revision table. The default is by path hash. */
  readonly order?: KeyOrder | undefined;
}

/** Writes a pack from front to end: `addChunk`, then `addTable`, then `end`. Dispose of it before its file is closed. */
export class BlockWriter implements AsyncDisposable {
  readonly order: KeyOrder;
  private readonly blocks: PackBlock[] = [];
  /** The blocks whose parity is pending. Parity is written last, physically apart from the blocks that it protects. */
  private readonly guarded: { readonly block: PackBlock; readonly stored: Uint8Array }[] = [];
  /** The content blocks that are being sealed. They will be appended to `blocks` in this order. */
  private readonly sealing: Promise<Sealed>[] = [];
  private chunks: Buffer | undefined;
  private chunksBytes = 0;
  private sizeBytes = 0;
  private unwritten: Uint8Array[] = [];
  /** The buffers of sealed content blocks, to be freed after the next write. */
  private readonly spent: Uint8Array[] = [];
  private writtenBytes = 0;
  private unlisted = FIRST_UNLISTED;
  private readonly behind: WriteBehind;
  private readonly header: Buffer;
  private readonly key: Uint8Array | undefined;

  constructor(
    private readonly handle: Handle,
    private readonly packs: PackDependencies,
    private readonly options: BlockOptions,
  ) {
    const [key] = packs.keys;
    this.behind = new WriteBehind(handle);
    this.order = options.order ?? BY_HASH;
    this.header = encodePackHeader(options.volumeId, options.operation, key, this.order);
    this.key = key && keyOfPack(key, this.header);
  }

  /** Copies a chunk into the open content block, and returns its location. */
  async addChunk(bytes: Uint8Array): Promise<PackLocation> {
    if (this.chunksBytes + bytes.length > CONTENTS_BYTES_MAX) await this.endContents(SEALING_MAX);
    const location = {
      block: this.blocks.length + this.sealing.length,
      offset: this.chunksBytes,
      length: bytes.length,
    };
    this.chunks ??= Buffer.allocUnsafeSlow(CONTENTS_BYTES_MAX);
    this.chunks.set(bytes, this.chunksBytes);
    this.chunksBytes += bytes.length;
    return location;
  }

  /** Adds a whole block of contents, and returns its number. Copies the bytes. */
  async addContents({ bytes, rawBytes }: Compressed): Promise<number> {
    await this.endContents(SEALING_MAX);
    const block = this.blocks.length + this.sealing.length;
    const copy = { bytes: giveUp(concatenated([bytes])), rawBytes };
    this.enqueue(this.workFor(bytes)("sealCompressed", copy, BlockKind.contents, { key: this.key, block }));
    return block;
  }

  /** Adds a whole block of one content, and returns its number. It takes over the buffer of `raw`. */
  async addSampled(raw: Buffer): Promise<number> {
    await this.endContents(SEALING_MAX);
    const block = this.blocks.length + this.sealing.length;
    const sealing = this.workFor(raw)("sealSampled", giveUp(raw), this.options.level, { key: this.key, block });
    this.enqueue(sealing.finally(() => freeBuffer(raw)));
    return block;
  }

  async addTable(kind: BlockKind, blocks: AsyncIterable<BlockSummary & { raw: Buffer }>): Promise<void> {
    await this.endContents();
    let number = this.blocks.length;
    // A thread seals one run of blocks while the next is made.
    const sealed = mapBatches(batchesOf(blocks, RUN_BLOCKS), async (run) => {
      const work = this.workFor({ length: run.reduce((sum, { raw }) => sum + raw.length, 0) });
      const jobs = run.map(({ raw }) => [raw, kind, this.options.level, { key: this.key, block: number++ }] as const);
      return (await work("sealRun", jobs)).map((each, at) => [each, run[at]!] as const);
    });
    for await (const run of sealed) for (const [block, keys] of run) await this.list(kind, block, keys);
  }

  /** Writes directory and trailer, and makes the file's content durable. */
  async end(
    summary?: { contentSha256: Uint8Array; repeats: number[] } | { revisionCount: number },
  ): Promise<Omit<PackRef, "name">> {
    await this.endContents();
    await this.addParity();
    const directory = create(PackDirectorySchema, { blocks: this.blocks, ...summary });
    const { stored } = await this.seal(BlockKind.directory, toBinary(PackDirectorySchema, directory));
    const offset = await this.append(stored);
    const sha256 = sha256Of(concatenated([this.header, stored]));
    const trailer = encodeTrailer({ offset, length: stored.length, block: this.blocks.length, sha256 });
    await this.append(trailer);
    await this.write();
    await this.behind.end();
    await this.handle.sync("expendable");
    return { sizeBytes: this.sizeBytes, sha256: sha256Of(trailer) };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.behind[Symbol.asyncDispose]();
  }

  /**
   * Writes the parity blocks. Adjacent blocks go to different parity groups, because damage often hits neighbours, and
   * each group can recover only one block.
   */
  private async addParity(): Promise<void> {
    const count = Math.ceil(this.guarded.length / PARITY_BLOCKS_MAX);
    for (const stripe of Map.groupBy(this.guarded.splice(0), (_, at) => at % count).values()) {
      for (const { block } of stripe) block.parity = this.blocks.length;
      await this.add(BlockKind.parity, xorOf(stripe.map(({ stored }) => stored)), NO_KEYS);
    }
  }

  /** Starts sealing the open content block, then appends sealed blocks until at most `leftMax` are pending. */
  private async endContents(leftMax = 0): Promise<void> {
    const raw = this.chunks?.subarray(0, this.chunksBytes);
    [this.chunks, this.chunksBytes] = [undefined, 0];
    if (raw) {
      const block = this.blocks.length + this.sealing.length;
      this.enqueue(this.seal(BlockKind.contents, giveUp(raw), block).finally(() => freeBuffer(raw)));
    }
    while (this.sealing.length > leftMax) await this.list(BlockKind.contents, await this.sealing.shift()!, NO_KEYS);
  }

  private enqueue(sealed: Promise<Sealed>): void {
    // Avoid an unhandled rejection. `endContents` awaits this promise later, and throws its error.
    sealed.catch(() => undefined);
    this.sealing.push(sealed);
  }

  /** Adds a block that the directory lists. */
  async add(kind: BlockKind, raw: Uint8Array, keys: BlockSummary): Promise<void> {
    await this.list(kind, await this.seal(kind, raw), keys);
  }

  private async list(kind: BlockKind, { stored, sha256 }: Sealed, keys: BlockSummary) {
    const { length } = stored;
    const offset = BigInt(await this.append(stored));
    const firstKey = Buffer.from(keys.firstKey, "latin1");
    const lastKey = Buffer.from(keys.lastKey, "latin1");
    const { dueMs = 0, sources = [] } = keys;
    this.blocks.push(create(PackBlockSchema, { offset, length, kind, sha256, firstKey, lastKey, dueMs, sources }));
    if (this.options.hasParity && kind === BlockKind.revisions)
      this.guarded.push({ block: this.blocks.at(-1)!, stored });
    if (kind === BlockKind.contents) this.spent.push(stored);
  }

  /** Adds a block that the directory does not list. The caller stores its location in another block. */
  async addUnlisted(kind: BlockKind, raw: Uint8Array): Promise<Omit<Block, keyof KeyRange | "dueMs">> {
    const number = this.unlisted++;
    const { stored, sha256 } = await this.seal(kind, raw, number);
    return { number, kind, offset: await this.append(stored), length: stored.length, sha256 };
  }

  private seal(kind: BlockKind, raw: Uint8Array, block = this.blocks.length): Promise<Sealed> {
    return this.workFor(raw)("seal", raw, kind, this.options.level, { key: this.key, block });
  }

  private workFor({ length }: { readonly length: number }): Work {
    return length > INLINE_BYTES_MAX ? this.packs.work : inline;
  }

  /** Returns the offset of `bytes` in the file. */
  private async append(bytes: Uint8Array): Promise<number> {
    const written = this.sizeBytes === 0 ? concatenated([this.header, bytes]) : bytes;
    this.unwritten.push(written);
    this.sizeBytes += written.length;
    if (this.sizeBytes - this.writtenBytes >= UNWRITTEN_BYTES_MAX) await this.write();
    return this.sizeBytes - bytes.length;
  }

  private async write(): Promise<void> {
    if (this.unwritten.length === 0) return;
    const all = this.unwritten.length === 1 ? undefined : concatenated(this.unwritten);
    const [bytes, position] = [all ?? this.unwritten[0]!, this.writtenBytes];
    const spent = this.spent.splice(0).concat(all ?? []);
    [this.unwritten, this.writtenBytes] = [[], this.sizeBytes];
    await this.behind.begin(bytes.length, async () => {
      await this.handle.write(bytes, position);
      spent.forEach(freeBuffer);
    });
  }
}
