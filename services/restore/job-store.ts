import { decodeTime, ulid } from "ulid";
import { allOf } from "../model/each.js";
import type { Volume } from "../volume/volume.js";
import { FAILURES_MAX, firstStatus, hasEnded, type Job, type JobLogEntry, type JobStatus } from "./job.js";
import { JobDamagedError, JobFiles } from "./job-files.js";
import type { RestorePlan } from "./plan.js";
import { type RestoreItem, storedError } from "./step.js";

/** How long a job is kept after its end. */
export const KEPT_MS = 30 * 24 * 3_600_000;
/** Steps in one file of a plan, so that reading it does not hold up other calls. */
const PAGE = 5_000;

export const isJobId = (text: string): boolean => /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(text);

/** The jobs on the volume. docs/internals/restore-jobs.md lists their files. */
export class JobStore {
  private readonly files: JobFiles;

  constructor(volume: Volume) {
    this.files = new JobFiles(volume);
  }

  /** Stores a new job. It counts only after `claimKey`. */
  async create(job: Job): Promise<void> {
    const { files } = this;
    await files.prepare();
    await allOf([files.mark(`active/${job.id}`), files.makeDirectory(`jobs/${job.id}`)]);
    await allOf([files.sync("active"), files.sync("jobs"), files.write(`jobs/${job.id}`, "job", job)]);
  }

  /** Returns the job that owns the request id of `job`. When that is another one, `job` is removed. */
  async claimKey(job: Job): Promise<Job> {
    if (job.key === undefined || (await this.files.link(`jobs/${job.id}/job`, "requests", job.key))) return job;
    const first = await this.files.read<Job>(`requests/${job.key}`);
    if (first.id !== job.id) await this.remove(job.id);
    return first;
  }

  byKey(key: string): Promise<Job | undefined> {
    return this.files.find(`requests/${key}`);
  }

  async find(id: string): Promise<Job | undefined> {
    return isJobId(id) ? await this.files.find(`jobs/${id}/job`) : undefined;
  }

  /** Newest first. A job stays in `active` for a moment after its end. */
  async ids(directory: "jobs" | "active"): Promise<string[]> {
    return (await this.files.list(directory)).filter(isJobId).sort().reverse();
  }

  /** The number of the newest entry. */
  async length({ id }: Job): Promise<number> {
    return (await this.files.list(`jobs/${id}`)).reduce((newest, name) => Math.max(newest, Number(name) || 0), 0);
  }

  async entry(job: Job, number: number): Promise<JobLogEntry> {
    return number === 0
      ? { status: firstStatus(job), done: [], items: [] }
      : await this.files.read(`jobs/${job.id}/${number}`);
  }

  /** A job whose newest entry is damaged counts as failed. */
  async status(job: Job): Promise<JobStatus> {
    try {
      return (await this.entry(job, await this.length(job))).status;
    } catch (error) {
      if (!(error instanceof JobDamagedError)) throw error;
      const first = firstStatus(job);
      return { ...first, progress: { ...first.progress, state: "FAILED", counting: false }, error: storedError(error) };
    }
  }

  /** The compare-and-swap of a job: false when another runner has written the entry of this number. */
  append({ id }: Job, entry: JobLogEntry): Promise<boolean> {
    return this.files.write(`jobs/${id}`, String(entry.status.entry), entry);
  }

  async failures(job: Job, { failedIn }: JobStatus): Promise<RestoreItem[]> {
    const found: RestoreItem[] = [];
    for (const number of failedIn) {
      const entry = await this.entry(job, number).catch(ignoreDamagedJob);
      found.push(...(entry?.items ?? []).filter(({ action }) => action === "FAILED"));
    }
    return found.slice(0, FAILURES_MAX);
  }

  /** The plan counts once an entry names it. */
  async writePlan({ id }: Job, { steps, before, after }: RestorePlan): Promise<NonNullable<JobStatus["plan"]>> {
    const name = `plan.${ulid()}`;
    const pages = Math.ceil(Math.max(steps.length, before.length, after.length) / PAGE);
    try {
      for (let page = 0; page < pages; page++) {
        const part = <Each>(all: readonly Each[]) => all.slice(page * PAGE, (page + 1) * PAGE);
        await this.files.write(`jobs/${id}`, `${name}.${page}`, {
          steps: part(steps),
          before: part(before),
          after: part(after),
        });
      }
    } catch (error) {
      // A full volume needs the room, also for the entry that ends the job.
      for (let page = 0; page < pages; page++) await this.files.remove(`jobs/${id}/${name}.${page}`);
      throw error;
    }
    return { name, pages };
  }

  /** The plan of a job; an empty one when it has made none. */
  async readPlan(id: string): Promise<RestorePlan> {
    const job = await this.files.read<Job>(`jobs/${id}/job`);
    const { plan } = (await this.entry(job, await this.length(job))).status;
    const pages: RestorePlan[] = [];
    while (plan && pages.length < plan.pages)
      pages.push(await this.files.read(`jobs/${id}/${plan.name}.${pages.length}`));
    return {
      steps: pages.flatMap(({ steps }) => steps),
      before: pages.flatMap(({ before }) => before),
      after: pages.flatMap(({ after }) => after),
    };
  }

  async cancel({ id }: Job): Promise<void> {
    await this.files.mark(`jobs/${id}/cancel`);
    await this.files.sync(`jobs/${id}`);
  }

  isCancelled({ id }: Job): Promise<boolean> {
    return this.files.has(`jobs/${id}/cancel`);
  }

  retire(id: string): Promise<void> {
    return this.files.remove(`active/${id}`);
  }

  /** Removes the jobs that ended more than 30 days ago, and what is left of older ones that cannot be read. */
  async expire(nowMs: number, stop: AbortSignal): Promise<void> {
    for (const id of await this.ids("jobs")) {
      if (stop.aborted || decodeTime(id) + KEPT_MS > nowMs) continue;
      const job = await this.find(id).catch(ignoreDamagedJob);
      const status = job && (await this.status(job));
      if (status && (!hasEnded(status) || (status.endTimeMs ?? 0) + KEPT_MS > nowMs)) continue;
      if (job?.key) await this.files.remove(`requests/${job.key}`);
      await this.remove(id);
    }
  }

  /** The file `job` goes first: with a part of its log, a job would seem to run. */
  async remove(id: string): Promise<void> {
    for (const name of [`jobs/${id}/job`, `active/${id}`, `jobs/${id}`]) await this.files.remove(name);
  }
}

export function ignoreDamagedJob(error: unknown): undefined {
  if (!(error instanceof JobDamagedError)) throw error;
  return undefined;
}
