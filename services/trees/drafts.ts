/**
 * Writes the history files of a large transaction. Packs hold its changes and contents, and a head table maps each path
 * to its new revision. The packs also hold the receipt, a summary of all changes that is split into numbered parts.
 * Part 0 is written last, and has the request id and the totals.
 */
import { packBytesOf } from "../history/compaction/step-size.js";
import type { ListedPack, ListedTable } from "../history/manifest/manifest.js";
import type { Throttle } from "../history/packs/throttle.js";
import { outlineOfChange } from "../history/store/receipt.js";
import { NewPack } from "../history/writers/new-pack.js";
import { DRAFT } from "../history/writers/new-table.js";
import { NAMED_CHANGES_MAX, PART_CHANGES_MAX } from "../model/large-change.js";
import { partsOf } from "../model/operation.js";
import type { OperationRecord, PathChange, ReceiptPart } from "../model/record.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import type { TreeDependencies } from "./dependencies.js";
import { DraftHeads } from "./draft-heads.js";

/**
 * The maximum number of changes in one pack. It bounds memory: a pack's indexes are in memory while it is written, and
 * its records during each later rewrite.
 */
const CHANGES_MAX = 8_000;
const CONTENT_BYTES_MAX = 512 * 1024 * 1024;

const byPath = (left: PathChange, right: PathChange): number => (left.path < right.path ? -1 : 1);

/** The packs and the head table of an uncommitted transaction, under temporary names that no manifest lists. */
export class Drafts implements AsyncDisposable {
  readonly packs: ListedPack[] = [];
  changeCount = 0;
  /** Summaries of all changes so far; undefined once there are more than `NAMED_CHANGES_MAX`. */
  named: PathChange[] | undefined = [];
  private sizeBytes = 0;
  private open: NewPack | undefined;
  private load = { changes: 0, sizeBytes: 0 };
  private outline: PathChange[] = [];
  private parts = 0;
  private readonly heads: DraftHeads;

  constructor(
    private readonly dependencies: TreeDependencies,
    /** The fields that all records of the transaction share. */
    readonly header: OperationRecord,
    private readonly trees: readonly string[],
    private readonly throttle: Throttle,
  ) {
    this.heads = new DraftHeads(dependencies, throttle);
  }

  /** The pack for the next changes, which bring `sizeBytes` of contents. */
  async packFor(sizeBytes: number): Promise<NewPack> {
    const { dependencies, header, load } = this;
    // Keep packs small enough that retention can rewrite one within the reserved space of a full volume (I20).
    const bytesMax = Math.min(CONTENT_BYTES_MAX, packBytesOf(dependencies.reserve));
    if (this.open && (load.changes >= CHANGES_MAX || (load.sizeBytes > 0 && load.sizeBytes + sizeBytes > bytesMax))) {
      this.endPart();
      await this.endPack();
      await this.heads.spill();
    }
    this.load.sizeBytes += sizeBytes;
    const name = `${DRAFT}.${header.operation}.${this.packs.length}`;
    const { manifest } = dependencies.archive.manifests.known;
    this.open ??= await NewPack.begin(dependencies, manifest, 3, this.throttle, header.timeMs, undefined, name);
    return this.open;
  }

  /** Notes a change that was added to the open pack. */
  note(change: PathChange, head: HeadEntry): void {
    if (this.outline.length === PART_CHANGES_MAX) this.endPart();
    // The Redis index is updated from the receipt, and needs `baseRevision`.
    this.outline.push(outlineOfChange(change, change.baseRevision));
    if (this.changeCount === NAMED_CHANGES_MAX) this.named = undefined;
    this.named?.push(this.outline.at(-1) as PathChange);
    this.heads.add(head);
    this.changeCount += 1;
    this.load.changes += 1;
    this.sizeBytes += change.content?.sizeBytes ?? 0;
  }

  /**
   * Finishes the last pack, and returns part 0 of the receipt. If the transaction has at most `PART_CHANGES_MAX`
   * changes, the returned record lists all of them.
   */
  async end(): Promise<OperationRecord> {
    await (this.open ?? this.packFor(0));
    const { changeCount, sizeBytes, trees } = this;
    const receipt = this.addPart(this.header, { part: 0, changeCount, sizeBytes, trees });
    await this.endPack();
    // Even a few changes may span several packs, so part 0 alone may not list them all.
    const few = changeCount <= PART_CHANGES_MAX ? this.named : undefined;
    return { ...receipt, changes: few?.sort(byPath) ?? receipt.changes };
  }

  /**
   * Writes the head table, with the commit time `timeMs` in each entry; undefined if nothing has changed. The packs
   * were written before that time was known, so they get it through their final file names.
   */
  async table(timeMs: number): Promise<ListedTable | undefined> {
    return this.changeCount > 0 ? await this.heads.table(timeMs) : undefined;
  }

  /**
   * Writes one part of the receipt into the pack that holds its changes, so that the part is kept as long as they are.
   */
  private endPart(): void {
    if (this.outline.length > 0)
      this.addPart({ ...this.header, requestId: "" }, { part: ++this.parts, changeCount: 0, sizeBytes: 0, trees: [] });
  }

  private addPart(header: OperationRecord, large: ReceiptPart): OperationRecord {
    const changes = this.outline.splice(0).sort(byPath);
    const record = { ...header, changes, large };
    this.open?.keepReceipt(record.operation);
    // Sequence 0: the record was never in a journal.
    this.open?.addReceipt({ record, sequence: 0 });
    return record;
  }

  private async endPack(): Promise<void> {
    const pack = this.open as NewPack;
    const { incarnation, sequence } = partsOf(this.header.operation);
    pack.addSpan(incarnation, { first: sequence, last: sequence, record: 0 });
    this.packs.push(await pack.finish());
    this.open = undefined;
    this.load = { changes: 0, sizeBytes: 0 };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _heads = this.heads;
    await this.open?.[Symbol.asyncDispose]();
  }
}
