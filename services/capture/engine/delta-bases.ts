import { hotAmong } from "../../history/coordination/reservation.js";
import { type DeltaBase, PackedDeltaBases } from "../../history/deltas/delta-base.js";
import { DeltaEncoder, NoDeltaError } from "../../history/deltas/encoder.js";
import { WHOLE_BYTES_MAX } from "../../history/packs/chunker.js";
import { sameBytes } from "../../model/content.js";
import { baseRange, DELTA_CONTENT_BYTES_MIN, isBaseAtAnySize, keyOf, type RevisionId } from "../../model/delta.js";
import { pathHash } from "../../model/paths/path.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { readConsistently, type Sink } from "../../volume/scan/consistent-read.js";
import type { ScannedEntry } from "../../volume/scan/scanner.js";
import { DurabilityError } from "../../volume/volume.js";
import type { CapturedDelta } from "./batch.js";
import { type ExamineOptions, type HeadComparison, isStoring } from "./comparison.js";
import { DedupSearch } from "./dedup-search.js";
import type { CaptureDependencies } from "./dependencies.js";
import { type Item, mayLeaveSparse } from "./item.js";
import type { CaptureRequest } from "./outcome.js";
import { settle } from "./settling.js";
import { DeltaSpool } from "./spool.js";

/** Returns the item's live entry if it is a regular file that needs a new revision. */
const fileOf = ({ verdict, probed }: Item): ScannedEntry | undefined =>
  verdict === "differs" && probed?.is === "entry" && probed.stat.type === "file" ? probed : undefined;

/**
 * Encodes a captured file as a delta against a packed revision. The base is the head (newest revision) of the same
 * path, or the head of another path with the same inode or digest. A large file is streamed, and only its literal
 * bytes, those not found in the base, are kept. Calls must not overlap.
 */
export class DeltaBases implements AsyncDisposable {
  readonly dedupSearch: DedupSearch;
  private readonly packed: PackedDeltaBases;
  private readonly spools = new Set<AsyncDisposable>();
  /**
   * Whether to keep trying to turn hot paths into cold ones (see `cool`), which waits for all other replicas. Cleared
   * after the first failure, since a hung replica would otherwise delay every large file.
   */
  private mayCool = true;

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly comparison: HeadComparison,
    private readonly request: CaptureRequest,
    private readonly examining: ExamineOptions,
    /** The maximum of literal bytes in a delta. A file with more is stored in full, through the journal. */
    private readonly ownBytesMax: number,
  ) {
    this.dedupSearch = new DedupSearch(dependencies, request);
    this.packed = new PackedDeltaBases(dependencies.archive);
  }

  /**
   * The delta for `item`; undefined if there is no usable base. It may read the entry again, and change its verdict.
   */
  async of(item: Item): Promise<CapturedDelta | undefined> {
    if (item.verdict === "differs" && item.head?.type === "file" && !fileOf(item) && this.request.hasContents !== false)
      await this.optional(this.dedupSearch.expect(item.head.sizeBytes));
    const found = fileOf(item);
    if (found && !found.bytes && item.head && this.mayCool) await this.cool(item);
    const { head, isHot } = item;
    const { stat, sha256 } = fileOf(item) ?? {};
    if (!stat || isHot) return undefined;
    const own =
      head?.type === "file" ? { operation: head.operation, path: head.path, revision: head.revision } : undefined;
    if (stat.sizeBytes < DELTA_CONTENT_BYTES_MIN)
      return item.isMinor && isBaseAtAnySize(item.record?.change.content) ? await this.whole(item, own) : undefined;
    const isOwnDigest = head && sha256 && sameBytes(head.sha256, sha256);
    const tried = new Set<string>();
    const compared = async (id: RevisionId | undefined) =>
      id && stat.sizeBytes > WHOLE_BYTES_MAX && tried.size < tried.add(keyOf(id)).size
        ? await this.compared(item, id)
        : undefined;
    const asDelta = isOwnDigest
      ? await this.whole(item, own)
      : await compared(head?.inode === stat.inode ? own : undefined);
    if (asDelta || !fileOf(item)) return asDelta;
    await this.optional(this.dedupSearch.expect(stat.sizeBytes));
    return (
      (sha256 && (await this.whole(item, this.dedupSearch.find({ sha256 })))) ??
      (await compared(stat.sizeBytes > WHOLE_BYTES_MAX ? this.dedupSearch.find({ inode: stat.inode }) : undefined)) ??
      (await compared(own)) ??
      (sha256 ? undefined : await this.largeCopy(item, stat.sizeBytes))
    );
  }

  /** Frees the literal bytes of a delta. Call this once they are packed or no longer needed. */
  async release({ own }: CapturedDelta): Promise<void> {
    if (own && this.spools.delete(own)) await own[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.dedupSearch[Symbol.dispose]();
    for (const spool of this.spools) await spool[Symbol.asyncDispose]();
  }

  /**
   * Retires the baton (ownership record) of a large file's path, so that the file can be stored as a delta. A path that
   * has a baton is "hot" and must be captured through the journal, which would copy the whole file.
   */
  private async cool(item: Item): Promise<void> {
    const { volume, archive, history } = this.dependencies;
    const { path } = item;
    const isHot = async (): Promise<boolean> => (await hotAmong(volume, [path])).size > 0;
    const hasBaton = await isHot();
    if (!hasBaton && !item.isHot) return;
    item.isHot = true;
    const { signal } = this.examining;
    const retire = () => history.retirement.now([pathHash(path)], () => settle(this.dependencies, signal), signal);
    if (hasBaton) this.mayCool = (await this.optional(retire())) !== undefined;
    if (await isHot()) return;
    // The baton is retired, so the head can be read from the manifest. Then examine the file again: a file must be read
    // after its head, or stale content could be recorded as the newer revision.
    await archive.refresh();
    const head = await archive.headOf(path);
    Object.assign(item, { head, record: undefined, probed: undefined, isHot: false, verdict: "open" });
    await this.comparison.examine([item], this.examining);
  }

  /** Returns a delta that references all of `deltaBase`, provided that the base has the same digest as the file. */
  private async whole(item: Item, deltaBase: RevisionId | undefined): Promise<CapturedDelta | undefined> {
    const { stat, sha256 } = fileOf(item) ?? {};
    if (!deltaBase || !stat || !sha256 || !(await this.optional(this.dedupSearch.has(deltaBase, sha256))))
      return undefined;
    // Copy the digest, because `sha256` is a view into a read buffer that many files share.
    return { delta: { deltaBase, baseSha256: new Uint8Array(sha256), runs: baseRange(0, stat.sizeBytes) } };
  }

  /**
   * Looks for a stored duplicate of a large file. Hashing is costly, so it is done only if another head has the same
   * size.
   */
  private async largeCopy(item: Item, sizeBytes: number): Promise<CapturedDelta | undefined> {
    if (!fileOf(item) || (this.dedupSearch.find({ sizeBytes })?.path ?? item.path) === item.path) return undefined;
    if (!fileOf(item)?.sha256) await this.read(item, undefined);
    const sha256 = fileOf(item)?.sha256;
    return sha256 && (await this.whole(item, this.dedupSearch.find({ sha256 })));
  }

  private async compared(item: Item, id: RevisionId): Promise<CapturedDelta | undefined> {
    const deltaBase = fileOf(item) && (await this.optional(this.packed.open(id)));
    if (!deltaBase || deltaBase.content.sizeBytes <= WHOLE_BYTES_MAX) return undefined;
    const { stat, bytes } = fileOf(item)!;
    let attempt: { readonly encoder: DeltaEncoder; readonly own: DeltaSpool } | undefined;
    const sink: Sink = async (part, position) => {
      if (position === 0) {
        await attempt?.own[Symbol.asyncDispose]();
        attempt = this.begin(item, deltaBase, stat.sizeBytes);
      }
      await attempt?.encoder.add(part);
    };
    try {
      await (bytes ? sink(bytes, 0) : this.read(item, sink));
      if (!attempt || !fileOf(item)?.sha256) return undefined;
      const asDelta = { delta: attempt.encoder.end(), own: attempt.own };
      this.spools.add(asDelta.own);
      return asDelta;
    } catch (error) {
      if (error instanceof NoDeltaError) return undefined;
      throw error;
    } finally {
      if (attempt && !this.spools.has(attempt.own)) await attempt.own[Symbol.asyncDispose]();
    }
  }

  private begin({ path }: Item, deltaBase: DeltaBase, sizeBytes: number) {
    const own = new DeltaSpool(this.dependencies, path);
    const encoder = new DeltaEncoder(deltaBase, sizeBytes, async (bytes) => {
      if (own.sizeBytes + bytes.length > this.ownBytesMax) throw new NoDeltaError();
      await own.add(bytes);
    });
    return { encoder, own };
  }

  /** Reads and hashes a large file, and updates the item's verdict (whether the file differs from its head). */
  private async read(item: Item, sink: Sink | undefined): Promise<void> {
    const { comparison, examining } = this;
    const settledNs = await comparison.settledNs();
    const allowsFuzzyRead = isStoring(examining);
    const leavesSparse = mayLeaveSparse(item, this.request.tree);
    const reading = { reads: () => true, sink, settledNs, refreshes: false, allowsFuzzyRead, signal: examining.signal };
    await comparison.judgeBy(
      item,
      await readConsistently(this.dependencies.volume, item.path, { ...reading, leavesSparse }),
      settledNs,
      examining,
    );
  }

  /** Ignores failures of `work`: deduplication must not fail a capture. Store damage is reported elsewhere. */
  private async optional<T>(work: Promise<T>): Promise<T | undefined> {
    try {
      return await work;
    } catch (error) {
      this.examining.signal?.throwIfAborted();
      if (error instanceof DurabilityError) throw error;
      if (!isDamage(error)) this.dependencies.warn("a capture stores bytes again that the history may have", error);
      return undefined;
    }
  }
}
