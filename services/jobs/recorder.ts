import { isDeepStrictEqual } from "node:util";
import { Serial } from "../model/async/serial.js";
import type { Job, JobLogEntry } from "./job.js";

/** Another replica has taken the job over by writing its next log entry. This replica must stop working on the job. */
export class SupersededError extends Error {}

export type ProgressOf<Entry extends JobLogEntry> = Entry["status"]["progress"];

/**
 * Writes the log of a job for the replica that runs it. Watchers see only logged progress, so the counts that they see
 * never go backwards, even after a crash.
 */
export class Recorder<Request, Entry extends JobLogEntry> {
  /** The progress so far, logged or not. */
  readonly progress: ProgressOf<Entry>;
  /** Resolves when the next entry has been written. */
  next = Promise.withResolvers<void>();
  private readonly writing = new Serial();

  constructor(
    private readonly jobs: { append(job: Job<Request>, entry: Entry): Promise<boolean> },
    readonly job: Job<Request>,
    /** The status in the newest log entry. */
    public status: Entry["status"],
  ) {
    this.progress = { ...status.progress };
  }

  /**
   * Appends an entry with the unlogged progress and `change`. After a failure, that progress stays for the next flush.
   * Throws SupersededError.
   */
  flush(change?: Partial<Entry["status"]>, ofProgress?: Partial<ProgressOf<Entry>>): Promise<void> {
    return this.writing.run(() => this.write(change, ofProgress));
  }

  private async write(change?: Partial<Entry["status"]>, ofProgress?: Partial<ProgressOf<Entry>>): Promise<void> {
    const { status: before } = this;
    if (!change && !this.hasNews()) return;
    const progress = { ...this.progress, ...ofProgress };
    const entry = this.entryOf({ ...before, ...change, entry: before.entry + 1, progress });
    if (!(await this.jobs.append(this.job, entry))) throw new SupersededError();
    Object.assign(this.progress, ofProgress);
    this.logged(entry);
  }

  protected hasNews(): boolean {
    return !isDeepStrictEqual(this.progress, this.status.progress);
  }

  /** Builds the next entry. Any progress resets `fruitless`, the count of crashes without progress. */
  protected entryOf(status: Entry["status"]): Entry {
    const isFurther = !isDeepStrictEqual(status.progress, this.status.progress);
    return { status: isFurther ? { ...status, fruitless: 0 } : status } as Entry;
  }

  protected logged({ status }: Entry): void {
    this.status = status;
    this.next.resolve();
    this.next = Promise.withResolvers<void>();
  }
}
