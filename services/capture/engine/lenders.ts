import { hotAmong } from "../../history/coordination/offer.js";
import { Delta, NoLoanError } from "../../history/loans/delta.js";
import { type Lender, PackedLenders } from "../../history/loans/lender.js";
import { WHOLE_BYTES_MAX } from "../../history/packs/chunker.js";
import { sameBytes } from "../../model/content.js";
import { keyOf, LENT_BYTES_MIN, lendsAtAnySize, lentRange, type RevisionId } from "../../model/loan.js";
import { pathHash } from "../../model/path.js";
import { isDamage } from "../../storage/protocol/heads.js";
import type { Entry } from "../../volume/scan/scanner.js";
import { readSteadily, type Sink } from "../../volume/scan/steady-read.js";
import { DurabilityError } from "../../volume/volume.js";
import type { Lent } from "./batch.js";
import type { Comparison, Examining } from "./comparison.js";
import type { CaptureDependencies } from "./dependencies.js";
import { type Item, mayLeaveSparse } from "./item.js";
import type { CaptureRequest } from "./outcome.js";
import { settle } from "./settling.js";
import { Spool } from "./spool.js";
import { TwinSearch } from "./twin-search.js";

/** A file that needs a revision. */
const fileOf = ({ verdict, looked }: Item): Entry | undefined =>
  verdict === "differs" && looked?.is === "entry" && looked.stat.type === "file" ? looked : undefined;

/**
 * Finds a packed revision from which a captured file can borrow: its own head, the head that had its inode, or one with its
 * digest. It reads a large file once for that, and keeps only the new bytes. Calls must not overlap.
 */
export class Lenders implements AsyncDisposable {
  readonly twins: TwinSearch;
  private readonly packed: PackedLenders;
  private readonly spools = new Set<AsyncDisposable>();
  /** Cleared by a failure: a replica that hangs would hold each large file up. */
  private mayCool = true;

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly comparison: Comparison,
    private readonly request: CaptureRequest,
    private readonly examining: Examining,
    /** A file with more new bytes goes through the journal. */
    private readonly ownBytesMax: number,
  ) {
    this.twins = new TwinSearch(dependencies, request);
    this.packed = new PackedLenders(dependencies.archive);
  }

  /** Undefined if there is none. It may look at the entry again, and change its verdict. */
  async of(item: Item): Promise<Lent | undefined> {
    if (item.verdict === "differs" && item.head?.type === "file" && !fileOf(item) && this.request.hasContents !== false)
      await this.optional(this.twins.expect(item.head.sizeBytes));
    const found = fileOf(item);
    if (found && !found.bytes && item.head && this.mayCool) await this.cool(item);
    const { head, isHot } = item;
    const { stat, sha256 } = fileOf(item) ?? {};
    if (!stat || isHot) return undefined;
    const own =
      head?.type === "file" ? { operation: head.operation, path: head.path, revision: head.revision } : undefined;
    if (stat.sizeBytes < LENT_BYTES_MIN)
      return item.isMinor && lendsAtAnySize(item.record?.change.content) ? await this.whole(item, own) : undefined;
    const isOwnDigest = head && sha256 && sameBytes(head.sha256, sha256);
    const tried = new Set<string>();
    const compared = async (id: RevisionId | undefined) =>
      id && stat.sizeBytes > WHOLE_BYTES_MAX && tried.size < tried.add(keyOf(id)).size
        ? await this.compared(item, id)
        : undefined;
    const lent = isOwnDigest
      ? await this.whole(item, own)
      : await compared(head?.inode === stat.inode ? own : undefined);
    if (lent || !fileOf(item)) return lent;
    await this.optional(this.twins.expect(stat.sizeBytes));
    return (
      (sha256 && (await this.whole(item, this.twins.find({ sha256 })))) ??
      (await compared(stat.sizeBytes > WHOLE_BYTES_MAX ? this.twins.find({ inode: stat.inode }) : undefined)) ??
      (await compared(own)) ??
      (sha256 ? undefined : await this.largeCopy(item, stat.sizeBytes))
    );
  }

  /** Call this when a pack has the new bytes, or none will. */
  async release({ own }: Lent): Promise<void> {
    if (own && this.spools.delete(own)) await own[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.twins[Symbol.dispose]();
    for (const spool of this.spools) await spool[Symbol.asyncDispose]();
  }

  /** Retires the baton of a large file, since a journal would need a copy of all its bytes. */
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
    // A baton is retired only when the manifest has its head. The file is looked at after that head, as always.
    await archive.refresh();
    const head = await archive.headOf(path);
    Object.assign(item, { head, record: undefined, looked: undefined, isHot: false, verdict: "open" });
    await this.comparison.examine([item], this.examining);
  }

  /** A loan of all bytes, if `lender` has the digest of the file. */
  private async whole(item: Item, lender: RevisionId | undefined): Promise<Lent | undefined> {
    const { stat, sha256 } = fileOf(item) ?? {};
    if (!lender || !stat || !sha256 || !(await this.optional(this.twins.has(lender, sha256)))) return undefined;
    // A copy: the digest is a view of a buffer with many files.
    return { loan: { lender, lenderSha256: new Uint8Array(sha256), runs: lentRange(0, stat.sizeBytes) } };
  }

  /** Reads a large file for its digest if another head has its size. */
  private async largeCopy(item: Item, sizeBytes: number): Promise<Lent | undefined> {
    if (!fileOf(item) || (this.twins.find({ sizeBytes })?.path ?? item.path) === item.path) return undefined;
    if (!fileOf(item)?.sha256) await this.read(item, undefined);
    const sha256 = fileOf(item)?.sha256;
    return sha256 && (await this.whole(item, this.twins.find({ sha256 })));
  }

  private async compared(item: Item, id: RevisionId): Promise<Lent | undefined> {
    const lender = fileOf(item) && (await this.optional(this.packed.open(id)));
    if (!lender || lender.content.sizeBytes <= WHOLE_BYTES_MAX) return undefined;
    const { stat, bytes } = fileOf(item)!;
    let attempt: { readonly delta: Delta; readonly own: Spool } | undefined;
    const sink: Sink = async (part, position) => {
      if (position === 0) {
        await attempt?.own[Symbol.asyncDispose]();
        attempt = this.begin(item, lender, stat.sizeBytes);
      }
      await attempt?.delta.add(part);
    };
    try {
      await (bytes ? sink(bytes, 0) : this.read(item, sink));
      if (!attempt || !fileOf(item)?.sha256) return undefined;
      const lent = { loan: attempt.delta.end(), own: attempt.own };
      this.spools.add(lent.own);
      return lent;
    } catch (error) {
      if (error instanceof NoLoanError) return undefined;
      throw error;
    } finally {
      if (attempt && !this.spools.has(attempt.own)) await attempt.own[Symbol.asyncDispose]();
    }
  }

  private begin({ path }: Item, lender: Lender, sizeBytes: number) {
    const own = new Spool(this.dependencies, path);
    const delta = new Delta(lender, sizeBytes, async (bytes) => {
      if (own.sizeBytes + bytes.length > this.ownBytesMax) throw new NoLoanError();
      await own.add(bytes);
    });
    return { delta, own };
  }

  /** Reads a large file, and gives the item its verdict by that. */
  private async read(item: Item, sink: Sink | undefined): Promise<void> {
    const { comparison, examining } = this;
    const settledNs = await comparison.settledNs();
    const takesUnsteady = comparison.isExact(examining);
    const leavesSparse = mayLeaveSparse(item, this.request.tree);
    const reading = { reads: () => true, sink, settledNs, refreshes: false, takesUnsteady, signal: examining.signal };
    await comparison.judgeBy(
      item,
      await readSteadily(this.dependencies.volume, item.path, { ...reading, leavesSparse }),
      settledNs,
      examining,
    );
  }

  /** What only saves room must not keep a file from being captured. Damage has its own reports. */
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
