import assert from "node:assert/strict";
import { createHash, hash } from "node:crypto";
import { crc32c } from "@node-rs/crc32";
import { ContentPackSchema } from "../../gen/safefile/storage/v1/pack_pb.js";
import { ChunkCutter, type ChunkList } from "../../model/chunk-list.js";
import type { Content } from "../../model/content.js";
import { lengthOf, type RevisionId, type Run } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import { type OperationRecord, withoutBytes } from "../../model/record.js";
import { toWire } from "../../model/wire.js";
import { encodeOperation } from "../../storage/journal/record.js";
import type { Handle, Name } from "../../volume/volume.js";
import { BlockKind, type Compressed } from "./block.js";
import { sourcesOf } from "./block-sources.js";
import { type BlockOptions, BlockWriter } from "./block-writer.js";
import { concatenated, sha256Of } from "./bytes.js";
import { Chunker, WHOLE_BYTES_MAX } from "./chunker.js";
import { type Chunk, Chunks, locationsOf } from "./chunks.js";
import { idOfContentPack } from "./content-pack.js";
import { DeltaWriter } from "./delta-writer.js";
import {
  encodeContentPack,
  encodePackedChange,
  encodePath,
  receiptKey,
  type StoredBody,
  type StoredDelta,
} from "./entries.js";
import { type KeyOrder, revisionKey } from "./key-order.js";
import {
  ContentMismatchError,
  type ContentPack,
  type CoveredRange,
  PACKS_DIRECTORY,
  type PackedChange,
  type PackedPath,
  type PackRef,
} from "./pack.js";
import type { Packs } from "./packs.js";
import { readBack, type WrittenBytes } from "./read-back.js";
import { changesInBlock } from "./stored-change.js";
import { asKey, TableBuilder } from "./table.js";
import { Throttle } from "./throttle.js";

/**
 * The block size of the revision table. It is small, because a write to a path that has been idle reads one such block
 * to find the newest revision. Blocks of four times the size would save only a few bytes per path.
 */
const REVISIONS_BLOCK_BYTES = 16 * 1024;

export interface PackOptions extends BlockOptions {
  /** The pack's file name in `history/packs/`. That directory must exist. */
  readonly name: string;
  readonly throttle?: Throttle | undefined;
}

/** A handle for an added content, valid only for the writer that returned it. */
export interface AddedContent {
  readonly digest: string;
  readonly sizeBytes: number;
  readonly chunks: readonly Chunk[];
  /** Set if the bytes stay outside the pack, in the object file of this name. `chunks` is then empty. */
  readonly object?: string;
  /** Likewise, in a content pack. */
  readonly contentPack?: ContentPack;
}

export type AddedBody = AddedContent | StoredDelta;

type Parts = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The empty list is the body of a change without content. */
type GivenBody = AddedBody | "lost" | readonly never[];

/**
 * Writes one pack. For each path call `addContent` with its contents, oldest first, and then `addPath`; at the end call
 * `finish`. Calls must not overlap. Disposing of a writer that has not finished removes its file.
 *
 * It keeps a window of contents in memory, the tables, and about 300 bytes for each chunk: 5 MB for each GiB of a
 * large file.
 */
export class PackWriter implements AsyncDisposable {
  /** The content packs that the added paths refer to, by their names. */
  readonly contentPacks = new Map<string, ContentPack>();
  private readonly blocks: BlockWriter;
  private readonly chunks: Chunks;
  private readonly throttle: Throttle;
  private readonly deltas: DeltaWriter;
  private readonly revisions = new TableBuilder();
  private readonly receipts = new TableBuilder();
  private readonly contents = new Map<string, AddedContent & Pick<WrittenBytes, "crc">>();
  private revisionCount = 0;
  private state: "writing" | "closed" | "finished" = "writing";

  private constructor(
    private readonly packs: Packs,
    private readonly options: PackOptions,
    private readonly name: Name,
    private readonly handle: Handle,
  ) {
    this.blocks = new BlockWriter(handle, packs, options);
    this.chunks = new Chunks(this.blocks);
    this.throttle = options.throttle ?? new Throttle(0);
    this.deltas = new DeltaWriter(this.blocks, this.throttle);
  }

  static async create(packs: Packs, options: PackOptions): Promise<PackWriter> {
    const name = packs.volume.control(`${PACKS_DIRECTORY}/${options.name}`);
    return new PackWriter(packs, options, name, await packs.volume.create(name));
  }

  /** Announces how many contents the next path has. Optional: with exactly one, its chunks need not be buffered. */
  expect(contents: number): void {
    this.chunks.areInOrder = contents === 1;
  }

  /**
   * Adds a content. If the pack already has it, `read` is not called. Throws what `read` throws, or
   * ContentMismatchError. The writer stays usable after those errors, but not after a failure to write the pack.
   *
   * `isDigested` says that `read` verifies the content's digest itself.
   *
   * `list` has precomputed chunk boundaries and digests, for a content above WHOLE_BYTES_MAX. The writer then checks
   * only a CRC. After a mismatch with `list`, the writer must be discarded, since it may have stored a chunk under a
   * wrong digest.
   */
  async addContent(
    { sha256, sizeBytes }: Pick<Content, "sha256" | "sizeBytes">,
    read: () => Parts,
    isDigested = false,
    list?: ChunkList,
  ): Promise<AddedContent> {
    const digest = asKey(sha256);
    const known = this.contents.get(digest);
    if (known?.sizeBytes === sizeBytes) return known;
    const cutter = list && new ChunkCutter(list);
    using chunker = sizeBytes > WHOLE_BYTES_MAX && !cutter ? new Chunker(sizeBytes) : undefined;
    // Only large contents are hashed incrementally. A small one is hashed in one call below, which is cheaper.
    const found = chunker && !isDigested ? createHash("sha256") : undefined;
    const chunks: Chunk[] = [];
    const parts: Uint8Array[] = [];
    let readBytes = 0;
    let crc = 0;
    for await (const part of read()) {
      readBytes += part.length;
      if (readBytes > sizeBytes) throw new ContentMismatchError();
      found?.update(part);
      if (part.length > 0) crc = crc32c(part, crc);
      if (chunker) await this.addChunks(chunker.add(part), chunks);
      else if (!cutter) parts.push(part);
      else for (const [bytes, key] of cutter.add(part)) chunks.push(await this.chunks.add(bytes, key, chunks.at(-1)));
      await this.throttle.spend(part.length);
    }
    const whole = parts.length === 1 ? parts[0]! : concatenated(parts);
    const matches = list ? crc === list.crc : (chunker ? found?.digest() : sha256Of(whole))?.equals(sha256);
    if (readBytes !== sizeBytes || matches === false) throw new ContentMismatchError();
    if (chunker) await this.addChunks(chunker.end(), chunks);
    else if (whole.length > 0) chunks.push(await this.chunks.add(whole, digest, undefined));
    // `slice` drops the array's spare capacity.
    const added = { digest, sizeBytes, chunks: chunks.slice(), crc };
    this.contents.set(digest, added);
    return added;
  }

  /** Adds a delta, as `DeltaWriter.add` does. The caller guarantees that `deltaBase` is in a live pack. */
  async addDelta(
    id: RevisionId,
    { sizeBytes }: Pick<Content, "sizeBytes">,
    deltaBase: RevisionId,
    runs: readonly Run<unknown>[],
    own: Parts | ContentPack,
  ): Promise<StoredDelta> {
    const delta = await this.deltas.add(id, deltaBase, runs, own);
    assert.equal(lengthOf(delta.runs), sizeBytes, "the runs of a delta make up its content");
    return delta;
  }

  /** Adds a content block that the caller has assembled, compressed and verified. Returns the block's number. */
  async addBlock(block: Compressed): Promise<number> {
    await this.throttle.spend(block.bytes.length);
    return await this.blocks.addContents(block);
  }

  addWhole(id: RevisionId, deltaBase: RevisionId, sizeBytes: number): StoredDelta {
    return this.deltas.addWhole(id, deltaBase, sizeBytes);
  }

  /** Adds a path, once. */
  async addPath(packed: PackedPath<GivenBody>): Promise<void> {
    await this.placeChunks();
    const ofPath = this.beginPath(packed);
    for (const change of packed.changes) await this.throttle.spend(this.addEntry(packed.path, ofPath, change));
  }

  /** `addPath` for a path with one change. After contents that `expect(1)` has not announced, call `placeChunks` first. */
  addChange(path: FilePath, range: CoveredRange, change: PackedChange<GivenBody>): void {
    this.addEntry(path, this.beginPath({ path, ranges: [range] }), change);
  }

  async placeChunks(): Promise<void> {
    await this.chunks.flush();
    this.chunks.areInOrder = false;
  }

  /** Returns the prefix of the path's keys. */
  private beginPath(packed: Omit<PackedPath, "changes">): string {
    const ofPath = this.blocks.order.prefixOf(packed.path);
    assert(this.revisions.set(revisionKey(ofPath, 0), encodePath(packed)), "a pack has each path once");
    return ofPath;
  }

  /** Returns the size of the entry. */
  private addEntry(
    path: FilePath,
    ofPath: string,
    { record, body, externalBody, generation }: PackedChange<GivenBody>,
  ) {
    const change = record.changes[0];
    assert(change?.path === path && record.changes.length === 1, "a packed record has only the change of its path");
    const value = encodePackedChange({
      record,
      generation,
      body: this.stored(body, change.content),
      externalBody: this.stored(externalBody, change.external?.deleted ? undefined : change.external?.content),
    });
    assert(this.revisions.set(revisionKey(ofPath, change.revision), value), "a pack has each revision once");
    this.revisionCount += change.external ? 2 : 1;
    return value.length;
  }

  addReceipt(record: OperationRecord): void {
    this.receipts.set(receiptKey(record.operation, record.large?.part), encodeOperation(withoutBytes(record)));
  }

  /** Returns once the pack and its name are durable, and every block and every added content has read back. */
  async finish(): Promise<{ ref: PackRef; order: KeyOrder }> {
    const { volume } = this.packs;
    await this.chunks.flush();
    await this.blocks.addTable(BlockKind.revisions, this.revisionBlocks());
    await this.blocks.addTable(BlockKind.receipts, this.receipts.blocks(this.throttle));
    await this.blocks.addTable(BlockKind.loans, this.deltas.table.blocks(this.throttle));
    const index = new TableBuilder();
    for (const each of this.contentPacks.values())
      index.set(idOfContentPack(each), toWire(ContentPackSchema, encodeContentPack(each)));
    await this.blocks.addTable(BlockKind.contentPacks, index.blocks(this.throttle));
    const ref = { name: this.options.name, ...(await this.blocks.end({ revisionCount: this.revisionCount })) };
    await this.close();
    using reader = this.packs.fresh();
    await readBack(await reader.file(ref), () => this.written(), this.throttle);
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    this.state = "finished";
    return { ref, order: this.blocks.order };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.state === "finished") return;
    // An error from this cleanup would mask the one that ended the writer. The next compaction removes a file that
    // stays.
    await this.close().catch(() => undefined);
    await this.packs.volume.unlink(this.name).catch(() => undefined);
  }

  /** The blocks of the revision table, each with its sources. They are taken from the entries as a reader sees them. */
  private async *revisionBlocks() {
    const ref = { name: this.options.name, sizeBytes: 0, sha256: new Uint8Array() };
    for await (const block of this.revisions.blocks(this.throttle, REVISIONS_BLOCK_BYTES)) {
      const sources = new Set<number>();
      for (const change of changesInBlock(block.raw, ref))
        for (const body of change.bodies) for (const source of sourcesOf(body)) sources.add(source);
      yield { ...block, sources: [...sources] };
    }
  }

  private async close(): Promise<void> {
    if (this.state !== "writing") return;
    this.state = "closed";
    await this.blocks[Symbol.asyncDispose]();
    await this.handle[Symbol.asyncDispose]();
  }

  /** Appends what the chunker yields to `chunks`. */
  private async addChunks(pieces: Iterable<Uint8Array>, chunks: Chunk[]): Promise<void> {
    for (const bytes of pieces) {
      chunks.push(await this.chunks.add(bytes, hash("sha256", bytes, "binary"), chunks.at(-1)));
      await this.throttle.spend(0);
    }
  }

  private stored(body: GivenBody, content: Content | undefined): StoredBody {
    if (body === "lost") return body;
    const contentPack = "contentPack" in body ? body.contentPack : undefined;
    if (contentPack) this.contentPacks.set(contentPack.name, contentPack);
    if ("deltaBase" in body) return body;
    const added = "chunks" in body ? body : undefined;
    assert.equal(added?.digest, content && asKey(content.sha256), "a body is that of its content");
    if (contentPack) return { contentPack };
    if (added?.object) return [{ object: added.object, block: 0, offset: 0, length: added.sizeBytes }];
    return locationsOf(added?.chunks ?? []);
  }

  private *written(): Generator<WrittenBytes> {
    yield this.deltas.written();
    for (const { crc, chunks } of this.contents.values()) yield { crc, locations: locationsOf(chunks) };
  }
}
