import { SupersededError } from "../../jobs/job.js";
import type { JobStore } from "../../jobs/job-store.js";
import type { TreeJob, TreeJobEntry, TreeJobRequest, TreeJobStatus } from "./job.js";

type Progress = TreeJobStatus["progress"];

/** Writes the log of a tree job for one runner. */
export class TreeJobRecorder {
  /** Resolves with the next entry. */
  next = Promise.withResolvers<void>();
  private writing: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly jobs: JobStore<TreeJobRequest, TreeJobEntry>,
    private readonly job: TreeJob,
    /** That of the newest entry. */
    public status: TreeJobStatus,
  ) {}

  get progress(): Progress {
    return this.status.progress;
  }

  /** Logs a change of the status. Throws SupersededError. */
  flush(change: Partial<TreeJobStatus>, ofProgress?: Partial<Progress>): Promise<void> {
    const written = this.writing.then(async () => {
      const { entry, progress } = this.status;
      const status = { ...this.status, ...change, entry: entry + 1, progress: { ...progress, ...ofProgress } };
      if (!(await this.jobs.append(this.job, { status }))) throw new SupersededError();
      this.status = status;
      this.next.resolve();
      this.next = Promise.withResolvers<void>();
    });
    this.writing = written.catch(() => undefined);
    return written;
  }
}
