/**
 * A checkpoint is a small file that names a position in a replica's journal (its write-ahead log). Crash recovery,
 * called replay, starts to read the journal at that position.
 */
import { Serial } from "../../model/async/serial.js";
import type { Journals } from "../journal/journals.js";
import type { OpenOperations } from "../journal/open-operations.js";
import type { Checkpoint } from "../journal/record.js";
import type { JournalEnd } from "../journal/writer.js";
import type { Checkpoints } from "./checkpoints.js";

export interface CheckpointLimits {
  /** The interval between periodic checkpoints. */
  readonly checkpointMs: number;
  /** A checkpoint is written early once it could advance by this many bytes of the journal. */
  readonly checkpointBytes: number;
}

/**
 * Writes periodic checkpoints of this replica's journal, so that a replay after a power cut has little to read.
 *
 * Invariant: every operation up to the checkpoint is durably resolved, which means that it was either applied to the
 * user-visible files (published) or aborted, and has released its batons (per-path ownership records). A replay skips
 * those records, so the file system is synced before the checkpoint is written. Checkpoints are written one at a time,
 * and only if something has changed.
 */
export class Checkpointer {
  /**
   * The newest barrier that a checkpoint has acknowledged. A barrier is a number in the manifest, the volume's shared
   * metadata file. Raising the number asks every replica to finish and checkpoint the work that it has begun.
   */
  barrier = 0;
  private acknowledged = { barrier: 0, sequence: 0 };
  private instant: Checkpoint["instant"];
  private last: JournalEnd = { sequence: 0, segment: 1, offset: 0, bytes: 0 };
  private readonly writes = new Serial();
  private dueMs: number | undefined;

  constructor(
    private readonly journals: Journals,
    private readonly openOperations: OpenOperations,
    private readonly checkpoints: Checkpoints,
    private readonly writer: { readonly end: JournalEnd },
    private readonly limits: CheckpointLimits,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** How many bytes of this replica's journal a replay would have to read after a power cut at this moment. */
  get replayBytes(): number {
    return this.writer.end.bytes - this.last.bytes;
  }

  /** Requests that `barrier` be acknowledged by the first checkpoint that covers all records written so far. */
  acknowledge(barrier: number): void {
    this.acknowledged = { barrier, sequence: this.writer.end.sequence };
  }

  /**
   * Notes the current end of the journal as this replica's part of the consistent cut `id`. The cut is one position in
   * each journal, and a snapshot includes the changes before those positions. Later checkpoints store the position, so
   * that the replica that takes the snapshot can read it.
   */
  markCut(id: number): void {
    if (id !== this.instant?.id) this.instant = { id, sequence: this.writer.end.sequence };
  }

  async runIfDue(): Promise<void> {
    const { checkpointMs, checkpointBytes } = this.limits;
    this.dueMs ??= performance.now() + checkpointMs;
    if (this.openOperations.end.bytes - this.last.bytes < checkpointBytes && performance.now() < this.dueMs) return;
    await this.run().catch(this.onError);
    this.dueMs = performance.now() + checkpointMs;
  }

  /**
   * Writes a checkpoint at shutdown. If `which` is "final" and every operation is resolved, the checkpoint is marked as
   * final, which tells a replay that this journal has nothing left to recover.
   */
  async stop(which: "next" | "final"): Promise<void> {
    await this.run(which).catch(this.onError);
  }

  /** Waits for any checkpoint write in progress, and then writes a new checkpoint if anything has changed. */
  run(which: "next" | "final" = "next"): Promise<void> {
    return this.writes.run(() => this.write(which));
  }

  private async write(which: "next" | "final"): Promise<void> {
    // Read the values below without an `await` in between, so that they describe the same moment. `at` is the journal
    // position up to which every operation has been published or aborted. A replica can also abort another replica's
    // operation, by writing an abort record to its own journal. `aborted` lists the operations aborted in that way.
    const at = this.openOperations.end;
    const aborted = this.journals.foreignAborts;
    const { instant } = this;
    const isFinal = which === "final" && at.sequence === this.writer.end.sequence;
    const { barrier } = at.sequence >= this.acknowledged.sequence ? this.acknowledged : this;
    if (at.sequence <= this.last.sequence && !isFinal && barrier === this.barrier) return;
    // The renames that published or aborted the operations must be durable before the checkpoint declares them
    // resolved. If this flush fails, their durability is unknown, so no checkpoint is written (I10).
    await this.checkpoints.syncNames();
    const foreignAborts = await this.checkpoints.stillNeeded(aborted);
    await this.checkpoints.write(this.journals.incarnation, { at, isFinal, foreignAborts, barrier, instant });
    const needed = new Set(foreignAborts);
    const known = new Set(aborted);
    this.journals.forgetAborts((operation) => known.has(operation) && !needed.has(operation));
    this.last = at;
    this.barrier = barrier;
  }
}
