import { BackupVersionError } from "../../errors/index.js";
import { Cache } from "../../memory/cache.js";
import { Emitter } from "../../model/async/emitter.js";
import { asHint } from "../../model/async/hint.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import {
  type ChangeKey,
  type Gap,
  gapAt,
  type HeadEntry,
  type Packed,
  type PackedReceipt,
  type RevisionPeriod,
} from "../../storage/journal/packed.js";
import type { Checkpoint } from "../../storage/journal/record.js";
import { ContentCorruptError, ownerOf, type PackedContents, type StoredBytes } from "../../storage/objects/store.js";
import { Originals } from "../../volume/store/originals.js";
import { HeadTables } from "../heads/head-tables.js";
import { type ListedPack, type Manifest, newestPackFirst, packsOf, spanning } from "../manifest/manifest.js";
import { type Manifests, numberOf } from "../manifest/manifests.js";
import { isContentPack, wholeContentPackIn } from "../packs/content-pack.js";
import { DigestCheck } from "../packs/digest-check.js";
import { firstOf, fromPack, ignorePackDamage, isPackDamage } from "../packs/failures.js";
import { isDelta, type PackedBody, type PackedChange, type Piece } from "../packs/pack.js";
import { bodySeenOf, changeIn, heldIn, isListedIn, joinRanges, recordOf } from "../packs/packed-change.js";
import { Packs, type ScanOptions } from "../packs/packs.js";
import { contentFileAt } from "../packs/sealed-objects.js";
import { EarlierPacks } from "./earlier-packs.js";
import { isScattered, Layouts } from "./layouts.js";
import { fromReceipt, withBlanks, withoutBlanks } from "./receipt.js";
import { RevisionAt } from "./revision-at.js";
import { locatedChangeOf, TreeReader } from "./tree-reader.js";

/**
 * Reads records and contents from the packs that the manifest names. Compaction may replace a pack at any moment, so a
 * failure is reported only if the generation is unchanged, and is retried otherwise (H6).
 */
export class Archive implements Packed, PackedContents {
  readonly packs: Packs;
  readonly tables: HeadTables;
  private readonly gaps = new Cache<string, readonly Gap[]>("gaps", { unitsOf: (gaps) => 4 + gaps.length });
  private layouts: Layouts | undefined;
  /** Names each pack in which a read has met damage, so that the mirror can replace it. */
  readonly suspected = new Emitter<[pack: string]>();

  constructor(
    readonly manifests: Manifests,
    packs: Packs,
    /** Called, possibly repeatedly, for damage that a read has skipped (I18). */
    readonly onDamage: (error: unknown) => void = () => undefined,
  ) {
    const passOver = (error: unknown) => onDamage(fromPack(this.noted(error)));
    this.packs = new Packs(packs.volume, packs, passOver, new Originals(packs.volume));
    this.tables = new HeadTables(manifests, this.packs);
  }

  private get known(): Manifest {
    return this.manifests.known.manifest;
  }

  /** Resolves the delta chains of `manifest`. Calls for the cached manifest share what they have read. */
  layoutsOf(manifest = this.known): Layouts {
    if (manifest !== this.known) return new Layouts(this.packs, manifest);
    if (this.layouts?.manifest !== manifest) this.layouts = new Layouts(this.packs, manifest);
    return this.layouts;
  }

  /** Reads batches of records from the packs of `manifest`. */
  reader(manifest = this.known): TreeReader {
    return new TreeReader(this.packs, manifest);
  }

  get isCutPending(): boolean {
    const { instant } = this.known;
    return instant !== undefined && instant.struck === undefined;
  }

  get generation(): number {
    return this.known.generation;
  }

  async refresh(): Promise<number> {
    return (await this.manifests.current()).manifest.generation;
  }

  markOf(incarnation: IncarnationId): Checkpoint | undefined {
    const journal = this.known.journals[incarnation];
    return journal && { at: journal.at, isFinal: journal.isOver, foreignAborts: journal.foreignAborts };
  }

  incarnations(): IncarnationId[] {
    return Object.keys(this.known.journals) as IncarnationId[];
  }

  mayHave(operation: OperationId): boolean {
    return packsOf(this.known, operation).length > 0;
  }

  find(operation: OperationId, path?: FilePath, revision?: number): Promise<OperationRecord | undefined> {
    return this.withManifestRetry(async (manifest) => {
      if (!path) return await this.receipt(manifest, operation).then((record) => record && withoutBlanks(record));
      const wanted = revision ? { revision } : { operation };
      const found = await this.changeIn(manifest, operation, path, wanted);
      return found?.record.operation === operation ? recordOf(found) : undefined;
    });
  }

  /** The change that made a revision, with the location of its bytes. Undefined if it is lost. */
  changeAt({ operation, path, revision }: RevisionId) {
    return this.withManifestRetry(async (manifest) => {
      const found = await this.changeIn(manifest, operation, path, { revision });
      return found?.record.operation === operation ? locatedChangeOf(found) : undefined;
    });
  }

  async findAll(wanted: readonly ChangeKey[]): Promise<(OperationRecord | undefined)[]> {
    return (await this.reader().changes(wanted)).map((found) => found?.record);
  }

  private changeIn(manifest: Manifest, operation: OperationId, path: FilePath, wanted: Parameters<Packs["find"]>[2]) {
    const likely = this.packs.hints.likeliest(manifest.packs, path, spanning(operation));
    return firstOf(likely, (pack) => this.packs.find(pack, path, wanted));
  }

  async *partsOf(operation: OperationId): AsyncGenerator<OperationRecord> {
    const { packs } = this;
    const seen = new Set<number>();
    const parts = this.throughAll(
      (pack) => packs.receiptParts(pack, operation),
      (all) => packsOf({ ...this.known, packs: [...all] }, operation),
    );
    for await (const stored of parts) {
      const part = stored.large?.part ?? 0;
      if (!seen.has(part)) yield fromReceipt(stored).record;
      seen.add(part);
    }
  }

  largeSince(generation: number): AsyncGenerator<OperationRecord> {
    const { packs } = this;
    return this.throughAll(async function* (pack, scan) {
      if (!pack.largeMs || numberOf(pack.name) < generation) return;
      for await (const receipt of packs.receipts(pack, scan))
        if (receipt.large && receipt.requestId) yield fromReceipt(receipt).record;
    });
  }

  at(path: FilePath, revision: number): Promise<OperationRecord | undefined> {
    return this.withManifestRetry(async ({ packs }) => {
      const likely = this.packs.hints.likeliest(packs, path);
      const found = await firstOf(likely, (pack) => this.packs.find(pack, path, { revision }));
      return found && recordOf(found);
    });
  }

  headOf(path: FilePath): Promise<HeadEntry | undefined> {
    return this.withManifestRetry((manifest) => this.tables.find(manifest, path));
  }

  headsOf(paths: readonly FilePath[]): Promise<(HeadEntry | undefined)[]> {
    return this.withManifestRetry((manifest) => this.tables.findAll(manifest, paths));
  }

  async revisionAt(path: FilePath, generation: number, onDoubt?: () => void): Promise<number> {
    if (this.generation < generation) await this.refresh();
    for (;;) {
      const { manifest, revision, search } = await this.withManifestRetry(async (manifest) => {
        const head = await this.tables.find(manifest, path);
        if (!head || manifest.generation <= generation) return { manifest, revision: head?.revision ?? 0 };
        const timeOf = () => asHint(this.manifests.catalogOf(manifest).timeOf(path, generation));
        const search = new RevisionAt(this.packs, manifest, path, generation, timeOf);
        return { manifest, revision: await search.from(head), search };
      });
      if (!search?.hasMetDamage) return revision;
      if ((await this.refresh()) !== manifest.generation) continue;
      if (revision > search.newestVisible) onDoubt?.();
      return revision;
    }
  }

  async *headsIn(tree: string, after = ""): AsyncGenerator<HeadEntry> {
    for (let last = after; ; ) {
      const manifest = this.known;
      try {
        for await (const entry of this.tables.within(manifest, tree, last)) {
          last = entry.path;
          yield entry;
        }
        return;
      } catch (error) {
        if ((await this.refresh()) === manifest.generation) throw fromPack(error);
      }
    }
  }

  async below(path: FilePath, revision: number) {
    for (;;) {
      const generation = await this.refresh();
      let [newest, covered]: [PackedChange | undefined, number] = [undefined, 0];
      for (const pack of this.packs.hints.candidates(this.known.packs, path)) {
        const found = await this.packs.below(pack, path, revision).catch(ignorePackDamage);
        if (found && (!newest || changeIn(found).revision > changeIn(newest).revision)) newest = found;
        for (const { last } of (await this.packs.ranges(pack, path).catch(ignorePackDamage)) ?? [])
          if (last < revision) covered = Math.max(covered, last);
      }
      if ((await this.refresh()) === generation) return { record: newest && recordOf(newest), covered };
    }
  }

  /**
   * The revision ranges of `path` that retention has removed. Damaged packs are skipped, so a revision whose removal
   * only such a pack records is reported as damaged instead of removed.
   */
  async gapsOf(path: FilePath, freshness?: "known"): Promise<readonly Gap[]> {
    if (!freshness) await this.refresh();
    for (;;) {
      const { generation, packs } = this.known;
      const withGaps = packs.filter(({ hasGaps }) => hasGaps);
      const key = `${generation} ${path}`;
      const cached = withGaps.length === 0 ? [] : this.gaps.get(key);
      if (cached) return cached;
      const found: Gap[] = [];
      let isWhole = true;
      for (const pack of this.packs.hints.candidates(withGaps, path)) {
        try {
          for (const { first, last, firstTimeMs, isRemoved } of await this.packs.ranges(pack, path))
            if (isRemoved) found.push({ first, last, fromMs: firstTimeMs });
        } catch (error) {
          if (!isPackDamage(error)) throw fromPack(error);
          isWhole = false;
        }
      }
      const gaps = joinRanges(found, () => true);
      if (isWhole) this.gaps.set(key, gaps);
      if (isWhole || (await this.refresh()) === generation) return gaps;
    }
  }

  async periodsOf(path: FilePath): Promise<RevisionPeriod[]> {
    // Periods (revision ranges with their times) only speed up searches by time, so unreadable packs are skipped.
    const found: RevisionPeriod[] = [];
    for (const pack of this.packs.hints.candidates(this.known.packs, path))
      found.push(...(await this.packs.periods(pack, path).catch(() => [])));
    return found.sort((left, right) => right.last - left.last);
  }

  since(incarnation: IncarnationId, sequence: number): AsyncGenerator<PackedReceipt> {
    const { packs } = this;
    return this.throughAll(async function* (pack, scan) {
      if ((pack.spans[incarnation]?.record ?? 0) <= sequence) return;
      for await (const stored of packs.receipts(pack, scan)) {
        const receipt = fromReceipt(stored);
        if (stored.operation.startsWith(incarnation) && receipt.sequence > sequence) yield receipt;
      }
    });
  }

  newest(): AsyncGenerator<OperationRecord> {
    const { packs } = this;
    return this.throughAll(async function* (pack, scan) {
      for await (const { changes } of packs.paths(pack, scan)) for (const { record } of changes) yield record;
    }, newestPackFirst);
  }

  requests(timeMs: number): AsyncGenerator<OperationRecord> {
    const { packs } = this;
    return this.throughAll(async function* (pack, scan) {
      if (pack.requestMs === 0 || pack.requestMs < timeMs) return;
      for await (const receipt of packs.receipts(pack, scan))
        if (receipt.requestId && receipt.timeMs >= timeMs) yield { ...receipt, changes: [] };
    });
  }

  async holds(content: Content): Promise<boolean> {
    await this.refresh();
    const { volume } = this.packs;
    for (;;) {
      const { generation } = this.known;
      const pieces = await this.withManifestRetry((manifest) => this.piecesOf(manifest, content));
      if (!pieces) return false;
      let isWhole = true;
      for (const { name, sizeBytes } of new Set(pieces.map(({ pack }) => pack).filter(isContentPack)))
        isWhole &&= (await volume.stat(volume.control(name)))?.sizeBytes === sizeBytes;
      if (isWhole || (await this.refresh()) === generation) return isWhole;
    }
  }

  async fileOf(content: StoredBytes): Promise<string | undefined> {
    if (content.sizeBytes <= this.packs.packedBytesMax) return undefined;
    return await this.withManifestRetry(async (manifest) => {
      const pack = wholeContentPackIn((await this.piecesOf(manifest, content)) ?? []);
      // A content pack under an earlier key is not passed on. One with a damaged directory could not be opened alone.
      if (!pack || pack.keyId !== this.packs.keys[0]?.id) return undefined;
      using reader = this.packs.fresh();
      return (await contentFileAt(reader, pack.name, content).catch(ignorePackDamage))?.name;
    });
  }

  isScattered(content: Content): Promise<boolean> {
    return this.withManifestRetry(async (manifest) => {
      const body = await this.bodyOf(manifest, content);
      return isDelta(body) && isScattered(await this.layoutsOf(manifest).of(body), content.sizeBytes);
    });
  }

  async *read(content: Content, from: number, to: number, skipsDigest = false): AsyncGenerator<Uint8Array> {
    const digest = skipsDigest ? undefined : DigestCheck.of(content, from, to);
    const seen = bodySeenOf(content);
    if (!seen) await this.refresh();
    for (let position = from; ; ) {
      const manifest = this.known;
      try {
        const body = seen && isListedIn(manifest, seen) ? seen : await this.bodyOf(manifest, content);
        const pieces = isDelta(body) ? await this.layoutsOf(manifest).piecesOf(body) : body;
        const chunks =
          pieces !== "lost"
            ? this.packs.read(content, pieces, position, to - position, { digest })
            : this.readLost(content, position, to);
        for await (const chunk of chunks) {
          position += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        if ((await this.refresh()) !== manifest.generation) continue;
        this.noted(error);
        throw isPackDamage(error) ? new ContentCorruptError(error.message) : fromPack(error);
      }
    }
  }

  /** Reads a content that no listed pack has from the pack that a rewrite has replaced, or throws why it is missing. */
  private async *readLost(content: Content, from: number, to: number): AsyncGenerator<Uint8Array> {
    const location = await this.locationOf(this.known, content);
    if (location && gapAt(await this.gapsOf(location.path), location.revision))
      throw new BackupVersionError({ path: location.path, revision: location.revision });
    if (location && this.known.keptForRepair.length > 0) {
      using earlier = await EarlierPacks.open(this.packs, this.known);
      const copy = await earlier.copyOf({ ...location, content });
      if (copy) return yield* copy(from, to);
    }
    const object = "object" in content.body && !content.body.packed && content.body.object;
    throw new ContentCorruptError(object ? `object ${object} is missing` : "no pack has its bytes");
  }

  /** Finds the change that a content belongs to, from its object name: an operation id and the index of a change. */
  private async locationOf(manifest: Manifest, { body }: StoredBytes) {
    if (!("object" in body)) return undefined;
    const owner = ownerOf(body.object);
    if (!owner) return undefined;
    const change = body.packed ?? (await this.receipt(manifest, owner.operation))?.changes[owner.part];
    return change && { operation: owner.operation, path: change.path, revision: change.revision };
  }

  private async piecesOf(manifest: Manifest, content: StoredBytes): Promise<readonly Piece[] | undefined> {
    const body = await this.bodyOf(manifest, content);
    const pieces = isDelta(body) ? await this.layoutsOf(manifest).piecesOf(body) : body;
    return pieces === "lost" ? undefined : pieces;
  }

  /** Where the packs store a content. Returns "lost" if it is recorded as lost, or if no pack has it. */
  private async bodyOf(manifest: Manifest, content: StoredBytes): Promise<PackedBody> {
    const location = await this.locationOf(manifest, content);
    if (!location) return "lost";
    const { operation, path, revision } = location;
    const found = await this.changeIn(manifest, operation, path, { revision });
    const kept = found ? heldIn(found).filter(({ body }) => body !== "lost") : [];
    return kept.findLast((each) => sameBytes(each.content.sha256, content.sha256))?.body ?? "lost";
  }

  /** The receipt of `operation` in the packs of `manifest`, with its blanks. Throws pack errors. */
  async receipt(manifest: Manifest, operation: OperationId): Promise<OperationRecord | undefined> {
    const packs = packsOf(manifest, operation);
    const stored = await firstOf(packs, (pack) => this.packs.receipt(pack, operation));
    if (stored) return withBlanks(stored).record;
    // A large transaction's receipt has several parts, and the lookup above finds only part 0, which may be removed.
    for (const pack of packs.filter(({ largeMs }) => largeMs !== undefined))
      for await (const part of this.packs.receiptParts(pack, operation)) return withBlanks(part).record;
    return undefined;
  }

  /** Calls `read` with the cached manifest. If it fails and the manifest has a new generation, retries with that. */
  async withManifestRetry<T>(read: (manifest: Manifest) => Promise<T>): Promise<T> {
    for (;;) {
      const manifest = this.known;
      try {
        return await read(manifest);
      } catch (error) {
        if ((await this.refresh()) === manifest.generation) throw fromPack(this.noted(error));
      }
    }
  }

  private noted(error: unknown): unknown {
    if (isPackDamage(error)) this.suspected.emit(error.pack);
    return error;
  }

  /**
   * Calls `read` for each pack, including those added meanwhile. After a concurrent merge, items may come twice.
   * `onDamage` is called if damaged entries are skipped.
   */
  async *throughAll<T>(
    read: (pack: ListedPack, scan: ScanOptions) => AsyncIterable<T>,
    sorted = (packs: readonly ListedPack[]) => packs,
    onDamage?: () => void,
  ): AsyncGenerator<T> {
    const passOver = (error: unknown): void => {
      this.onDamage(fromPack(this.noted(error)));
      onDamage?.();
    };
    const done = new Set<string>();
    for (await this.refresh(); ; ) {
      const pack = sorted(this.known.packs).find(({ name }) => !done.has(name));
      if (!pack) return;
      done.add(pack.name);
      try {
        yield* read(pack, { onDamage: passOver });
      } catch (error) {
        await this.refresh();
        if (!this.known.packs.some(({ name }) => name === pack.name)) continue;
        if (!isPackDamage(error)) throw fromPack(error);
        passOver(error);
      }
    }
  }
}
