import { eachOf } from "../../model/async/each.js";
import { Emitter } from "../../model/async/emitter.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import { changeOf, contentAt } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Store } from "../../storage/objects/store.js";
import type { Head } from "../../storage/protocol/heads.js";
import { cancellable } from "../../volume/cancellation.js";
import type { BackupCheck, BackupChecks } from "../../write/pipeline/backup-check.js";
import { type Block, BlockKind } from "../packs/block.js";
import { keysOf } from "../packs/key-order.js";
import { isDelta, type PackRef, type Piece } from "../packs/pack.js";
import type { PackFile } from "../packs/pack-file.js";
import { bodySeenOf, isListedIn } from "../packs/packed-change.js";
import { blocksWith } from "../packs/table.js";
import type { Archive } from "./archive.js";
import { CheckedBlocks } from "./checked-blocks.js";
import { piecesIn } from "./layouts.js";
import type { PackedCopy } from "./packed-copies.js";
import { readsBack } from "./reads-back.js";

/** A read this shortly before an operation counts for it. The page cache would answer a second read anyway. */
const FRESH_MS = 1_000;
/** What one operation reads in any case: about ten seconds of a slow disk. */
const READ_BYTES_MAX = 1024 ** 3;
/** How long a verification stands for the reads beyond that: twice the default of `verifyMs`. */
const VERIFIED_MS_MAX = 14 * 24 * 3_600_000;
/** Neighbouring records that are asked for together share a read. */
const RECORDS_PARALLEL = 64;
const BLOCKS_PARALLEL = 2;
const BATCH_BLOCKS_PARALLEL = 32;

export interface BulkBackupCheck extends BackupCheck {
  /** The copies that are known to read back. `isSound` must judge the others, and reports their damage. */
  soundAmong(copies: readonly PackedCopy[]): Promise<Set<PackedCopy>>;
}

interface Reading {
  /** Reads since this time of the monotonic clock are not repeated. */
  readonly sinceMs: number;
  readonly signal: AbortSignal;
}

/**
 * Checks the stored copy of a path's newest revision (its head) before the live file is destroyed, because that file
 * may be the last sound copy (I4). It reads all that a restore would need: the record, the bytes, and the same of each
 * delta base. The replica's caches only say where those lie, since they outlast damage on the volume.
 */
export class StoredHeads implements BackupChecks {
  readonly damaged = new Emitter<[head: RevisionId]>();
  private readonly blocks: CheckedBlocks;
  /** When this replica last found damage. An earlier verification no longer stands for a read. */
  private damagedMs = 0;

  constructor(
    private readonly archive: Archive,
    private readonly journals: Journals,
    private readonly store: Store,
    /** When the whole store was last known to be sound. */
    private readonly soundMs: () => Promise<number>,
    private readonly readBytesMax = READ_BYTES_MAX,
  ) {
    this.blocks = new CheckedBlocks(archive.packs);
  }

  begin(signal: AbortSignal): BulkBackupCheck {
    const reading = { sinceMs: performance.now() - FRESH_MS, signal };
    let leftBytes = this.readBytesMax;
    let soundMs: Promise<number> | undefined;
    const isSound = async ({ record: { operation }, change: { path, revision, content } }: Head): Promise<boolean> => {
      if (!content) return true;
      const isInRecord = "inline" in content.body && !this.archive.mayHave(operation);
      if (isInRecord && (await this.journals.readsBackFromOpen(operation, reading.sinceMs))) return true;
      if (content.sizeBytes <= leftBytes) leftBytes -= content.sizeBytes;
      else {
        soundMs ??= this.soundMs();
        if (this.isRecent(await soundMs)) return true;
      }
      return await this.check({ operation, path, revision }, content, reading);
    };
    const soundAmong = async (copies: readonly PackedCopy[]): Promise<Set<PackedCopy>> => {
      let sizeBytes = 0;
      const read = copies.filter((copy) => {
        const fits = sizeBytes + copy.sizeBytes <= leftBytes;
        if (fits) sizeBytes += copy.sizeBytes;
        return fits;
      });
      if (!(await asHint(this.areCopiesSound(read, reading)))) return new Set();
      leftBytes -= sizeBytes;
      return new Set(read);
    };
    return { isSound, soundAmong };
  }

  /** Reads each block of the records and the bytes once. */
  private async areCopiesSound(copies: readonly PackedCopy[], { sinceMs, signal }: Reading): Promise<boolean> {
    const files = new Map<PackRef, PackFile>();
    const open = async (pack: PackRef) => files.set(pack, await this.archive.packs.file(pack)).get(pack)!;
    const blocks = new Map<Block, PackFile>();
    for (const { records, pieces } of copies) {
      for (const { id, pack } of records) {
        const file = files.get(pack) ?? (await open(pack));
        const found = blocksOfRecord(file, id);
        if (found.length === 0) return false;
        for (const block of found) blocks.set(block, file);
      }
      for (const piece of pieces) {
        const file = files.get(piece.pack) ?? (await open(piece.pack));
        const block = file.blocks[piece.block];
        if (block?.kind !== BlockKind.contents) return false;
        blocks.set(block, file);
      }
      const yielded = yieldIfDue();
      if (yielded) await yielded;
    }
    return await every([...blocks], BATCH_BLOCKS_PARALLEL, async ([block, file]) => {
      signal.throwIfAborted();
      return await this.blocks.isSound(file, block, sinceMs);
    });
  }

  private isRecent(soundMs: number): boolean {
    return soundMs > this.damagedMs && Math.abs(Date.now() - soundMs) < VERIFIED_MS_MAX;
  }

  private async check(head: RevisionId, content: Content, reading: Reading): Promise<boolean> {
    for (;;) {
      const { generation } = this.archive;
      if (await readsBack(() => this.isChainSound(head, content, reading))) return true;
      // Compaction may have moved the revision meanwhile (H6).
      if ((await this.archive.refresh()) === generation) break;
      reading.signal.throwIfAborted();
    }
    this.damagedMs = Date.now();
    this.damaged.emit(head);
    return false;
  }

  /** Follows the deltas in the journals down to a whole content or a pack. */
  private async isChainSound(head: RevisionId, content: Content, reading: Reading): Promise<boolean> {
    const { archive, journals } = this;
    const { manifest } = archive.manifests.known;
    const seen = bodySeenOf(content);
    const pieces = seen && !isDelta(seen) && isListedIn(manifest, seen) ? seen : [];
    if (pieces[0] && !pieces.some(({ object }) => object))
      return (await this.isRecordSound(pieces[0].pack, head, reading)) && (await this.arePiecesSound(pieces, reading));
    const journaled: OperationId[] = [];
    for (let [id, sha256] = [head, content.sha256]; ; ) {
      // The pack comes first: a journal's record stays in the cache after its segment is gone.
      let isSound = archive.mayHave(id.operation) ? await this.isPackedSound(id, sha256, reading) : undefined;
      if (isSound === undefined) {
        const record = await journals.find(id.operation, id.path, id.revision);
        const change = record && changeOf(record, id.path);
        const found = change && contentAt(change, id.revision);
        if (!found || !sameBytes(found.sha256, sha256)) return false;
        journaled.push(id.operation);
        if ("own" in found.body) {
          [id, sha256] = [found.body.delta.deltaBase, found.body.delta.baseSha256];
          continue;
        }
        if ("object" in found.body) await cancellable(reading.signal, () => this.store.check(found));
        isSound = true;
      }
      return isSound && (await every(journaled, RECORDS_PARALLEL, (each) => journals.readsBack(each, reading.sinceMs)));
    }
  }

  /** Undefined if no pack has the revision. */
  private async isPackedSound(id: RevisionId, sha256: Uint8Array, reading: Reading): Promise<boolean | undefined> {
    const { place, runs, deltaBases, places, damage } = await this.archive.layoutsOf().at(id);
    if (damage) throw damage;
    if (!place) return undefined;
    if (place.isLost || !sameBytes(place.sha256, sha256)) return false;
    if (!(await this.isRecordSound(place.pack, id, reading))) return false;
    for (const [at, base] of places.entries())
      if (!base || !(await this.isRecordSound(base.pack, deltaBases[at]!, reading))) return false;
    const pieces = piecesIn(runs);
    return pieces !== undefined && (await this.arePiecesSound(pieces, reading));
  }

  private async isRecordSound(pack: PackRef, id: RevisionId, { sinceMs }: Reading): Promise<boolean> {
    const file = await this.archive.packs.file(pack);
    const blocks = blocksOfRecord(file, id);
    for (const block of blocks) if (!(await this.blocks.isSound(file, block, sinceMs))) return false;
    return blocks.length > 0;
  }

  private arePiecesSound(pieces: readonly Piece[], { sinceMs, signal }: Reading): Promise<boolean> {
    const { packs } = this.archive;
    const distinct = new Map(pieces.map((piece) => [piece.object ?? `${piece.pack.name}/${piece.block}`, piece]));
    return every([...distinct.values()], BLOCKS_PARALLEL, async (piece) => {
      signal.throwIfAborted();
      if (piece.deltaBase) return await packs.contents.checkLoose(piece, piece.deltaBase).then(() => true);
      const file = await packs.file(piece.pack);
      const block = file.blocks[piece.block];
      return block?.kind === BlockKind.contents && (await this.blocks.isSound(file, block, sinceMs));
    });
  }
}

/** A revision that another program made lies in the record of the next one. */
const blocksOfRecord = (file: PackFile, { path, revision }: RevisionId): Block[] =>
  blocksWith(file.blocksOf(BlockKind.revisions), keysOf(file.order, path, revision, revision + 1));

/** Begins no further test after one has failed. */
async function every<T>(items: readonly T[], parallel: number, test: (item: T) => Promise<boolean>): Promise<boolean> {
  let isTrue = true;
  await eachOf(items, parallel, async (item) => {
    if (isTrue && !(await test(item))) isTrue = false;
  });
  return isTrue;
}
