import { Serial } from "../../model/async/serial.js";
import { pause, waitFor } from "../../model/async/waiting.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import { isSameRequest, type RequestName } from "../../model/owned-id.js";
import { type OperationRecord, withoutBytes } from "../../model/record.js";
import type { OpenOperations } from "../../storage/journal/open-operations.js";
import type { Index } from "../redis/index.js";
import { Announcement } from "./announcement.js";

const RETRY_MS = 200;
/** An outage of Redis is reported when it begins, and then at most once a minute. */
const FAILURES_A_WARNING = 60_000 / RETRY_MS;
const BATCH_MAX = 256;

const keysOf = ({ operation, changes }: OperationRecord): string[] => changes.map(({ path }) => `${operation} ${path}`);

/**
 * Sends this replica's committed records to the index in Redis, after the callers were answered. It sends one batch at
 * a time, together with the *watermark*: the sequence number up to which this replica's journal is indexed. If Redis
 * misses a batch, readers still find its changes on the volume.
 */
export class Announcer {
  private readonly waiting: OperationRecord[] = [];
  /** The changes in `waiting`. */
  private readonly keys = new Set<string>();
  /**
   * How many batches Redis has acknowledged. Redis keeps the same count, and a lower count there reveals lost batches.
   */
  private batches = 0;
  /** The last watermark that Redis has taken. */
  private watermark = 0;
  /** When Redis took the last batch. */
  private sentMs = Number.NEGATIVE_INFINITY;
  /**
   * The sequence number from which the journal must be indexed again, because Redis lost batches. Otherwise undefined.
   */
  private forgottenFrom: number | undefined;
  private sending: Promise<void> | undefined;
  /** Resolved and replaced after each batch. */
  private batchSent = Promise.withResolvers<void>();
  private readonly sends = new Serial();

  constructor(
    private readonly index: Index,
    private readonly journal: OpenOperations,
    private readonly incarnation: IncarnationId,
    private readonly limits: { readonly indexBacklogMax: number; readonly indexGatherMs: number },
    private readonly onError: (error: unknown) => void,
  ) {}

  /** How many records wait to be sent to Redis. */
  get backlog(): number {
    return this.waiting.length;
  }

  /** Whether a change of a path below `directory` is not in the index yet. */
  hasBelow(directory: string): boolean {
    const prefix = `${directory}/`;
    return this.waiting.some(({ changes }) => changes.some(({ path }) => path.startsWith(prefix)));
  }

  get isFull(): boolean {
    return this.waiting.length >= this.limits.indexBacklogMax;
  }

  /**
   * Registers an operation, whose `records` are indexed, oldest first, if it commits. Call this before the last record
   * is appended to the journal. Otherwise the watermark could pass a record that is not indexed.
   */
  begin(records: readonly OperationRecord[]): Announcement {
    for (const { requestId } of records) this.index.recent.add(requestId);
    return new Announcement(this.journal.begin(), () => {
      this.enqueue(records);
      this.sending ??= this.send();
    });
  }

  /**
   * Each operation brings along the earlier changes of its paths that Redis lacks. Those that wait already are left
   * out, or the backlog of one file would grow with the square of its changes. The changes of a path stay in order.
   */
  private enqueue(records: readonly OperationRecord[]): void {
    const begun = new Set<string>();
    for (const record of records) {
      const keys = keysOf(record);
      const isWaiting = keys.length > 0 && keys.every((key) => this.keys.has(key));
      if (isWaiting && record !== records.at(-1) && !record.changes.some(({ path }) => begun.has(path))) continue;
      for (const key of keys) this.keys.add(key);
      for (const { path } of record.changes) begun.add(path);
      // Strip the file contents. The index does not need them, and a backlog with contents could exhaust memory (I14).
      this.waiting.push(withoutBytes(record));
    }
  }

  /** Finds the operation for `request` among the committed records that still wait to be sent to Redis. */
  operationOf(request: RequestName): OperationId | undefined {
    return this.waiting.find((record) => isSameRequest(record, request))?.operation;
  }

  /** Resolves when Redis has received everything, or when `signal` is aborted. */
  async drained(signal: AbortSignal): Promise<void> {
    if (this.sending) await waitFor(this.sending, Infinity, signal);
  }

  /** Resolves when Redis has received what was committed here before this call, or when `signal` is aborted. */
  async caughtUp(signal: AbortSignal): Promise<void> {
    const last = this.waiting.at(-1);
    while (last && this.waiting.includes(last) && !signal.aborted)
      await waitFor(this.batchSent.promise, Infinity, signal);
  }

  /** Asks Redis whether it still has all batches. If not, returns from which sequence to index the journal again. */
  async forgotten(): Promise<number | undefined> {
    // Send an empty batch, whose reply shows whether Redis has lost earlier batches. If no record is waiting, the batch
    // also advances the watermark. That accounts for aborted operations, which send no batch of their own.
    if (this.forgottenFrom === undefined)
      await this.sendNext([], this.waiting.length > 0 ? 0 : this.journal.end.sequence);
    return this.forgottenFrom;
  }

  /**
   * Call this after the records that Redis had lost are indexed again. It restores the batch count and the watermark in
   * Redis. Normal sending resumes only if `confirm` then returns true, meaning that Redis has lost nothing further.
   */
  async remembered(confirm: () => Promise<boolean>): Promise<void> {
    const { incarnation, batches, watermark } = this;
    await this.index.apply([], { incarnation, expected: 0, batch: batches, sequence: watermark });
    if (await confirm()) this.forgottenFrom = undefined;
  }

  private async send(): Promise<void> {
    let failures = 0;
    while (this.waiting.length > 0) {
      const earlyMs = this.sentMs + this.limits.indexGatherMs - performance.now();
      if (earlyMs > 0 && this.waiting.length < BATCH_MAX) await pause(earlyMs, undefined, false);
      const batch = this.waiting.slice(0, BATCH_MAX);
      // Choose the new watermark. If records remain after this batch, send 0, which leaves the watermark unchanged.
      // Otherwise send `journal.end`, the position just before the oldest unfinished operation.
      const sequence = this.waiting.length > batch.length ? 0 : this.journal.end.sequence;
      try {
        await this.sendNext(batch, sequence);
        failures = 0;
        this.waiting.splice(0, batch.length);
        for (const key of batch.flatMap(keysOf)) this.keys.delete(key);
        this.sentMs = performance.now();
        this.batchSent.resolve();
        this.batchSent = Promise.withResolvers();
      } catch (error) {
        if (failures++ % FAILURES_A_WARNING === 0) this.onError(error);
        await pause(RETRY_MS, undefined, false);
      }
    }
    this.sending = undefined;
  }

  /**
   * Sends one batch at a time. Concurrent batches would get the same batch number, so the count in Redis would look
   * right even if Redis lost one of them.
   */
  private sendNext(batch: readonly OperationRecord[], sequence: number): Promise<void> {
    return this.sends.run(() => this.sendNow(batch, sequence));
  }

  private async sendNow(batch: readonly OperationRecord[], sequence: number): Promise<void> {
    if (this.forgottenFrom !== undefined) {
      // Redis has lost earlier batches, so do not advance the watermark until they are indexed again. If this replica
      // dies first, another replica resumes from the old watermark.
      await this.index.apply(batch);
      return;
    }
    const expected = this.batches;
    const { incarnation } = this;
    const stands = await this.index.apply(batch, { incarnation, expected, batch: expected + 1, sequence });
    if (stands !== undefined) {
      this.forgottenFrom ??= stands;
      return;
    }
    this.batches = Math.max(this.batches, expected + 1);
    this.watermark = Math.max(this.watermark, sequence);
  }
}
