import { Recorder } from "../../jobs/recorder.js";
import { inQueue } from "../../model/async/queue-waits.js";
import { SingleFlight } from "../../model/async/serial.js";
import { FAILURES_MAX, type RestoreLogEntry, type RestoreProgress, type RestoreStatus } from "../job.js";
import type { RestoreRequest } from "../request.js";
import { type Drop, itemOf, type RestoreItem, type RestoreStep } from "../step.js";

/**
 * The most completed steps that may be missing from a job's log before the job waits. A replica that takes over the job
 * must look up each such step, so this bounds its work.
 */
export const UNLOGGED_MAX = 1_000;
/**
 * The most drops (contents that `--make-room` discards) per log entry. The drops of an entry are sent to watching
 * clients as one message, and are written as one audit entry. Both are limited in size.
 */
const DROPS_MAX = 500;
/** The fixed cost of changing a file, in equivalent bytes written, for the estimate of the remaining time. */
const FILE_BYTES = 128 * 1024;

/** The estimated cost of a step, in equivalent bytes written. */
export const workOf = ({ change, sizeBytes }: RestoreStep): number => (change ? FILE_BYTES + sizeBytes : 0);

/** A change of these is worth a log entry even if no step was completed. */
const WATCHED = ["filesExamined", "filesProcessed", "isWaiting"] as const;

const COUNTS = {
  RESTORED: "filesRestored",
  UNCHANGED: "filesSkipped",
  KEPT: "filesSkipped",
  DELETED: "filesDeleted",
  FAILED: "filesFailed",
  LEFT: "filesLeft",
} as const;

/** Writes the log of a restore job. Each log entry lists the steps that were completed since the previous entry. */
export class RestoreRecorder extends Recorder<RestoreRequest, RestoreLogEntry> {
  private readonly done: number[] = [];
  private readonly items: RestoreItem[] = [];
  private readonly drops: Drop[] = [];
  private readonly catchingUp = new SingleFlight();
  private pace = { startMs: 0, files: 0, bytes: 0, work: 0 };

  /** Begins to measure the rate, with the sum of `workOf` for the steps that are still open. */
  begin(work: number): void {
    this.pace = { startMs: performance.now(), files: 0, bytes: 0, work };
  }

  add(position: number, step: RestoreStep, result: RestoreStep): void {
    const { progress, pace } = this;
    this.done.push(position);
    if (step.change) {
      pace.files += 1;
      pace.bytes += step.sizeBytes;
    }
    if (result.isUnowned) progress.ownersNotKept = (progress.ownersNotKept ?? 0) + 1;
    if (result.isStripped && result.action === "RESTORED")
      progress.attributesNotKept = (progress.attributesNotKept ?? 0) + 1;
    if (result.action === "RESTORED" && result.type === "file" && !this.job.request.keepTimes)
      progress.timesNotKept = (progress.timesNotKept ?? 0) + 1;
    if (result.isUnsteady && result.action === "RESTORED") progress.filesUnsteady = (progress.filesUnsteady ?? 0) + 1;
    if (result.mayLoseWork && result.action === "RESTORED") progress.filesInDoubt = (progress.filesInDoubt ?? 0) + 1;
    if (result.isPartial) progress.filesPartial = (progress.filesPartial ?? 0) + 1;
    if (result.isUnlinked) progress.hardLinksNotKept = (progress.hardLinksNotKept ?? 0) + 1;
    if (result.isOpened && result.action === "RESTORED" && result.type === "file")
      progress.modesWidened = (progress.modesWidened ?? 0) + 1;
    if (result.isNarrowed) progress.entriesNarrowed = (progress.entriesNarrowed ?? 0) + 1;
    if (step.serves && result.isNarrowed) this.addUnplanned(result);
    if (!step.serves) {
      this.items.push(itemOf(result));
      progress.filesDone += 1;
      progress[COUNTS[result.action]] += 1;
      progress.bytesDone += step.sizeBytes;
      if (result.replaces && result.action === "RESTORED") progress.filesReplaced = (progress.filesReplaced ?? 0) + 1;
    }
  }

  /** Names an entry whose mode the job has narrowed without a step in its plan. */
  async addNarrowed(result: RestoreStep): Promise<void> {
    this.addUnplanned(result);
    this.progress.entriesNarrowed = (this.progress.entriesNarrowed ?? 0) + 1;
    while (this.items.length >= UNLOGGED_MAX) await this.catchUp();
  }

  /** Adds an item that the total of the plan lacks. */
  private addUnplanned(result: RestoreStep): void {
    this.items.push(itemOf(result));
    for (const count of ["filesTotal", "filesDone", COUNTS[result.action]] as const) this.progress[count] += 1;
  }

  addDrop(drop: Drop): void {
    this.drops.push(drop);
  }

  /** Flushes until at most `leftMax` drops are unlogged. */
  async flushDrops(leftMax = 0): Promise<void> {
    while (this.drops.length > leftMax) await this.flush();
  }

  /**
   * Adds what the running transaction has staged to the displayed progress. The counts never decrease: if the
   * transaction fails, they stand still until the retried steps have caught up.
   */
  staged(files: number, bytes: number): void {
    const { progress } = this;
    progress.filesProcessed = Math.max(progress.filesProcessed ?? 0, progress.filesDone + files);
    progress.bytesProcessed = Math.max(progress.bytesProcessed ?? 0, progress.bytesDone + bytes);
  }

  /** Waits while the log is too far behind. */
  async keepUp(): Promise<void> {
    // Start flushing early, so that the runner rarely waits. A persistent error surfaces in a later flush.
    if (2 * this.done.length >= UNLOGGED_MAX) this.catchUp().catch(() => undefined);
    while (this.done.length >= UNLOGGED_MAX) await inQueue("the log of its job", this.catchUp());
  }

  /** Concurrent callers share one flush (group commit). Otherwise the log would get many nearly empty entries. */
  private catchUp(): Promise<void> {
    return this.catchingUp.run(() => this.flush());
  }

  protected override hasNews(): boolean {
    const hasMoved = (count: keyof RestoreProgress) => this.progress[count] !== this.status.progress[count];
    return this.done.length + this.items.length + this.drops.length > 0 || WATCHED.some(hasMoved);
  }

  /**
   * Builds the next log entry. If more drops are pending than fit into one entry, the entry gets only drops and no
   * steps. A step must not be logged before the drop that it caused: after a crash, the next replica does not revisit
   * logged steps, and so would never report that drop.
   */
  protected override entryOf(status: RestoreStatus): RestoreLogEntry {
    if (this.drops.length === 0) return this.stepsEntryOf(status);
    const drops = this.drops.slice(0, DROPS_MAX);
    const { progress } = this.status;
    const contentsDropped = (progress.contentsDropped ?? 0) + drops.length;
    const bytesDropped = drops.reduce((sum, { sizeBytes }) => sum + sizeBytes, progress.bytesDropped ?? 0);
    const entry =
      this.drops.length > DROPS_MAX
        ? { status: { ...status, progress }, done: [], items: [] }
        : this.stepsEntryOf(status);
    const counted = { ...entry.status.progress, contentsDropped, bytesDropped };
    return { ...entry, drops, status: { ...entry.status, progress: counted } };
  }

  /**
   * Builds the entry for the completed steps. `fruitless` counts crashes without progress, and only a completed step
   * resets it. Planning does not count as progress, since it starts over after each crash.
   */
  private stepsEntryOf(status: RestoreStatus): RestoreLogEntry {
    const { done, items, status: before } = this;
    const progress = { ...status.progress, ...this.rates(), ...(status.endTimeMs && { remainingMs: undefined }) };
    const hasFailures = before.progress.filesFailed < Math.min(progress.filesFailed, FAILURES_MAX);
    const failedIn = hasFailures ? [...before.failedIn, status.entry] : before.failedIn;
    const fruitless = done.length > 0 ? 0 : status.fruitless;
    return { status: { ...status, progress, failedIn, fruitless }, done: [...done], items: [...items] };
  }

  protected override logged(entry: RestoreLogEntry): void {
    this.done.splice(0, entry.done.length);
    this.items.splice(0, entry.items.length);
    this.drops.splice(0, entry.drops?.length ?? 0);
    const { contentsDropped, bytesDropped } = entry.status.progress;
    if (entry.drops) Object.assign(this.progress, { contentsDropped, bytesDropped });
    super.logged(entry);
  }

  private rates(): Partial<RestoreProgress> {
    const { startMs, files, bytes, work } = this.pace;
    if (work === 0 || files === 0) return { filesPerSecond: 0, bytesPerSecond: 0, remainingMs: undefined };
    const tookMs = performance.now() - startMs;
    const remainingMs = Math.round(tookMs * (work / (files * FILE_BYTES + bytes) - 1));
    return { filesPerSecond: (1000 * files) / tookMs, bytesPerSecond: (1000 * bytes) / tookMs, remainingMs };
  }
}
