import { decodeTime } from "ulid";
import { allOf } from "../model/async/each.js";
import { ancestorsOf } from "../model/paths/path.js";
import { makeDirectories } from "../storage/recovery/directories.js";
import { unless, type Volume } from "../volume/volume.js";
import { hasEnded, type Job, type JobKind, type JobLogEntry } from "./job.js";
import { ignoreDamagedJob, JobDamagedError, JobFiles } from "./job-files.js";
import { storedError } from "./stored-error.js";

/** How long a job is kept after its end. */
export const KEPT_MS = 30 * 24 * 3_600_000;

export const isJobId = (text: string): boolean => /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(text);

/** Where an idempotency key is stored: in `requests/`, unless the key has the form `directory/name`. */
function locationOf(key: string): [directory: string, leaf: string] {
  const end = key.lastIndexOf("/");
  return [end < 0 ? "requests" : key.slice(0, end), key.slice(end + 1)];
}

/**
 * Stores the jobs of one kind on the volume. Each job has a directory with its request (the file `job`) and a log of
 * numbered entries. The replica that runs the job, its "runner", appends to the log (docs/internals/jobs.md).
 */
export class JobStore<Request, Entry extends JobLogEntry> {
  readonly files: JobFiles;

  constructor(
    volume: Volume,
    readonly kind: JobKind<Request, Entry>,
  ) {
    this.files = new JobFiles(volume, kind);
  }

  /** Stores a new job. It must not run before `claimKey` has ruled out that it is a duplicate. */
  async create(job: Job<Request>): Promise<void> {
    const { files } = this;
    await files.prepare();
    await allOf([files.mark(`active/${job.id}`), files.makeDirectory(`jobs/${job.id}`)]);
    await allOf([files.sync("active"), files.sync("jobs"), files.write(`jobs/${job.id}`, "job", job)]);
  }

  /**
   * Links `job` under its idempotency key, and returns the key's owner. If another job owns the key, `job` is removed.
   */
  async claimKey(job: Job<Request>): Promise<Job<Request>> {
    if (job.key === undefined || (await this.linkKey(job.id, ...locationOf(job.key)))) return job;
    const first = await this.files.read<Job<Request>>(locationOf(job.key).join("/"));
    if (first.id !== job.id) await this.remove(job.id);
    return first;
  }

  /** Makes the key's directory if that is missing. False when the key is taken. */
  private async linkKey(id: string, directory: string, leaf: string): Promise<boolean> {
    const { files } = this;
    const link = () => files.link(`jobs/${id}/job`, directory, leaf);
    const isLinked = await unless(["ENOENT"], link());
    if (isLinked !== undefined) return isLinked;
    const places = [directory, ...ancestorsOf(directory)].reverse().map((each) => `${files.top}/${each}`);
    await makeDirectories(files.volume, places);
    return await link();
  }

  byKey(key: string): Promise<Job<Request> | undefined> {
    return this.files.find(locationOf(key).join("/"));
  }

  async find(id: string): Promise<Job<Request> | undefined> {
    return isJobId(id) ? await this.files.find(`jobs/${id}/job`) : undefined;
  }

  /**
   * The ids of all jobs or of the active jobs, newest first. A job that has just ended may still be listed as active.
   */
  async ids(directory: "jobs" | "active"): Promise<string[]> {
    return (await this.files.list(directory)).filter(isJobId).sort().reverse();
  }

  /** The number of the newest entry. */
  async length({ id }: Job<Request>): Promise<number> {
    return (await this.files.list(`jobs/${id}`)).reduce((newest, name) => Math.max(newest, Number(name) || 0), 0);
  }

  async entry(job: Job<Request>, number: number): Promise<Entry> {
    return number === 0 ? this.kind.firstEntry(job) : await this.files.read(`jobs/${job.id}/${number}`);
  }

  /** The status in the job's newest log entry. If that entry is damaged, the job is reported as failed. */
  async status(job: Job<Request>): Promise<Entry["status"]> {
    try {
      return (await this.entry(job, await this.length(job))).status;
    } catch (error) {
      if (!(error instanceof JobDamagedError)) throw error;
      const first = this.kind.firstEntry(job).status;
      return { ...first, progress: { ...first.progress, state: "FAILED", counting: false }, error: storedError(error) };
    }
  }

  /**
   * Appends a log entry, as a compare-and-swap. False if another runner has already written an entry with this number.
   */
  append({ id }: Job<Request>, entry: Entry): Promise<boolean> {
    return this.files.write(`jobs/${id}`, String(entry.status.entry), entry);
  }

  async cancel({ id }: Job<Request>): Promise<void> {
    await this.files.mark(`jobs/${id}/cancel`);
    await this.files.sync(`jobs/${id}`);
  }

  isCancelled({ id }: Job<Request>): Promise<boolean> {
    return this.files.has(`jobs/${id}/cancel`);
  }

  /** Notes durably that a purge takes paths out of the job's plan or log. */
  async markRedacted({ id }: Job<Request>): Promise<void> {
    await this.files.mark(`jobs/${id}/redacted`);
    await this.files.sync(`jobs/${id}`);
  }

  isRedacted(id: string): Promise<boolean> {
    return this.files.has(`jobs/${id}/redacted`);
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
      await this.discard(job ?? { id, key: undefined });
    }
  }

  /** Removes a job that has ended, and its idempotency key. */
  async discard({ id, key }: Pick<Job, "id" | "key">): Promise<void> {
    if (key) await this.files.remove(locationOf(key).join("/"));
    await this.remove(id);
  }

  /** Removes the file `job` first: a job whose log is partly deleted would appear to be still running. */
  async remove(id: string): Promise<void> {
    for (const name of [`jobs/${id}/job`, `active/${id}`, `jobs/${id}`]) await this.files.remove(name);
  }
}
