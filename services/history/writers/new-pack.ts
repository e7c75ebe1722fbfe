import { VolumeUnavailableError } from "../../errors/index.js";
import { entriesOf } from "../../index/redis/entries.js";
import type { ChunkList } from "../../model/chunk-list.js";
import type { Content } from "../../model/content.js";
import { isFromBase, lengthOf, type RevisionId } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { HeadEntry, PackedReceipt } from "../../storage/journal/packed.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { openFormat } from "../../storage/protocol/format.js";
import { mayUseReserve } from "../../volume/reserve/reserve-use.js";
import { unlessUnreadable } from "../../volume/unreadable.js";
import type { HistoryDependencies } from "../dependencies.js";
import {
  joinedSpan,
  type ListedPack,
  type ListedTable,
  type Manifest,
  type PackTally,
  type Span,
  type Times,
  totalsOf,
  widened,
} from "../manifest/manifest.js";
import { operationOfPack, piecesOfContentPack } from "../packs/content-pack.js";
import { checkContentPack } from "../packs/content-pack-check.js";
import { ignorePackDamage, isPackDamage } from "../packs/failures.js";
import { BY_PATH } from "../packs/key-order.js";
import { ContentMismatchError, type ContentPack, type CoveredRange, type PackedChange } from "../packs/pack.js";
import { changeIn, externalOf, joinRanges } from "../packs/packed-change.js";
import { contentFileAt } from "../packs/sealed-objects.js";
import { asKey } from "../packs/table.js";
import type { Throttle } from "../packs/throttle.js";
import { type AddedBody, PackWriter } from "../packs/writer.js";
import { assertKeys, PackKeyError } from "../store/locked-packs.js";
import { outlineOf, toReceipt } from "../store/receipt.js";
import { NewContents } from "./new-contents.js";
import { commitPacks, discard, newTable, rowsOf } from "./new-table.js";
import { periodsOf } from "./periods.js";

/** An optimistic-concurrency conflict: another writer has changed the manifest. Retry from the new one. */
export class OvertakenError extends Error {
  constructor() {
    super("another call or replica has changed the history meanwhile");
  }
}

export type Bytes = () => AsyncIterable<Uint8Array>;

/** The revisions that the only change of `record` made. */
export function revisionRangeOf(record: OperationRecord): CoveredRange {
  const change = changeIn({ record });
  const [oldest] = entriesOf(record, change);
  const { baseRevision, revision, baseOperation } = change;
  return { first: baseRevision + 1, last: revision, firstTimeMs: oldest?.timeMs ?? 0, baseOperation };
}

/**
 * The "gap" that a pack stores in place of a removed change, so that readers can tell removed revisions from lost ones.
 */
export const gapOf = ({ record, generation }: Pick<PackedChange, "record" | "generation">): CoveredRange => ({
  ...revisionRangeOf(record),
  firstGeneration: generation,
});

/**
 * The id of a revision that the single change in `record` made. "body" selects the change's own revision.
 * "externalBody" selects the revision before it, in which the change recorded an external program's write.
 */
export function idOf(record: OperationRecord, which: "body" | "externalBody"): RevisionId {
  const { path, revision } = changeIn({ record });
  return { operation: record.operation, path, revision: revision - (which === "body" ? 0 : 1) };
}

export function recordSizeOf(record: OperationRecord): number {
  let sizeBytes = 0;
  for (const change of record.changes)
    sizeBytes += (change.content?.sizeBytes ?? 0) + (externalOf(change)?.sizeBytes ?? 0);
  return sizeBytes;
}

/** Whether a request id from `timeMs` no longer needs deduplication. The factor of two allows for clock skew. */
export const hasExpired = (timeMs: number, nowMs: number, { limits }: HistoryDependencies): boolean =>
  timeMs + 2 * limits.requestIdKeepMs < nowMs;

export const answersRetries = (record: OperationRecord, nowMs: number, dependencies: HistoryDependencies): boolean =>
  record.requestId !== "" && !hasExpired(record.timeMs, nowMs, dependencies);

/** Writes a pack, collects its manifest entry, and commits it. */
export class NewPack implements AsyncDisposable {
  /** For a rewrite: the estimate of the expired changes that were copied into this pack instead of being dropped. */
  expired: PackTally | undefined;
  private readonly facts = { changes: 0, logicalBytes: 0, receipts: 0, requestMs: 0, hasGaps: false };
  private readonly counts = { paths: 0, revisions: 0 };
  private readonly spans: Record<string, Span> = {};
  private readonly operations = new Set<string>();
  /** The content packs that were added, by the digest of their content, and whether they have just been read. */
  private readonly large = new Map<string, { readonly pack: ContentPack; readonly isVerified: boolean }>();
  private looseBytes = 0;
  private hasLoans = false;
  private times: Times | undefined;
  private largeMs: number | undefined;

  private constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly writer: PackWriter,
    private readonly contents: NewContents,
    private readonly generation: number,
    private readonly throttle: Throttle,
    private readonly nowMs: number,
  ) {}

  static async begin(
    dependencies: HistoryDependencies,
    manifest: Manifest,
    level: 3 | 9,
    throttle: Throttle,
    nowMs: number,
    operation = dependencies.incarnation.nextOperation(),
    name = `${manifest.generation}.${operation}`,
  ) {
    const { generation } = manifest;
    // Check the encryption keys again, not only at startup. Since then, another replica may have written the volume's
    // first packs, with a key that this replica lacks.
    await assertKeys(dependencies.archive.packs, manifest).catch((error: unknown) => {
      throw error instanceof PackKeyError ? new VolumeUnavailableError(error, error.message, {}, "restart it") : error;
    });
    // Make the manifest durable before naming a pack after its generation. If a power cut kept the pack and lost the
    // manifest, the older manifest would be mistaken for one that was restored from a backup.
    await dependencies.archive.manifests.durable();
    const { volumeId } = await openFormat(dependencies.volume);
    const options = {
      name,
      volumeId,
      operation,
      level,
      throttle,
      hasParity: true,
      order: BY_PATH,
    };
    return new NewPack(
      dependencies,
      await PackWriter.create(dependencies.archive.packs, options),
      new NewContents(dependencies, { operation: operationOfPack(name), volumeId, throttle, nowMs }),
      generation,
      throttle,
      nowMs,
    );
  }

  /**
   * Announces how many contents the next path has (`PackWriter.expect`). Only needed by a caller that adds them before
   * it calls `addPath`.
   */
  expect(contents: number): void {
    this.writer.expect(contents);
  }

  /**
   * Adds a content. If its bytes are damaged, the error is returned, so that the caller can record the content as lost.
   * Any other error is thrown, since it does not prove a loss.
   */
  addContent(content: Content, bytes: Bytes, isDigested = false, list?: ChunkList): Promise<AddedBody | Error> {
    if (!this.isLarge(content.sizeBytes)) return this.addChunked(content, bytes, isDigested, list);
    return this.addLarge(content, () => this.contents.write(content, bytes(), isDigested ? "digested" : list));
  }

  /** As `addContent`, but the bytes go into the pack itself whatever their size, where they share chunks with others. */
  addChunked(content: Content, bytes: Bytes, isDigested = false, list?: ChunkList): Promise<AddedBody | Error> {
    return this.unlessDamaged(this.writer.addContent(content, bytes, isDigested, list));
  }

  /** As `addContent`, for the sealed object `name`, which becomes the content pack without a copy. */
  addSealed(content: Content, name: string): Promise<AddedBody | Error> {
    return this.addLarge(content, async () => {
      using reader = this.dependencies.archive.packs.uncached();
      const file = await contentFileAt(reader, name, content);
      // This is the read-back of a content pack that a change has written (I4).
      for await (const { length } of reader.read(content, piecesOfContentPack(file))) await this.throttle.spend(length);
      return await this.contents.link(file);
    });
  }

  /** Adds a content by the content pack that has it. If another one was added for the same bytes, that serves both. */
  async refer(content: Content, pack: ContentPack): Promise<AddedBody> {
    const digest = asKey(content.sha256);
    const isAdded = this.large.get(digest)?.pack.name === pack.name;
    const first = isAdded ? undefined : await this.verified(digest);
    if (!first && !isAdded) this.large.set(digest, { pack, isVerified: false });
    return { digest, sizeBytes: content.sizeBytes, chunks: [], contentPack: first ?? pack };
  }

  /** As `addContent`, for a delta. */
  addDelta(...[id, content, deltaBase, runs, own]: Parameters<PackWriter["addDelta"]>): Promise<AddedBody | Error> {
    this.hasLoans = true;
    const add = async (): Promise<AddedBody> => {
      const sizeBytes = lengthOf(runs.filter((run) => !isFromBase(run)));
      const isLarge = !("contentBytes" in own) && this.isLarge(sizeBytes);
      const literals = isLarge ? await this.contents.write({ sizeBytes }, own, undefined) : own;
      return await this.writer.addDelta(id, content, deltaBase, runs, literals);
    };
    return this.unlessDamaged(add());
  }

  /** `addDelta` for a content that equals a base in another pack. */
  addWhole(id: RevisionId, deltaBase: RevisionId, sizeBytes: number): AddedBody {
    this.hasLoans = true;
    return this.writer.addWhole(id, deltaBase, sizeBytes);
  }

  /** Those of `packs` that this pack does not refer to. Call this after all paths. */
  unreferenced(packs: Iterable<ContentPack>): ContentPack[] {
    return [...packs].filter(({ name }) => !this.writer.contentPacks.has(name));
  }

  /** Lets the sweep remove these content packs once this pack is committed, unless another one refers to them. */
  release(packs: readonly ContentPack[]): Promise<void> {
    return this.contents.release(packs);
  }

  /**
   * Whether a content gets a content pack. On a full volume none does, since the reserve has only one large file, which
   * the pack needs. A later rewrite takes such a content out.
   */
  isLarge(sizeBytes: number): boolean {
    return sizeBytes > this.dependencies.archive.packs.packedBytesMax && !mayUseReserve();
  }

  private addLarge({ sha256, sizeBytes }: Content, make: () => Promise<ContentPack>): Promise<AddedBody | Error> {
    const digest = asKey(sha256);
    const add = async (): Promise<AddedBody> => {
      const pack = (await this.verified(digest)) ?? (await make());
      this.large.set(digest, { pack, isVerified: true });
      return { digest, sizeBytes, chunks: [], contentPack: pack };
    };
    return this.unlessDamaged(add());
  }

  /** The content pack that was added for `digest`, if it is intact: a second copy is given up only for a sound one. */
  private async verified(digest: string): Promise<ContentPack | undefined> {
    const known = this.large.get(digest);
    if (!known || known.isVerified) return known?.pack;
    const checking = checkContentPack(this.dependencies.archive.packs, known.pack, this.throttle);
    if (!(await unlessUnreadable(checking.then(() => true, ignorePackDamage)))) return undefined;
    this.large.set(digest, { ...known, isVerified: true });
    return known.pack;
  }

  addBlock(...block: Parameters<PackWriter["addBlock"]>): Promise<number> {
    return this.writer.addBlock(...block);
  }

  private async unlessDamaged(adding: Promise<AddedBody>): Promise<AddedBody | Error> {
    try {
      return await adding;
    } catch (error) {
      if (error instanceof ContentCorruptError || error instanceof ContentMismatchError || isPackDamage(error))
        return error;
      throw error;
    }
  }

  /** Adds a content by reference: its bytes stay in the separate file `object`. */
  leave({ sha256, sizeBytes }: Content, object: string): AddedBody {
    this.looseBytes += sizeBytes;
    return { digest: asKey(sha256), sizeBytes, chunks: [], object };
  }

  /**
   * Keeps the receipt (the pack's summary record) of an operation although its changes are dropped. Garbage collection
   * takes the receipt as proof that the operation's object files may be deleted.
   */
  keepReceipt(operation: string): void {
    this.operations.add(operation);
  }

  /** Adds the changes of one path that stay, and the ranges of those that were removed. */
  async addPath<Kept extends Pick<PackedChange, "record" | "generation">>(
    path: FilePath,
    kept: readonly Kept[],
    removed: readonly CoveredRange[],
    add: (content: Content, of: Kept, which: "body" | "externalBody") => Promise<AddedBody | "lost">,
  ): Promise<void> {
    const changes = [];
    this.writer.expect(kept.reduce((sum, each) => sum + (externalOf(changeIn(each)) ? 2 : 1), 0));
    for (const each of kept.toSorted((left, right) => changeIn(left).revision - changeIn(right).revision)) {
      const { content } = changeIn(each);
      const external = externalOf(changeIn(each));
      const externalBody = external ? await add(external, each, "externalBody") : [];
      const body = content ? await add(content, each, "body") : [];
      changes.push({ record: each.record, generation: each.generation, body, externalBody });
      this.operations.add(each.record.operation);
      this.facts.logicalBytes += recordSizeOf(each.record);
    }
    const all = [
      ...kept.map(({ record }) => revisionRangeOf(record)),
      ...removed.map((each) => ({ ...each, isRemoved: true })),
    ];
    const ranges = joinRanges(all, (left, right) => left.isRemoved === right.isRemoved);
    const periods = periodsOf(changes);
    await this.writer.addPath({ path, ranges, periods, changes });
    if (ranges[0]?.first === 1) this.counts.paths += 1;
    for (const { first, last, isRemoved } of ranges) if (!isRemoved) this.counts.revisions += last - first + 1;
    this.facts.changes += kept.length;
    this.facts.hasGaps ||= removed.length > 0;
  }

  /** `addPath` for a path with one change, whose contents are added and placed (`PackWriter.addChange`). */
  addChange(record: OperationRecord, generation: number, body?: AddedBody, externalBody?: AddedBody): void {
    const range = revisionRangeOf(record);
    const change = { record, generation, body: body ?? [], externalBody: externalBody ?? [] };
    this.writer.addChange(changeIn(change).path, range, change);
    this.operations.add(record.operation);
    this.facts.logicalBytes += recordSizeOf(record);
    this.facts.changes += 1;
    if (range.first === 1) this.counts.paths += 1;
    this.counts.revisions += range.last - range.first + 1;
  }

  placeChunks(): Promise<void> {
    return this.writer.placeChunks();
  }

  /**
   * Adds an operation's receipt. Call this after all paths. Until its request id expires, the receipt is kept in full
   * to answer retries, even if its revisions are removed (I5). After that it is shortened or dropped.
   */
  addReceipt({ record, sequence }: Omit<PackedReceipt, "type">): void {
    const isValid = answersRetries(record, this.nowMs, this.dependencies);
    if (!isValid && !this.operations.has(record.operation)) return;
    this.writer.addReceipt(toReceipt({ record: isValid ? record : outlineOf(record), sequence }));
    this.facts.receipts += 1;
    this.times = widened(this.times, record.timeMs);
    if (record.large) this.largeMs = Math.max(this.largeMs ?? 0, isValid ? record.timeMs : 0);
    if (isValid) this.facts.requestMs = Math.max(this.facts.requestMs, record.timeMs);
  }

  addSpan(incarnation: string, span: Span): void {
    this.spans[incarnation] = joinedSpan(span, this.spans[incarnation]);
  }

  /** Makes the pack durable, and verifies it. The caller must then add it to the manifest, or delete it. */
  async finish(): Promise<ListedPack> {
    const { ref, order } = await this.writer.finish();
    await this.contents.finish().catch(async (error: unknown) => {
      await discard(this.dependencies, [ref]).catch(() => undefined);
      throw error;
    });
    const contents = totalsOf([...this.writer.contentPacks.values()], this.dependencies.archive.packs.keys);
    return {
      ...ref,
      ...this.facts,
      ...(order === BY_PATH && { isInPathOrder: true }),
      ...(this.looseBytes > 0 && { looseBytes: this.looseBytes }),
      ...(contents && { contents }),
      ...(this.largeMs !== undefined && { largeMs: this.largeMs }),
      ...(this.expired && { expired: this.expired }),
      hasLoans: this.hasLoans,
      counts: this.counts,
      ...(this.times && { times: this.times }),
      spans: this.spans,
      writtenMs: this.nowMs,
    };
  }

  /**
   * Finishes the pack, and adds it to what `change` makes of the manifest, together with a table of
   * `heads` if there are any. Throws OvertakenError.
   */
  async publish(
    change: (manifest: Manifest) => Manifest | Promise<Manifest>,
    heads: readonly HeadEntry[] = [],
  ): Promise<ListedPack> {
    const { dependencies, generation } = this;
    const pack = await this.finish();
    const tables: ListedTable[] = [];
    try {
      if (heads.length > 0) tables.push(await newTable(dependencies, generation, rowsOf(heads), this.throttle));
    } catch (error) {
      await discard(dependencies, [pack]).catch(() => undefined);
      throw error;
    }
    await commitPacks(dependencies, [pack, ...tables], async (manifest) => {
      const next = await change(successorOf(manifest, generation));
      return { ...next, packs: [...next.packs, pack], ...(next.heads && { heads: [...next.heads, ...tables] }) };
    });
    return pack;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.contents[Symbol.asyncDispose]();
    await this.writer[Symbol.asyncDispose]();
  }
}

/** Returns `manifest` with its generation incremented. Throws OvertakenError if it is no longer at `generation`. */
export function successorOf(manifest: Manifest, generation: number): Manifest {
  if (manifest.generation !== generation) throw new OvertakenError();
  return { ...manifest, generation: generation + 1 };
}
