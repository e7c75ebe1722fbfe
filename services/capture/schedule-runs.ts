import { hasEnded, type JobState } from "../jobs/job.js";
import { ignoreDamagedJob } from "../jobs/job-files.js";
import type { JobStore } from "../jobs/job-store.js";
import { READS_PARALLEL, type ScheduleCatalog } from "../jobs/schedule-catalog.js";
import type { StoredError } from "../jobs/stored-error.js";
import { eachOf } from "../model/async/each.js";
import type { CaptureEntry, CaptureJob, CaptureJobRequest, CaptureView } from "./job.js";

/**
 * How many runs of a schedule are kept. With many schedules they share `total`, because each run takes a directory and
 * a few files, which lists of jobs and purges read.
 */
export const RUNS_KEPT = { max: 20, min: 2, total: 20_000 };
/** How long the error of a run is remembered. A purge may take a path out of it. */
const ERROR_KEPT_MS = 60_000;

const RUN = /^([0-9a-f]{64})\.([1-9]\d*)$/;

/** One capture job of a schedule. */
export interface Run {
  readonly number: number;
  /** The idempotency key of its job. */
  readonly key: string;
}

/** What the verdict needs to know of a run. */
export interface RunResult {
  /** The captured path. */
  readonly path: string;
  readonly isDeployed: boolean;
  readonly state: JobState;
  readonly endTimeMs: number | undefined;
  readonly error: StoredError | undefined;
}

const shardOf = (name: string): string => name.slice(0, 2);

/** The idempotency key of the job for one run of a schedule. It ensures that only one replica starts that run. */
export const jobKeyOf = (name: string, number: number): string => `runs/${shardOf(name)}/${name}.${number}`;

export const runNumberOf = ({ key }: CaptureJob): number => Number(key?.split(".").at(-1));

/** The captures that schedules have started. docs/internals/jobs.md lists their files. */
export class ScheduleRuns {
  /** For each schedule, its newest run, if that has ended and `results` has read it. */
  private readonly ended = new Map<string, { key: string; untilMs: number; result: RunResult }>();

  constructor(
    private readonly jobs: JobStore<CaptureJobRequest, CaptureEntry>,
    private readonly catalog: ScheduleCatalog,
  ) {
    catalog.vanished.subscribe((name) => this.ended.delete(name));
  }

  /** The retained runs of a schedule, the newest last. */
  async of(name: string): Promise<readonly Run[]> {
    return (await this.ofAll([name])).get(name) ?? [];
  }

  /** As `of`, with one listing for all names of a shard. A schedule without runs has no entry. */
  async ofAll(names: Iterable<string>): Promise<Map<string, Run[]>> {
    const wanted = new Set(names);
    const found = new Map<string, Run[]>();
    await eachOf(new Set([...wanted].map(shardOf)), READS_PARALLEL, async (shard) => {
      for (const [name, runs] of await this.inShard(shard)) if (wanted.has(name)) found.set(name, runs);
    });
    return found;
  }

  /** The shards that may have runs. */
  async shards(): Promise<string[]> {
    const listed = (await this.jobs.files.list("runs")).filter((leaf) => /^[0-9a-f]{2}$/.test(leaf));
    return [...new Set([...listed, ...[...this.catalog.oldRuns.keys()].map(shardOf)])];
  }

  /** The runs in a shard, by the names of their schedules. Those may be gone. */
  async inShard(shard: string): Promise<Map<string, Run[]>> {
    const found = new Map<string, Run[]>();
    const add = (name: string, run: Run) => found.get(name)?.push(run) ?? found.set(name, [run]);
    for (const leaf of await this.jobs.files.list(`runs/${shard}`)) {
      const [, name, number] = RUN.exec(leaf) ?? [];
      if (name) add(name, { number: Number(number), key: `runs/${shard}/${leaf}` });
    }
    for (const [name, numbers] of this.catalog.oldRuns)
      if (name.startsWith(shard))
        for (const number of numbers) add(name, { number, key: `schedules/${name}.${number}` });
    for (const runs of found.values()) runs.sort((left, right) => left.number - right.number);
    return found;
  }

  /** The job of a run, without its status. Undefined if it is gone or damaged. */
  async job(run: Run | undefined): Promise<CaptureJob | undefined> {
    return run && (await this.jobs.byKey(run.key).catch(ignoreDamagedJob));
  }

  /** As `job`, with the status. */
  async capture(run: Run | undefined): Promise<CaptureView | undefined> {
    const linked = await this.job(run);
    return linked && (await this.view(linked.id));
  }

  /** The result of the newest run of each schedule that has one. It reads only the runs that are new to this replica. */
  async results(names: Iterable<string>): Promise<Map<string, RunResult>> {
    const results = new Map<string, RunResult>();
    await eachOf(await this.ofAll(names), READS_PARALLEL, async ([name, runs]) => {
      const run = runs.at(-1)!;
      const known = this.ended.get(name);
      if (known?.key === run.key && performance.now() < known.untilMs) return void results.set(name, known.result);
      const view = await this.capture(run);
      if (!view) return;
      const { path, deployed } = view.job.request;
      const { progress, endTimeMs, error } = view.status;
      const result = { path, isDeployed: deployed !== undefined, state: progress.state, endTimeMs, error };
      results.set(name, result);
      const untilMs = error ? performance.now() + ERROR_KEPT_MS : Number.POSITIVE_INFINITY;
      if (hasEnded(view.status) && this.catalog.entries.has(name))
        this.ended.set(name, { key: run.key, untilMs, result });
    });
    return results;
  }

  /** The scheduled captures that have not ended, in any replica. */
  async running(): Promise<CaptureView[]> {
    const found: CaptureView[] = [];
    for (const id of await this.jobs.ids("active")) {
      const view = await this.view(id);
      if (view?.job.request.isScheduled && !hasEnded(view.status)) found.push(view);
    }
    return found;
  }

  /** Removes the oldest of a schedule's runs, so that one more may be added. */
  async prune(runs: readonly Run[]): Promise<void> {
    const { max, min, total } = RUNS_KEPT;
    const kept = Math.min(max, Math.max(min, Math.floor(total / this.catalog.entries.size)));
    for (const run of runs.slice(0, 1 - kept)) {
      const view = await this.capture(run);
      if (view && !hasEnded(view.status)) continue;
      if (view) await this.jobs.remove(view.job.id);
      await this.jobs.files.remove(run.key);
    }
  }

  private async view(id: string): Promise<CaptureView | undefined> {
    const job = await this.jobs.find(id).catch(ignoreDamagedJob);
    return job && { job, status: await this.jobs.status(job) };
  }
}
