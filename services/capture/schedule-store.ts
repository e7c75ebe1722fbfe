import { hash } from "node:crypto";
import { decodeTime } from "ulid";
import { ArgumentInvalidError, LimitExceededError, SafeOperationError } from "../errors/index.js";
import { hasEnded } from "../jobs/job.js";
import { ignoreDamagedJob, JobDamagedError } from "../jobs/job-files.js";
import { isJobId, type JobStore } from "../jobs/job-store.js";
import { SCHEDULES, ScheduleFiles } from "../jobs/schedule-files.js";
import { byBytes, isWithin } from "../model/paths/path.js";
import { excludesFor } from "../model/patterns/exclude.js";
import { withoutLongLists } from "../model/patterns/long-excludes.js";
import { pointsMaxOf } from "../model/restore-points.js";
import type { Deployment } from "../read/query/link-above.js";
import { withoutContradiction } from "../read/query/negated-globs.js";
import { TreeGlobs } from "../read/query/tree-globs.js";
import { shownName } from "../volume/store/history-root.js";
import type { CaptureEntry, CaptureJobRequest, CaptureView } from "./job.js";

export const SCHEDULES_MAX = 100;
/** How many capture jobs ("runs") of a schedule are kept. */
export const RUNS_KEPT = 20;
/**
 * The limits on the number and size of the restore points (scheduled snapshots) of all schedules. Each is stored in the
 * manifest with its path and excludes, and so is rewritten by every manifest update.
 */
const POINTS_MAX = 500;
const POINT_BYTES_MAX = 512 * 1024;
/** The age at which a temporary `draft.*` file is removed, as the leftover of a replica that died while writing it. */
const DRAFT_MS_MAX = 3_600_000;

const DIRECTORY = "schedules";
const NAME = /^([0-9a-f]{64})(?:\.([1-9]\d*))?$/;

export interface Schedule {
  readonly request: CaptureJobRequest;
  readonly intervalMs: number;
  readonly updateTimeMs: number;
}

export interface StoredSchedule {
  /** The SHA-256 of the scheduled path, so a path has at most one schedule. */
  readonly name: string;
  /** Undefined when its file is damaged. */
  readonly schedule: Schedule | undefined;
  /** The run numbers of the schedule's retained capture jobs, the newest last. */
  readonly runs: readonly number[];
}

const byPath = (left: StoredSchedule, right: StoredSchedule): number =>
  byBytes(left.schedule?.request.path ?? "", right.schedule?.request.path ?? "");

export const nameOf = (path: string): string => hash("sha256", path);

/** The idempotency key of the job for one run of a schedule. It ensures that only one replica starts that run. */
export const jobKeyOf = (name: string, run: number): string => `${DIRECTORY}/${name}.${run}`;

/** The schedules on the volume, and which captures they have started. docs/internals/jobs.md lists their files. */
export class ScheduleStore {
  constructor(
    private readonly jobs: JobStore<CaptureJobRequest, CaptureEntry>,
    private readonly deploymentOf: (path: string) => Promise<Deployment | undefined>,
  ) {}

  /**
   * Returns the request to run now. A path that `safefile deploy` manages is replaced by that of its served release.
   */
  async resolve(request: CaptureJobRequest): Promise<CaptureJobRequest> {
    const found = await this.deploymentOf(request.path);
    return found ? { ...request, path: found.served, deployed: { path: request.path, link: found.link } } : request;
  }

  /** As `all`, with each request resolved. */
  async resolved(): Promise<StoredSchedule[]> {
    const found: StoredSchedule[] = [];
    for (const { schedule, ...rest } of await this.all())
      found.push({ ...rest, schedule: schedule && { ...schedule, request: await this.resolve(schedule.request) } });
    return found.sort(byPath);
  }

  /** The path of a schedule's file, as shown in messages. */
  fileOf(name: string): string {
    return shownName(this.jobs.files.volume, `captures/schedules/${name}`);
  }

  /** Returns all schedules, sorted by path. On a volume without schedules this costs only one directory listing. */
  async all(): Promise<StoredSchedule[]> {
    const { files } = this.jobs;
    const names = (await files.list(DIRECTORY)).map((each) => NAME.exec(each) ?? []);
    const found: StoredSchedule[] = [];
    for (const [name, ofName] of Map.groupBy(names, ([, name = ""]) => name)) {
      if (name === "" || ofName.every(([, , run]) => run)) continue;
      const runs = ofName.flatMap(([, , run]) => (run ? Number(run) : [])).sort((left, right) => left - right);
      try {
        const schedule = await this.read(name);
        if (schedule) found.push({ name, schedule, runs });
      } catch (error) {
        if (!(error instanceof JobDamagedError)) throw error;
        found.push({ name, schedule: undefined, runs });
      }
    }
    return found.sort(byPath);
  }

  private async read(name: string): Promise<Schedule | undefined> {
    const found = await this.jobs.files.find<Schedule>(`${DIRECTORY}/${name}`);
    return (
      found && { ...found, request: { ...found.request, exclude: await withoutContradiction(found.request.exclude) } }
    );
  }

  /** Returns the schedule of `path`. Undefined if there is none, or if its file is damaged. */
  of(path: string): Promise<Schedule | undefined> {
    return this.read(nameOf(path)).catch(ignoreDamagedJob);
  }

  /** Like `of`, but throws if the file is damaged: a change would then drop excludes that nobody knows. */
  async toChange(path: string): Promise<Schedule | undefined> {
    try {
      return await this.read(nameOf(path));
    } catch (error) {
      if (!(error instanceof JobDamagedError)) throw error;
      throw new ArgumentInvalidError({
        field: "replace",
        problem: "must be set, with all excludes and rules, because the stored schedule is damaged",
      });
    }
  }

  /**
   * Returns `exclude` plus the excludes that schedules have for `path`. They come from the nearest schedule at or above
   * `path`. If there is none, they come from all schedules below `path`. If the schedule above excludes `path`
   * entirely, nothing is added, because the caller has asked for this directory explicitly.
   */
  async withStored(path: string, exclude: readonly string[]): Promise<readonly string[]> {
    const all = (await this.resolved()).flatMap(({ schedule }) => schedule?.request ?? []);
    const above = all.findLast((each) => isWithin(path, each.path));
    const globs = above && above.path !== path && new TreeGlobs({ ...above, tree: true, include: [] });
    if (globs && (await globs.excludesAllBelow(path))) return exclude;
    const ruling = above ? [above] : all.filter((each) => isWithin(each.path, path));
    const stored = ruling.flatMap((each) => excludesFor(path, each.path, each.exclude));
    return [...exclude, ...stored.filter((each) => !exclude.includes(each))];
  }

  /**
   * Stores or replaces a schedule. A replacement continues the run numbers of the old schedule, so its first capture
   * starts only after the old schedule's last capture has ended.
   */
  async set(schedule: Schedule): Promise<void> {
    const { files } = this.jobs;
    const name = nameOf(schedule.request.path);
    const others = (await this.all()).filter((each) => each.name !== name);
    checkPoints([schedule, ...others.flatMap((each) => each.schedule ?? [])]);
    if (others.length >= SCHEDULES_MAX) {
      const sentence = `The volume has its limit of ${SCHEDULES_MAX} schedules. Nothing was changed; remove one, or schedule a directory above several of them.`;
      throw new SafeOperationError("LIMIT_EXCEEDED", "INVALID_ARGUMENT", sentence, {
        metadata: { limit: SCHEDULES_MAX },
      });
    }
    await files.prepare();
    await files.makeDirectory(DIRECTORY);
    await files.sync(".");
    await files.replace(DIRECTORY, name, schedule);
    await new ScheduleFiles(files.volume).dropTombstones(`${SCHEDULES}/${name}`);
    for (const each of await files.list(DIRECTORY)) {
      const [kind, id = ""] = each.split(".");
      if (kind === "draft" && isJobId(id) && decodeTime(id) + DRAFT_MS_MAX < Date.now())
        await files.remove(`${DIRECTORY}/${each}`);
    }
  }

  /** Removes the schedule of `path`, and returns whether there was one. The schedule's jobs stay until they expire. */
  async remove(path: string): Promise<boolean> {
    const { files } = this.jobs;
    const file = `${DIRECTORY}/${nameOf(path)}`;
    if (!(await files.has(file))) return false;
    await new ScheduleFiles(files.volume).remove(`${SCHEDULES}/${nameOf(path)}`);
    return true;
  }

  /** Returns the capture job of one run of a schedule. Undefined if the job is gone or damaged. */
  async capture(name: string, run: number | undefined): Promise<CaptureView | undefined> {
    const { jobs } = this;
    const linked = run === undefined ? undefined : await jobs.byKey(jobKeyOf(name, run)).catch(ignoreDamagedJob);
    const job = linked && (await jobs.find(linked.id).catch(ignoreDamagedJob));
    return job && { job, status: await jobs.status(job) };
  }

  /** Removes the oldest captures of a schedule, so that one more may be added. */
  async prune({ name, runs }: StoredSchedule): Promise<void> {
    for (const run of runs.slice(0, 1 - RUNS_KEPT)) {
      const view = await this.capture(name, run);
      if (view && !hasEnded(view.status)) continue;
      if (view) await this.jobs.remove(view.job.id);
      await this.jobs.files.remove(jobKeyOf(name, run));
    }
  }
}

function checkPoints(schedules: readonly Schedule[]): void {
  let points = 0;
  let sizeBytes = 0;
  for (const { path, exclude, keep } of schedules.map(({ request }) => request)) {
    points += pointsMaxOf(keep);
    sizeBytes += pointsMaxOf(keep) * Buffer.byteLength(path + withoutLongLists(exclude).join(""));
  }
  if (points <= POINTS_MAX && sizeBytes <= POINT_BYTES_MAX) return;
  const limit = `${POINTS_MAX} restore points of all schedules, with ${POINT_BYTES_MAX} bytes of paths and excludes`;
  throw new LimitExceededError({ field: "keep", limit, advice: "keep fewer, or use fewer excludes" });
}
