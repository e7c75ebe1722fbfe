import { SupersededError } from "../jobs/job.js";
import { FAILURES_MAX, type Job, type JobStatus, type RestoreProgress } from "./job.js";
import type { RestoreStore } from "./restore-store.js";
import { itemOf, type RestoreItem, type Step } from "./step.js";

/** A runner waits for the log when it is this many steps ahead. That bounds what its successor has to find out. */
export const UNLOGGED_MAX = 1_000;
/** For the estimate, the change of a file takes as long as writing this much. */
const FILE_BYTES = 128 * 1024;

const COUNTS = {
  RESTORED: "filesRestored",
  UNCHANGED: "filesSkipped",
  KEPT: "filesSkipped",
  DELETED: "filesDeleted",
  FAILED: "filesFailed",
  LEFT: "filesLeft",
} as const;

/** Writes the log of a job for one runner. Watchers see only what is in the log, so their counts never fall. */
export class Recorder {
  /** The progress with all steps so far, logged or not. */
  readonly progress: RestoreProgress;
  /** Resolves with the next entry. */
  next = Promise.withResolvers<void>();
  private done: number[] = [];
  private items: RestoreItem[] = [];
  private unlogged = 0;
  /** Entries are written one after the other, and none after one has failed. */
  private writing: Promise<void> = Promise.resolve();
  private catchingUp: Promise<void> | undefined;
  private pace = { startMs: 0, files: 0, bytes: 0, work: 0 };

  constructor(
    private readonly jobs: Pick<RestoreStore, "append">,
    private readonly job: Job,
    public status: JobStatus,
  ) {
    this.progress = { ...status.progress };
  }

  /** Begins to measure the rate, with the steps that are still open. */
  begin(open: readonly Step[]): void {
    const work = open.reduce((sum, { change, sizeBytes }) => sum + (change ? FILE_BYTES + sizeBytes : 0), 0);
    this.pace = { startMs: performance.now(), files: 0, bytes: 0, work };
  }

  async add(place: number, step: Step, result: Step): Promise<void> {
    const { progress, pace } = this;
    this.done.push(place);
    if (step.change) {
      pace.files += 1;
      pace.bytes += step.sizeBytes;
    }
    if (result.isUnowned) progress.ownersNotKept = (progress.ownersNotKept ?? 0) + 1;
    if (!step.serves) {
      this.items.push(itemOf(result));
      progress.filesDone += 1;
      progress[COUNTS[result.action]] += 1;
      progress.bytesDone += step.sizeBytes;
    }
    this.unlogged += 1;
    // Early, so that the runner need not wait. After a failure every later entry fails, too, and reports it.
    if (2 * this.unlogged >= UNLOGGED_MAX) this.catchUp().catch(() => undefined);
    while (this.unlogged >= UNLOGGED_MAX) await this.catchUp();
  }

  /** One entry for all steps that ask meanwhile. With one for each, the log would get many that are nearly empty. */
  private catchUp(): Promise<void> {
    this.catchingUp ??= this.flush().finally(() => {
      this.catchingUp = undefined;
    });
    return this.catchingUp;
  }

  /** Logs what is new, together with a change of the status. Throws SupersededError. */
  flush(change?: Partial<JobStatus>, ofProgress?: Partial<RestoreProgress>): Promise<void> {
    this.writing = this.writing.then(() => this.write(change, ofProgress));
    return this.writing;
  }

  private async write(change?: Partial<JobStatus>, ofProgress?: Partial<RestoreProgress>): Promise<void> {
    const { done, items, status: before } = this;
    if (!change && done.length === 0 && this.progress.filesExamined === before.progress.filesExamined) return;
    [this.done, this.items] = [[], []];
    const progress = { ...Object.assign(this.progress, this.rates(), ofProgress) };
    const entry = before.entry + 1;
    const hasFailures = before.progress.filesFailed < Math.min(progress.filesFailed, FAILURES_MAX);
    const failedIn = hasFailures ? [...before.failedIn, entry] : before.failedIn;
    const status = { ...before, ...(done.length > 0 && { fruitless: 0 }), ...change, entry, progress, failedIn };
    if (!(await this.jobs.append(this.job, { status, done, items }))) throw new SupersededError();
    this.status = status;
    this.unlogged -= done.length;
    this.next.resolve();
    this.next = Promise.withResolvers<void>();
  }

  private rates(): Partial<RestoreProgress> {
    const { startMs, files, bytes, work } = this.pace;
    if (work === 0 || files === 0) return { filesPerSecond: 0, bytesPerSecond: 0, remainingMs: undefined };
    const tookMs = performance.now() - startMs;
    const remainingMs = Math.round(tookMs * (work / (files * FILE_BYTES + bytes) - 1));
    return { filesPerSecond: (1000 * files) / tookMs, bytesPerSecond: (1000 * bytes) / tookMs, remainingMs };
  }
}
