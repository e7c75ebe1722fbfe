import { fromBinary } from "@bufbuild/protobuf";
import { type PackDirectory, PackDirectorySchema } from "../../gen/safefile/storage/v1/pack_pb.js";
import { codeOf, type Handle, type Volume } from "../../volume/volume.js";
import { BlockKind, rawBytesOf, unseal } from "./block.js";
import { asBuffer, joined, sha256Of } from "./bytes.js";
import { decodeTrailer, HEADER_BYTES, isTrailer, newerPack, openHeader, TRAILER_BYTES } from "./envelope.js";
import type { PackKey } from "./keys.js";
import { PACKS_DIRECTORY, PackDamagedError, PackMissingError, type PackRef } from "./pack.js";
import { asKey, type KeyRange } from "./table.js";
import { inline, type Work } from "./work.js";

/** A block up to this size is decompressed in less time than the trip to a thread takes. */
const INLINE_BYTES_MAX = 96 * 1024;

export interface PackDependencies {
  readonly volume: Volume;
  /** The first encrypts new packs. */
  readonly keys: readonly PackKey[];
  readonly work: Work;
}

export interface Block extends KeyRange {
  readonly number: number;
  readonly kind: BlockKind;
  readonly offset: number;
  readonly length: number;
  readonly sha256: Uint8Array;
  /** In a head table: the earliest `dueMs` of its entries. */
  readonly dueMs: number;
}

/** A pack whose directory was read and checked. It keeps no descriptor, so a removed pack frees its space at once. */
export class PackFile {
  readonly blocks: readonly Block[];
  private readonly byKind: Map<BlockKind, Block[]>;

  private constructor(
    private readonly dependencies: PackDependencies,
    readonly ref: PackRef,
    private readonly key: Uint8Array | undefined,
    directory: PackDirectory,
  ) {
    this.blocks = directory.blocks.map(({ kind, offset, length, sha256, firstKey, lastKey, dueMs }, number) => {
      if (!(kind in BlockKind)) throw newerPack(ref.name);
      return {
        number,
        kind,
        offset: Number(offset),
        length,
        sha256,
        dueMs,
        firstKey: asKey(firstKey),
        lastKey: asKey(lastKey),
      };
    });
    this.byKind = Map.groupBy(this.blocks, ({ kind }) => kind);
  }

  /** Follows the digests from `ref` over the trailer to header and directory. It trusts no byte before its digest. */
  static open(dependencies: PackDependencies, ref: PackRef): Promise<PackFile> {
    return withFile(dependencies.volume, ref, async (handle) => {
      const trailerAt = ref.sizeBytes - TRAILER_BYTES;
      const end = await readAt(handle, trailerAt, TRAILER_BYTES);
      if (!sha256Of(end).equals(ref.sha256))
        throw new PackDamagedError(ref.name, trailerAt, "its trailer is cut off or does not match its digest");
      const trailer = decodeTrailer(end);
      const header = await readAt(handle, 0, HEADER_BYTES);
      const stored = await readAt(handle, trailer.offset, trailer.length);
      if (!sha256Of(joined([header, stored])).equals(trailer.sha256))
        throw new PackDamagedError(ref.name, trailer.offset, "its header or directory does not match its digest");
      const key = openHeader(ref.name, header, dependencies.keys);
      const raw = unseal({ stored, sha256: sha256Of(stored) }, { key, block: trailer.block });
      if (typeof raw === "string") throw newerPack(ref.name);
      return new PackFile(dependencies, ref, key, fromBinary(PackDirectorySchema, raw));
    });
  }

  blocksOf(kind: BlockKind): readonly Block[] {
    return this.byKind.get(kind) ?? [];
  }

  /** The raw bytes of a block, from the volume. */
  async read(block: Block): Promise<Buffer> {
    return await this.unsealed(block, await this.stored(block));
  }

  /** `read` for blocks that lie side by side, with one call to the volume. */
  async readRun(blocks: readonly Block[]): Promise<Buffer[]> {
    const raws: Buffer[] = [];
    for (const [at, stored] of (await this.storedRun(blocks)).entries())
      raws.push(await this.unsealed(blocks[at]!, stored));
    return raws;
  }

  /** `check` for blocks that lie side by side. */
  async checkRun(blocks: readonly Block[]): Promise<void> {
    for (const [at, stored] of (await this.storedRun(blocks)).entries())
      if (!sha256Of(stored).equals(blocks[at]!.sha256)) throw this.damaged(blocks[at]!);
  }

  private async storedRun(blocks: readonly Block[]): Promise<Buffer[]> {
    const [first, last] = [blocks[0]!, blocks.at(-1)!];
    const all = await this.stored({ ...first, length: last.offset + last.length - first.offset });
    return blocks.map(({ offset, length }) => all.subarray(offset - first.offset, offset - first.offset + length));
  }

  private async unsealed(block: Block, stored: Buffer): Promise<Buffer> {
    const work = rawBytesOf(stored) > INLINE_BYTES_MAX ? this.dependencies.work : inline;
    const raw = await work(
      "unseal",
      { stored, sha256: joined([block.sha256]) },
      { key: this.key, block: block.number },
    );
    if (raw === "damaged") throw this.damaged(block);
    if (raw === "unknown codec") throw newerPack(this.ref.name);
    return asBuffer(raw);
  }

  /** Compares a block on the volume with its digest, without decompressing it. */
  async check(block: Block): Promise<void> {
    if (!sha256Of(await this.stored(block)).equals(block.sha256)) throw this.damaged(block);
  }

  private stored({ offset, length }: Block): Promise<Buffer> {
    return withFile(this.dependencies.volume, this.ref, (handle) => readAt(handle, offset, length));
  }

  private damaged({ offset, kind }: Block): PackDamagedError {
    return new PackDamagedError(this.ref.name, offset, `a block of ${BlockKind[kind]} does not match its digest`);
  }
}

/** A pack that no manifest names, on the word of its own trailer. Only the digests of its contents prove anything. */
export function refOf(volume: Volume, name: string): Promise<PackRef> {
  return withFile(volume, { name }, async (handle) => {
    const { sizeBytes } = await handle.stat();
    const trailerAt = Math.max(0, sizeBytes - TRAILER_BYTES);
    const end = await readAt(handle, trailerAt, TRAILER_BYTES);
    if (!isTrailer(end)) throw new PackDamagedError(name, trailerAt, "it does not end with a trailer");
    return { name, sizeBytes, sha256: sha256Of(end) };
  });
}

async function withFile<T>(
  volume: Volume,
  { name }: Pick<PackRef, "name">,
  use: (handle: Handle) => Promise<T>,
): Promise<T> {
  const file = volume.control(`${PACKS_DIRECTORY}/${name}`);
  try {
    await using handle = await volume.openRead(file);
    return await use(handle);
  } catch (error) {
    // ESTALE: another host has removed the file while it was open here. If it is still there, that proves no loss.
    const isGone = codeOf(error) === "ENOENT" || (codeOf(error) === "ESTALE" && !(await volume.isThere(file)));
    throw isGone ? new PackMissingError(name) : error;
  }
}

async function readAt(handle: Handle, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafeSlow(length);
  return bytes.subarray(0, await handle.read(bytes, position));
}
