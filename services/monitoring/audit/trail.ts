import { AuditUnavailableError, type SafeOperationError } from "../../errors/index.js";
import type { Catalog } from "./catalog.js";
import { ChainWriter, type RetentionLimits } from "./chain-writer.js";
import type { AuditCoverage, CallEntry } from "./entry.js";
import { Failures } from "./failures.js";
import { type AuditRetention, applyRetention } from "./retention.js";

/** How long audit entries are buffered, so that several share one fsync. */
const FLUSH_MS = 100;
/**
 * The most bytes of entries to buffer while they cannot be written. Beyond it, new file changes are refused. Other
 * calls, such as reads, are still served, but are only counted and get no entries.
 */
const PENDING_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The maximum length of `Trail.doubts`, the list of operations whose outcome this replica does not know. Crash recovery
 * checks each of them. Once the list is full, further such operations are treated as still running, which makes
 * recovery scan the journal from where they began.
 */
const DOUBTS_MAX = 1_000;

export interface TrailReport {
  /** Receives each anchor (position and hash of a durable entry), to store it outside the volume as tamper evidence. */
  anchored(anchor: string): void;
  /**
   * Called when entries cannot be written. The write is retried, and this is not called again until after `written`.
   */
  failed(error: unknown): void;
  written(): void;
}

/** The last sequence numbers of the journal and of the audit chain when a change began. */
export type OpenChange = Pick<AuditCoverage, "record" | "entry">;

/**
 * Appends this replica's calls to its audit hash chain. Entries are flushed in batches, and no change waits for that:
 * after a crash, `Completion` recovers the missing entries from the journal.
 *
 * At startup, at shutdown and periodically, the replica writes a seal. This entry holds the latest durable hashes of
 * the other chains, so that their truncation or removal is detected. The seal's own position and hash form an anchor,
 * which operators keep off the volume.
 *
 * A seal also holds a `coverage`, which tells recovery where in the journal to begin. Invariant: each committed change
 * up to the journal record `coverage.record` has an entry before the seal, or is listed in `coverage.doubts`. A change
 * that is still running has no entry yet, so `coverage.record` is the journal position at which the oldest running
 * change began.
 */
export class Trail {
  readonly failures = new Failures((entry) => this.record(entry));
  private readonly writer: ChainWriter;
  /** Changes that may have a record in the journal and have no entry yet, oldest first. */
  private readonly open = new Set<OpenChange>();
  private readonly doubts: string[] = [];
  /** The anchors of other chains that an earlier seal already contains. The next seal omits them. */
  private sealed = new Set<string>();
  /** Crash recovery reads the entries after this sequence number, so retention must keep them. */
  private coveredEntry = 0;
  private dropped = 0;
  private timer: NodeJS.Timeout | undefined;
  private isFailing = false;
  private isClosed = false;

  constructor(
    private readonly catalog: Catalog,
    incarnation: string,
    private readonly journal: { readonly end: { readonly sequence: number } },
    private readonly limits: RetentionLimits,
    private readonly report: TrailReport,
  ) {
    this.writer = new ChainWriter(catalog.volume, incarnation, limits);
  }

  record(entry: CallEntry): void {
    if (this.isClosed) return;
    const isChange = entry.outcome === "COMMITTED" && !entry.replayed;
    if (this.writer.pendingBytes > PENDING_BYTES_MAX && !isChange) this.dropped += entry.count ?? 1;
    else this.writer.append(entry);
    this.flushSoon();
  }

  /**
   * The error with which new changes must be refused, if any. They are refused while the buffer is full. They are also
   * refused until the chain's first entry is durable, because crash recovery only completes chains that exist on disk.
   */
  get refusal(): SafeOperationError | undefined {
    const { durableSequence, pendingBytes } = this.writer;
    return durableSequence === 0 || pendingBytes > PENDING_BYTES_MAX ? new AuditUnavailableError() : undefined;
  }

  /** Called before a change enters the pipeline. */
  beginChange(): OpenChange {
    const change = { record: this.journal.end.sequence, entry: this.writer.sequence };
    this.open.add(change);
    return change;
  }

  /** Called once the change is recorded, or has failed. `doubt` is its operation id if the outcome is unknown. */
  endChange(change: OpenChange, doubt?: string): void {
    if (doubt !== undefined && this.doubts.length >= DOUBTS_MAX) return;
    if (doubt !== undefined) this.doubts.push(doubt);
    this.open.delete(change);
  }

  private flushSoon(): void {
    this.timer ??= setTimeout(() => {
      this.timer = undefined;
      if (!this.isClosed) this.flush().catch(() => undefined); // `flush` reports it
    }, FLUSH_MS).unref();
  }

  /**
   * Resolves when all entries so far are durable. Calls that free space (`isFreeing`) may use the volume's reserved
   * space.
   */
  async flush(isFreeing = false): Promise<void> {
    try {
      await this.writer.flush(isFreeing);
    } catch (error) {
      if (!this.isFailing) this.report.failed(error);
      this.isFailing = true;
      this.flushSoon();
      throw error;
    }
    if (this.isFailing) this.report.written();
    this.isFailing = false;
    const count = this.dropped;
    this.dropped = 0;
    const note = "calls that changed no file were not recorded while the volume took no entries";
    if (count > 0) this.record({ kind: "call", identity: "", method: "", paths: [], status: "UNKNOWN", note, count });
  }

  /** Writes a seal with the latest anchors of the other chains. Returns the seal's own anchor. */
  async seal(): Promise<string> {
    // If the volume refuses writes, this flush throws before a new seal is appended. Otherwise each periodic attempt
    // would add one more seal to the buffer.
    await this.flush();
    const others = (await this.catalog.chains()).filter(({ name }) => name !== this.writer.chain);
    const all = others.flatMap(({ segments }) => segments.findLast(({ anchor }) => anchor)?.anchor ?? []);
    if (this.isClosed) throw new AuditUnavailableError();
    const [oldest = { record: this.journal.end.sequence, entry: this.writer.sequence }] = this.open;
    const anchors = all.filter((anchor) => !this.sealed.has(anchor));
    this.writer.append({ kind: "seal", anchors, coverage: { ...oldest, doubts: this.doubts } });
    this.sealed = new Set(all);
    const { anchor } = this.writer;
    await this.flush();
    this.coveredEntry = oldest.entry;
    if (!this.isClosed) this.writer.append({ kind: "anchor", anchor });
    await this.flush();
    this.report.anchored(anchor);
    return anchor;
  }

  retain(nowMs: number): Promise<AuditRetention> {
    return applyRetention(this.catalog, this.writer, this.coveredEntry, this.limits, nowMs);
  }

  /**
   * Closes the chain. The end marker promises that every committed change has an entry, so it is omitted if the outcome
   * of a change is still unknown. Another replica then checks the journal and adds any missing entries.
   */
  async close(): Promise<void> {
    this.failures.endWindow();
    if (this.writer.sequence > 0) await this.seal();
    this.isClosed = true;
    await using writer = this.writer;
    await (writer.sequence > 0 && this.open.size + this.doubts.length === 0 ? writer.end() : writer.flush());
  }
}
