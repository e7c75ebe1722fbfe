/**
 * A pack has content blocks and four sorted tables. The revision table has each path's changes. The receipt table has
 * one record ("receipt") for each operation. The delta table maps each delta base to the revisions that depend on it.
 * The last table lists the content packs that the revisions refer to. The pack's "directory" lists all its blocks.
 */

import { fromBinary } from "@bufbuild/protobuf";
import { LRUCache } from "lru-cache";
import { ContentPackSchema } from "../../gen/safefile/storage/v1/pack_pb.js";
import { Cache } from "../../memory/cache.js";
import { CACHES } from "../../memory/consumers.js";
import { asHint } from "../../model/async/hint.js";
import type { RevisionId } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { WireFields } from "../../model/wire-fields.js";
import type { RevisionPeriod } from "../../storage/journal/packed.js";
import { decodeOperation } from "../../storage/journal/record-decoder.js";
import { decodeRevisionId } from "../../storage/journal/stored-delta.js";
import type { Originals } from "../../volume/store/originals.js";
import type { Volume } from "../../volume/volume.js";
import { type Block, BlockKind } from "./block.js";
import { mayHavePath, notePaths } from "./block-paths.js";
import { ChangeSearch, type WantedChange } from "./change-search.js";
import { idOfContentPack, PACKED_BYTES_MAX } from "./content-pack.js";
import { ContentReader } from "./content-reader.js";
import type { PackDependencies } from "./dependencies.js";
import { decodeContentPack, decodePath, decodePeriods } from "./entries.js";
import { BY_HASH, deltaBaseRevisionIn, isPathKey, keysOf } from "./key-order.js";
import type { PackKey } from "./keys.js";
import {
  type ContentPack,
  type CoveredRange,
  PackDamagedError,
  type PackedChange,
  type PackedPath,
  type PackRef,
} from "./pack.js";
import { PackFile, runsOf } from "./pack-file.js";
import { PackHints } from "./pack-hints.js";
import { stamped } from "./stamp.js";
import { changesInBlock, StoredChange } from "./stored-change.js";
import { StoredPath } from "./stored-path.js";
import { asKey, blocksWith, entriesInBlock, type KeyRange, type TableEntry } from "./table.js";
import type { Throttle } from "./throttle.js";
import { inThread, type Work } from "./work.js";

const DIRECTORIES_BYTES_MAX = CACHES.packDirectories.limit;
const DIRECTORY_ENTRY_BYTES = 200;
/**
 * An overhead that is added to each directory's size when it is cached. The cache is limited only by bytes, so without
 * the overhead it would collect very many tiny directories of packs that no longer exist.
 */
const DIRECTORY_BYTES_MIN = 128 * 1024;

/** The cache of decoded receipts: its capacity, and how many changes a receipt needs to be cached. */
const DECODED_MAX = 64;
const DECODED_CHANGES_MIN = 16;

/** The key range in a delta table for the bases of one path. */
export interface DeltaBaseKeys extends KeyRange {
  readonly path: FilePath;
}

export interface ScanOptions {
  /** If set, damaged blocks are reported here and skipped. A damaged directory still throws. */
  readonly onDamage?: ((error: PackDamagedError) => void) | undefined;
  readonly throttle?: Throttle | undefined;
}

export interface RevisionScan extends ScanOptions {
  /** If set, only these blocks of revisions are read. A path that also lies in another one comes in part. */
  readonly selects?: ((block: Block) => boolean) | undefined;
}

/** Reads packs. Each method may throw PackMissingError, PackDamagedError and PackRefusedError. */
export class Packs implements PackDependencies {
  readonly keys: readonly PackKey[];
  readonly work: Work;
  /** The largest content that a pack takes in. A larger one gets a content pack. Only tests change it. */
  readonly packedBytesMax: number;
  readonly hints = new PackHints();
  private readonly files = new Cache<string, PackFile>("packDirectories", {
    unitsOf: ({ blocks }) => Math.min(DIRECTORIES_BYTES_MAX / 2, directoryBytesOf(blocks)),
  });
  readonly contents: ContentReader = new ContentReader(this);
  private readonly tables = new Cache<string, Buffer>("packTables", { unitsOf: ({ buffer }) => buffer.byteLength });
  /**
   * A cache of large decoded receipts. Garbage collection looks up a receipt once for each content file of its
   * operation, and one move may have a thousand. The references are weak, so the cache needs no memory budget.
   */
  private readonly decoded = new LRUCache<string, WeakRef<OperationRecord>>({ max: DECODED_MAX });

  constructor(
    readonly volume: Volume,
    options: { readonly [Name in "keys" | "work" | "packedBytesMax"]?: Packs[Name] | undefined } = {},
    /**
     * If set, a damaged header, directory or trailer is reported here, and the pack is opened from its other parts
     * (I18).
     */
    readonly onDamage?: ((error: PackDamagedError) => void) | undefined,
    readonly originals?: Originals | undefined,
  ) {
    this.keys = options.keys ?? [];
    this.work = options.work ?? inThread;
    this.packedBytesMax = options.packedBytesMax ?? PACKED_BYTES_MAX;
  }

  /** A reader with empty caches, which finds what is on the volume now. */
  fresh(onDamage?: (error: PackDamagedError) => void): Packs {
    return new Packs(this.volume, this, onDamage);
  }

  /** As `fresh`, but it still fills the zeros of a salvaged file from its original. */
  uncached(): Packs {
    return new Packs(this.volume, this, undefined, this.originals);
  }

  /** Releases the caches of a reader from `fresh`, which would otherwise use the memory budget until they idle out. */
  [Symbol.dispose](): void {
    for (const cache of [this.files, this.contents, this.tables]) cache.clear();
  }

  /**
   * Empties the cache of content blocks. After a purge, cached blocks of replaced packs may still hold purged bytes.
   */
  emptyCaches(): void {
    this.contents.clear();
  }

  async file(ref: PackRef): Promise<PackFile> {
    try {
      const key = cacheKeyOf(ref, () => ref.name + asKey(ref.sha256));
      const file = await this.files.load(key, () => PackFile.open(this, ref));
      this.hints.noteOpened(ref, file);
      return file;
    } catch (error) {
      // A damaged head table (`.heads`) is not salvaged, since it can be rebuilt from the packs.
      if (!this.onDamage || !(error instanceof PackDamagedError) || ref.name.endsWith(".heads")) throw error;
      this.onDamage(error);
      // Cache the salvaged pack under a different key. The next call then tries a normal open again, and notices if the
      // file was restored from a backup.
      return await this.files.load(`${ref.name} salvaged`, () => PackFile.salvage(this, ref));
    }
  }

  /** Finds a change of `path` by a revision that it has recorded, by the operation that made it, or by both. */
  async find(ref: PackRef, path: FilePath, wanted: Omit<WantedChange, "path">): Promise<PackedChange | undefined> {
    return (await this.findStored(ref, path, wanted))?.decode();
  }

  /** As `find`, but undecoded. */
  async findStored(ref: PackRef, path: FilePath, { revision, operation }: Omit<WantedChange, "path">) {
    const file = await this.file(ref);
    const search = new ChangeSearch(file, { path, revision, operation });
    for (const block of search.blocks) {
      const found = search.in(await this.table(file, block), ref);
      if (!found) continue;
      this.hints.noteHit(ref);
      return found;
    }
    return undefined;
  }

  /** The newest change of `path` below `revision` that lies in a sound block. */
  async below(ref: PackRef, path: FilePath, revision: number): Promise<PackedChange | undefined> {
    const file = await this.file(ref);
    const keys = keysOf(file.order, path, 1, Math.max(0, Math.min(revision - 1, Number.MAX_SAFE_INTEGER)));
    for (const block of blocksWith(file.blocksOf(BlockKind.revisions), keys).reverse()) {
      const raw = await this.table(file, block).catch((error: unknown) => {
        if (!(error instanceof PackDamagedError)) throw error;
      });
      const entry = raw && [...entriesInBlock(raw, keys.firstKey)].findLast(({ key }) => key <= keys.lastKey);
      if (entry) return new StoredChange(entry.value, ref).decode();
    }
    return undefined;
  }

  async ranges(ref: PackRef, path: FilePath): Promise<readonly CoveredRange[]> {
    const entry = await this.entryOf(ref, path);
    return entry ? decodePath(entry.value).ranges : [];
  }

  async periods(ref: PackRef, path: FilePath): Promise<RevisionPeriod[]> {
    const entry = await this.entryOf(ref, path);
    return entry ? decodePeriods(entry.value) : [];
  }

  async path(ref: PackRef, path: FilePath): Promise<PackedPath | undefined> {
    return (await this.storedPath(ref, path))?.decode();
  }

  async storedPath(ref: PackRef, path: FilePath): Promise<StoredPath | undefined> {
    const { order } = await this.file(ref);
    const entries = await this.entries(ref, BlockKind.revisions, keysOf(order, path, 0));
    const [head, ...changes] = entries.map(({ value }) => value);
    return head && new StoredPath(ref, head, changes, true);
  }

  /**
   * Yields all paths in key order. If a damaged block had entries of a path, that path's `ranges` (its summary of held
   * and removed revisions) is empty, so that lost revisions are not mistaken for removed ones.
   */
  async *paths(ref: PackRef, scan: ScanOptions = {}): AsyncGenerator<PackedPath> {
    for await (const stored of this.storedPaths(ref, scan)) yield stored.decode();
  }

  /** As `paths`, but undecoded, to save memory. */
  async *storedPaths(ref: PackRef, scan: ScanOptions = {}): AsyncGenerator<StoredPath> {
    for await (const batch of this.storedBatches(ref, scan, 1)) yield* batch;
  }

  /** As `storedPaths`, a batch for each block. It unpacks up to `blocksAheadMax` blocks at a time. */
  async *storedBatches(ref: PackRef, scan: RevisionScan, blocksAheadMax?: number): AsyncGenerator<StoredPath[]> {
    const file = await this.file(ref);
    const incomplete = new Set<string>();
    let open: { prefix: string; head: Buffer | undefined; changes: Buffer[] } | undefined;
    const closed = ({ prefix, head, changes }: NonNullable<typeof open>) =>
      new StoredPath(ref, head, changes, !incomplete.has(prefix));
    for await (const [block, raw] of scannedInRuns(file, scan, blocksAheadMax)) {
      if (!raw) incomplete.add(file.order.prefixIn(block.firstKey));
      const next = file.blocks[block.number + 1];
      if (next?.kind === BlockKind.revisions && scan.selects?.(next) === false)
        incomplete.add(file.order.prefixIn(next.firstKey));
      const batch: StoredPath[] = [];
      for (const { key, value } of raw ? entriesInBlock(raw) : []) {
        const prefix = file.order.prefixIn(key);
        if (open?.prefix !== prefix) {
          if (open) batch.push(closed(open));
          open = { prefix, head: undefined, changes: [] };
        }
        if (isPathKey(key)) open.head = value;
        else open.changes.push(value);
      }
      yield batch;
    }
    if (open) yield [closed(open)];
  }

  /** Yields the changes of each block of revisions, undecoded. */
  async *changeBlocks(ref: PackRef, scan: RevisionScan): AsyncGenerator<[Block, StoredChange[]]> {
    for await (const [block, raw] of scannedInRuns(await this.file(ref), scan, undefined))
      if (raw) yield [block, changesInBlock(raw, ref)];
  }

  async hasDeltas(ref: PackRef): Promise<boolean> {
    return (await this.file(ref)).blocksOf(BlockKind.loans).length > 0;
  }

  /** The revisions of this pack that are deltas against `deltaBases`. Reads each block at most once. */
  async deltas(
    ref: PackRef,
    deltaBases: readonly DeltaBaseKeys[],
  ): Promise<{ path: FilePath; revision: number; dependent: RevisionId }[]> {
    const file = await this.file(ref);
    const found = [];
    for (const block of file.blocksOf(BlockKind.loans)) {
      const wanted = blocksWith(deltaBases, block);
      if (wanted.length === 0) continue;
      for (const { key, value } of entriesInBlock(await this.table(file, block), wanted[0]!.firstKey)) {
        if (key > wanted.at(-1)!.lastKey) break;
        for (const { path } of blocksWith(wanted, { firstKey: key, lastKey: key })) {
          const dependent = decodeRevisionId(new WireFields(value));
          found.push({ path, revision: deltaBaseRevisionIn(key), dependent });
        }
      }
    }
    return found;
  }

  /** Yields the content packs that a pack refers to. */
  async *contentPacks(ref: PackRef, scan: ScanOptions = {}): AsyncGenerator<ContentPack> {
    const file = await this.file(ref);
    for (const block of file.blocksOf(BlockKind.contentPacks)) {
      const raw = await scanned(file, block, scan);
      for (const { value } of raw ? entriesInBlock(raw) : [])
        yield decodeContentPack(fromBinary(ContentPackSchema, value), ref);
    }
  }

  /** The content pack `name`, if this pack refers to it. */
  async contentPack(ref: PackRef, name: string): Promise<ContentPack | undefined> {
    const key = idOfContentPack({ name });
    const [entry] = await this.entries(ref, BlockKind.contentPacks, { firstKey: key, lastKey: key });
    return entry && decodeContentPack(fromBinary(ContentPackSchema, entry.value), ref);
  }

  async receipt(ref: PackRef, operation: OperationId): Promise<OperationRecord | undefined> {
    const [entry] = await this.entries(ref, BlockKind.receipts, { firstKey: operation, lastKey: operation });
    if (!entry) return undefined;
    const key = `${ref.name}/${operation}`;
    const receipt = this.decoded.get(key)?.deref() ?? stamped(decodeOperation(entry.value), ref);
    if (receipt.changes.length >= DECODED_CHANGES_MIN) this.decoded.set(key, new WeakRef(receipt));
    return receipt;
  }

  /** The parts of the receipt of a large transaction that this pack has. */
  async *receiptParts(ref: PackRef, operation: OperationId): AsyncGenerator<OperationRecord> {
    for (const { value } of await this.entries(ref, BlockKind.receipts, {
      firstKey: operation,
      lastKey: `${operation}/~`,
    }))
      yield stamped(decodeOperation(value), ref);
  }

  /** Yields all receipts, in the lexicographic order of their operation ids. */
  async *receipts(ref: PackRef, scan: ScanOptions = {}): AsyncGenerator<OperationRecord> {
    const file = await this.file(ref);
    for (const block of file.blocksOf(BlockKind.receipts)) {
      const raw = await scanned(file, block, scan);
      for (const { value } of raw ? entriesInBlock(raw) : []) yield stamped(decodeOperation(value), ref);
    }
  }

  /** Reads a block of a table through the cache. */
  table(file: PackFile, block: Block): Promise<Buffer> {
    return this.tables.load(tableKeyOf(file, block), () => file.read(block));
  }

  tableIfCached(file: PackFile, block: Block): Buffer | undefined {
    return this.tables.get(tableKeyOf(file, block));
  }

  read(...range: Parameters<ContentReader["read"]>): AsyncGenerator<Uint8Array> {
    return this.contents.read(...range);
  }

  /** The path's metadata entry in the revision table, which is stored as revision 0. */
  private async entryOf(ref: PackRef, path: FilePath): Promise<TableEntry | undefined> {
    const file = await this.file(ref);
    const keys = keysOf(file.order, path, 0, 0);
    for (const block of blocksWith(file.blocksOf(BlockKind.revisions), keys)) {
      if (!mayHavePath(block, keys.firstKey)) continue;
      const raw = await this.table(file, block);
      const [entry] = entriesInBlock(raw, keys.firstKey);
      if (entry?.key === keys.firstKey) return entry;
      notePaths(block, raw);
    }
    return undefined;
  }

  private async entries(ref: PackRef, kind: BlockKind, keys: KeyRange): Promise<TableEntry[]> {
    const file = await this.file(ref);
    const found: TableEntry[] = [];
    for (const block of blocksWith(file.blocksOf(kind), keys))
      for (const entry of entriesInBlock(await this.table(file, block), keys.firstKey)) {
        if (entry.key > keys.lastKey) break;
        found.push(entry);
      }
    return found;
  }
}

// The key uses the offset, because block numbers can be ambiguous. In a salvaged pack, the placeholder for an unreadable
// part may have the number of a real block.
const tableKeyOf = (file: PackFile, block: Block): string =>
  cacheKeyOf(block, () => `${file.ref.name}/${block.offset}/${block.length}`);

const cacheKeys = new WeakMap<PackRef | Block, string>();

/** Memoizes cache keys: V8 hashes every new string, and a tree walk looks up the same few keys many times per path. */
function cacheKeyOf(of: PackRef | Block, make: () => string): string {
  const known = cacheKeys.get(of);
  if (known) return known;
  const key = make();
  cacheKeys.set(of, key);
  return key;
}

/** For `Packs.deltas`: the keys of the revisions `first` to `last` of each path, sorted. No path may come twice. */
export function deltaBaseKeysOf(
  deltaBases: readonly { path: FilePath; first: number; last: number }[],
): DeltaBaseKeys[] {
  // A key in the delta table is the base's key followed by the dependent's key. So the entries for the base `last` sort
  // after its plain key, and the range must extend to the key of `last + 1`.
  const keys = deltaBases.map(({ path, first, last }) => ({ path, ...keysOf(BY_HASH, path, first, last + 1) }));
  return keys.sort((left, right) => (left.firstKey < right.firstKey ? -1 : 1));
}

const directoryBytesOf = (blocks: readonly Block[]): number =>
  blocks.reduce(
    (sum, { firstKey, sources }) => sum + DIRECTORY_ENTRY_BYTES + 2 * firstKey.length + 8 * (sources?.length ?? 0),
    DIRECTORY_BYTES_MIN,
  );

/** A read takes several turns of the event loop, in each of which the scan has a slice. */
const RUNS_AHEAD = 3;
/** To unpack so many runs costs less than to start a thread. */
const RUNS_INLINE_MAX = 32;

/** `scanned` for the blocks of revisions. The next runs of blocks are unpacked while the caller works on this one. */
async function* scannedInRuns(file: PackFile, scan: RevisionScan, blocksMax: number | undefined) {
  const all = file.blocksOf(BlockKind.revisions);
  const runs = runsOf(scan.selects ? all.filter(scan.selects) : all, blocksMax);
  const isLarge = runs.length > RUNS_INLINE_MAX;
  // The blocks of a run that fails are read one by one, which uses their parity, and finds the one at fault.
  const read = (run: readonly Block[] = []) => (run.length > 1 ? asHint(file.readRun(run, isLarge)) : undefined);
  const ahead = runs.slice(0, RUNS_AHEAD).map(read);
  try {
    for (const [at, run] of runs.entries()) {
      const raws = await ahead.shift();
      ahead.push(read(runs[at + RUNS_AHEAD]));
      for (const [index, block] of run.entries()) {
        if (raws) await scan.throttle?.spend(block.length);
        yield [block, raws?.[index] ?? (await scanned(file, block, scan))] as const;
      }
    }
  } finally {
    await Promise.all(ahead);
  }
}

/** Reads a block without the cache, which a scan would thrash. Undefined for a skipped, damaged block. */
async function scanned(file: PackFile, block: Block, { onDamage, throttle }: ScanOptions): Promise<Buffer | undefined> {
  await throttle?.spend(block.length);
  try {
    return await file.read(block);
  } catch (error) {
    if (!(onDamage && error instanceof PackDamagedError)) throw error;
    onDamage(error);
    return undefined;
  }
}
