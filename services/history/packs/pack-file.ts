import { fromBinary } from "@bufbuild/protobuf";
import { PackDirectorySchema } from "../../gen/safefile/storage/v1/pack_pb.js";
import { untilFresh } from "../../volume/network/stale-names.js";
import { historyOf } from "../../volume/store/history-root.js";
import { codeOf, type Handle, type Name, type Volume } from "../../volume/volume.js";
import { type Block, type BlockFailure, BlockKind, rawBytesOf, unseal } from "./block.js";
import { headersOf, isHeaderOf, walkBlocks } from "./block-walk.js";
import { asBuffer, concatenated, readAt, sha256Of, xorOf } from "./bytes.js";
import type { PackDependencies } from "./dependencies.js";
import {
  decodeTrailer,
  HEADER_BYTES,
  isTrailer,
  keyIdOf,
  newerPack,
  openHeader,
  orderOf,
  TRAILER_BYTES,
  type Trailer,
} from "./envelope.js";
import type { KeyOrder } from "./key-order.js";
import { PackDamagedError, PackMissingError, type PackRef, placeOfPack } from "./pack.js";
import { asKey } from "./table.js";
import { giveUp, inline } from "./work.js";

/** Blocks up to this size are decompressed on the event loop, which is faster than a round trip to a worker thread. */
const INLINE_BYTES_MAX = 96 * 1024;
/** Stored blocks up to this size are read with a single `readPiece` call. The size is chosen to cover table blocks. */
const PIECE_BYTES_MAX = 32 * 1024;

interface PackDirectory {
  readonly blocks: readonly Block[];
  /** Set if the blocks of revisions have their `sources`. */
  readonly revisionCount?: number | undefined;
  /** Set if this is a content pack with a whole content, and its directory is intact. */
  readonly content?:
    | { readonly sha256: Uint8Array; readonly repeats: readonly number[]; readonly keyId?: number | undefined }
    | undefined;
}

/**
 * A pack whose directory (its list of blocks) was read and verified. It keeps no file descriptor open, so deleting the
 * pack frees its space at once.
 */
export class PackFile {
  readonly blocks: readonly Block[];
  readonly content: PackDirectory["content"];
  readonly revisionCount: PackDirectory["revisionCount"];
  private readonly byKind: Map<BlockKind, Block[]>;

  private constructor(
    private readonly dependencies: PackDependencies,
    readonly ref: PackRef,
    private readonly key: Uint8Array | undefined,
    readonly order: KeyOrder,
    { blocks, content, revisionCount }: PackDirectory,
  ) {
    this.blocks = blocks;
    this.content = content;
    this.revisionCount = revisionCount;
    this.byKind = Map.groupBy(this.blocks, ({ kind }) => kind);
  }

  /**
   * Opens a pack, and verifies each part before using it. `ref` has the digest of the trailer, and the trailer has the
   * digest of the header and the directory.
   */
  static open(dependencies: PackDependencies, ref: PackRef): Promise<PackFile> {
    const open = () => PackFile.openAsItIs(dependencies, ref);
    // Only a sound trailer says where the directory begins, so it may take two rounds to heal both.
    const fromDamage = ({ offset }: PackDamagedError): Range[] => [
      [0, HEADER_BYTES],
      [offset, ref.sizeBytes],
    ];
    return healing(dependencies, ref, () => healing(dependencies, ref, open, fromDamage), fromDamage);
  }

  private static openAsItIs(dependencies: PackDependencies, ref: PackRef): Promise<PackFile> {
    return withFile(dependencies.volume, ref, async (handle) => {
      const trailerAt = Math.max(0, ref.sizeBytes - TRAILER_BYTES);
      const end = await readAt(handle, trailerAt, TRAILER_BYTES);
      if (!sha256Of(end).equals(ref.sha256))
        throw new PackDamagedError(ref.name, trailerAt, "its trailer is cut off or does not match its digest");
      const trailer = decodeTrailer(end);
      const header = await readAt(handle, 0, HEADER_BYTES);
      const stored = await readAt(handle, trailer.offset, trailer.length);
      if (!sha256Of(concatenated([header, stored])).equals(trailer.sha256))
        throw new PackDamagedError(ref.name, trailer.offset, "its header or directory does not match its digest");
      const key = openHeader(ref.name, header, dependencies.keys);
      return new PackFile(dependencies, ref, key, orderOf(header), directoryIn(ref, header, stored, trailer, key));
    });
  }

  /**
   * Opens a pack that `open` refuses. It reconstructs a damaged header, or finds the blocks by scanning if the
   * directory or trailer is damaged. The scan works without a valid `ref.sha256`. Throws PackDamagedError if both kinds
   * of damage occur together.
   */
  static salvage(dependencies: PackDependencies, ref: PackRef): Promise<PackFile> {
    return withFile(dependencies.volume, ref, async (handle) => {
      const end = await readAt(handle, Math.max(0, ref.sizeBytes - TRAILER_BYTES), TRAILER_BYTES);
      const trailer = sha256Of(end).equals(ref.sha256) && isTrailer(end) ? decodeTrailer(end) : undefined;
      const header = await readAt(handle, 0, HEADER_BYTES);
      if (isHeaderOf(ref.name, header)) {
        const key = openHeader(ref.name, header, dependencies.keys);
        const blocks = await walkBlocks(handle, key, trailer?.offset);
        return new PackFile(dependencies, ref, key, orderOf(header), { blocks });
      }
      const beyondHelp = new PackDamagedError(ref.name, 0, "its header is damaged, or is that of another pack");
      if (!trailer) throw beyondHelp;
      const stored = await readAt(handle, trailer.offset, trailer.length);
      for await (const each of headersOf(dependencies, ref.name, header)) {
        if (!sha256Of(concatenated([each, stored])).equals(trailer.sha256)) continue;
        const key = openHeader(ref.name, each, dependencies.keys);
        return new PackFile(dependencies, ref, key, orderOf(each), directoryIn(ref, each, stored, trailer, key));
      }
      throw beyondHelp;
    });
  }

  blocksOf(kind: BlockKind): readonly Block[] {
    return this.byKind.get(kind) ?? [];
  }

  /**
   * Reads, decrypts and decompresses a block. A damaged block is reconstructed from its parity block, if it has one.
   */
  async read(block: Block): Promise<Buffer> {
    try {
      return await this.healing([block], async () => {
        const stored = await this.stored(block);
        return await this.unsealed(block, block.length > PIECE_BYTES_MAX ? giveUp(stored) : stored);
      });
    } catch (error) {
      if (!block.parity || !(error instanceof PackDamagedError)) throw error;
      this.dependencies.onDamage?.(error);
      const parts = [await this.read(this.blocks[block.parity]!)];
      for (const other of this.blocks)
        if (other.parity === block.parity && other.number !== block.number) parts.push(await this.stored(other));
      return await this.unsealed(block, concatenated([xorOf(parts).subarray(0, block.length)]));
    }
  }

  /** `read` for blocks that lie side by side, with one call to the volume. The results share their memory. */
  readRun(blocks: readonly Block[], inThread = false): Promise<Buffer[]> {
    return this.healing(blocks, async () => {
      const run = await this.storedRun(blocks);
      const sealed = blocks.map((block, at) => this.sealed(block, run[at]!));
      const { raw, results } = await (inThread ? this.dependencies.work : inline)("unsealRun", sealed);
      return results.map((each, at) => asBuffer(raw).subarray(...this.unlessUnreadable(blocks[at]!, each)));
    });
  }

  private healing<T>(blocks: readonly Block[], read: () => Promise<T>): Promise<T> {
    return healing(this.dependencies, this.ref, read, () =>
      blocks.map(({ offset, length }) => [offset, offset + length]),
    );
  }

  /** `check` for blocks that lie side by side. */
  async checkRun(blocks: readonly Block[]): Promise<void> {
    for (const [at, stored] of (await this.storedRun(blocks)).entries())
      if (!sha256Of(stored).equals(blocks[at]!.sha256)) throw this.damaged(blocks[at]!);
  }

  private async storedRun(blocks: readonly Block[]): Promise<Buffer[]> {
    const first = blocks[0]!;
    const last = blocks.at(-1)!;
    const all = await this.stored({ ...first, length: last.offset + last.length - first.offset });
    return blocks.map(({ offset, length }) => all.subarray(offset - first.offset, offset - first.offset + length));
  }

  private async unsealed(block: Block, stored: Buffer): Promise<Buffer> {
    const work = rawBytesOf(stored) > INLINE_BYTES_MAX ? this.dependencies.work : inline;
    return asBuffer(this.unlessUnreadable(block, await work("unseal", ...this.sealed(block, stored))));
  }

  /** The CRC-32C of ranges of a block on the volume, given as an offset and a length each. */
  async sumRanges(block: Block, ranges: readonly number[]): Promise<number[]> {
    const stored = await this.stored(block);
    const summedBytes = ranges.reduce((sum, each, at) => sum + (at % 2) * each, 0);
    const work = Math.max(rawBytesOf(stored), summedBytes) > INLINE_BYTES_MAX ? this.dependencies.work : inline;
    if (block.length > PIECE_BYTES_MAX) giveUp(stored);
    return this.unlessUnreadable(block, await work("sumRanges", ...this.sealed(block, stored), ranges));
  }

  private sealed({ sha256, number }: Block, stored: Buffer) {
    return [
      { stored, sha256: concatenated([sha256]) },
      { key: this.key, block: number },
    ] as const;
  }

  private unlessUnreadable<Result extends object>(block: Block, result: Result | BlockFailure): Result {
    if (result === "damaged") throw this.damaged(block);
    if (result === "unknown codec") throw newerPack(this.ref.name);
    return result;
  }

  /** Compares a block on the volume with its digest, without decompressing it. */
  async check(block: Block): Promise<void> {
    const stored = await this.stored(block);
    const isLarge = block.length > INLINE_BYTES_MAX;
    const [sealed] = this.sealed(block, isLarge ? giveUp(stored) : stored);
    if (!(await (isLarge ? this.dependencies.work : inline)("isSound", sealed))) throw this.damaged(block);
  }

  private stored({ offset, length }: Block): Promise<Buffer> {
    const { volume } = this.dependencies;
    // `readPiece` is one call instead of three (open, read and close), whose overhead dominates a lookup. It is not
    // used on a network volume, where it would bypass the client's caches.
    if (historyOf(volume).kind === "local" && length <= PIECE_BYTES_MAX)
      return onFile(volume, this.ref, async (file) => asBuffer(await volume.readPiece(file, length, offset)));
    return withFile(volume, this.ref, (handle) => readAt(handle, offset, length));
  }

  private damaged({ offset, kind }: Block): PackDamagedError {
    return new PackDamagedError(this.ref.name, offset, `a block of ${BlockKind[kind]} does not match its digest`);
  }
}

/** The limits of a run: about half a MiB of revisions when unpacked, and a fifth of a millisecond to digest. */
const RUN_BLOCKS_MAX = 32;
const RUN_BYTES_MAX = 256 * 1024;

/** Whether a run is worth the round trip to a thread. The tables of a small pack are not. */
export const isLargeRun = (run: readonly Block[]): boolean =>
  run.length > 4 || run.some(({ length }) => length > INLINE_BYTES_MAX / 4);

/** Divides blocks, in the order of their file, into runs for `readRun` and `checkRun`. */
export function runsOf(blocks: readonly Block[], blocksMax = RUN_BLOCKS_MAX): Block[][] {
  const runs: Block[][] = [];
  for (const block of blocks) {
    const run = runs.at(-1);
    if (run && run.length < blocksMax && block.offset + block.length - run[0]!.offset <= RUN_BYTES_MAX) run.push(block);
    else runs.push([block]);
  }
  return runs;
}

type Range = readonly [from: number, to: number];

/** Runs `read`. If it meets damage in a salvaged pack, fills the zeros there from the original, and runs it again. */
async function healing<T>(
  { originals }: PackDependencies,
  { name }: PackRef,
  read: () => Promise<T>,
  rangesOf: (damage: PackDamagedError) => Range[],
): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!originals || !(error instanceof PackDamagedError)) throw error;
    for (const range of rangesOf(error)) if (!(await originals.heal(placeOfPack(name), ...range))) throw error;
    return await read();
  }
}

/** Decodes a sound directory. */
function directoryIn(
  { name }: PackRef,
  header: Buffer,
  stored: Buffer,
  trailer: Trailer,
  key: Uint8Array | undefined,
): PackDirectory {
  const raw = unseal({ stored, sha256: sha256Of(stored) }, { key, block: trailer.block });
  if (typeof raw === "string") throw newerPack(name);
  const { contentSha256, repeats, revisionCount, blocks: listed } = fromBinary(PackDirectorySchema, raw);
  const blocks = listed.map((block, number): Block => {
    const { kind, length, sha256, dueMs, parity } = block;
    if (!(kind in BlockKind)) throw newerPack(name);
    const firstKey = asKey(block.firstKey);
    const lastKey = asKey(block.lastKey);
    const sources = revisionCount > 0 && kind === BlockKind.revisions ? block.sources : undefined;
    return { number, kind, offset: Number(block.offset), parity, length, sha256, dueMs, firstKey, lastKey, sources };
  });
  return {
    blocks,
    revisionCount: revisionCount || undefined,
    content: contentSha256.length > 0 ? { sha256: contentSha256, repeats, keyId: keyIdOf(header) } : undefined,
  };
}

/**
 * Builds a reference to a pack that the manifest does not list, from the pack's own trailer. No outside digest confirms
 * that this is the right file, so callers must rely on the digests of its contents.
 */
export function refOf(volume: Volume, name: string): Promise<PackRef> {
  return withFile(volume, { name }, async (handle) => {
    const { sizeBytes } = await handle.stat();
    const trailerAt = Math.max(0, sizeBytes - TRAILER_BYTES);
    const end = await readAt(handle, trailerAt, TRAILER_BYTES);
    if (!isTrailer(end)) throw new PackDamagedError(name, trailerAt, "it does not end with a trailer");
    return { name, sizeBytes, sha256: sha256Of(end) };
  });
}

function withFile<T>(volume: Volume, ref: Pick<PackRef, "name">, use: (handle: Handle) => Promise<T>): Promise<T> {
  return onFile(volume, ref, async (file) => {
    await using handle = await volume.openRead(file);
    return await use(handle);
  });
}

async function onFile<T>(volume: Volume, { name }: Pick<PackRef, "name">, use: (file: Name) => Promise<T>): Promise<T> {
  const file = volume.control(placeOfPack(name));
  try {
    // Retry on a stale handle: a repair may replace a pack under the same name.
    return await untilFresh(() => use(file));
  } catch (error) {
    throw codeOf(error) === "ENOENT" ? new PackMissingError(name) : error;
  }
}
