import { ArgumentInvalidError, LimitExceededError, SafeOperationError } from "../errors/index.js";
import type { JobStore } from "../jobs/job-store.js";
import { nameOf, READS_PARALLEL, type ScheduleCatalog } from "../jobs/schedule-catalog.js";
import { ScheduleChanges } from "../jobs/schedule-changes.js";
import { SCHEDULES, ScheduleFiles } from "../jobs/schedule-files.js";
import { outlineOf, type ScheduleOutline } from "../jobs/schedule-outline.js";
import { eachOf } from "../model/async/each.js";
import { sortedInSlices } from "../model/async/event-loop.js";
import { Serial } from "../model/async/serial.js";
import { byBytes, isWithin } from "../model/paths/path.js";
import { excludesFor } from "../model/patterns/exclude.js";
import { pointsMaxOf } from "../model/restore-points.js";
import type { Deployment } from "../read/query/link-above.js";
import { withoutContradiction } from "../read/query/negated-globs.js";
import { TreeGlobs } from "../read/query/tree-globs.js";
import { shownName } from "../volume/store/history-root.js";
import type { CaptureEntry, CaptureJobRequest } from "./job.js";
import { ScheduleRuns } from "./schedule-runs.js";

/** Each replica keeps the outlines of all schedules in memory, with about 1 KiB for each. */
export const SCHEDULES_MAX = 10_000;
/** The limit on the restore points (scheduled snapshots) of all schedules. */
const POINTS_MAX = 100_000;
/** The limit on the sum of `ScheduleOutline.sizeBytes`. The mirror holds a 32nd of all schedules in memory at a time. */
const BYTES_MAX = 512 * 1024 * 1024;
/** How many tombstones and drafts each stored schedule checks for expiry. It causes at most one of each. */
const EXPIRY_CHECKS = 10;

const DIRECTORY = "schedules";

export interface Schedule {
  readonly request: CaptureJobRequest;
  readonly intervalMs: number;
  readonly updateTimeMs: number;
}

/** The paths under which `tree` may appear through the link of a deployment: `site/a` for `site.releases/3/a`. */
const deployedAs = (tree: string): string[] =>
  [...tree.matchAll(/(?<=[^/])\.releases(\/[1-9]\d*)?(?=\/|$)/g)].map(
    ({ 0: part, index }) => tree.slice(0, index) + tree.slice(index + part.length),
  );

/** The schedules on the volume. docs/internals/jobs.md lists their files. */
export class ScheduleStore {
  readonly runs: ScheduleRuns;
  /** Calls at one replica take turns, so that together they keep the limits. */
  private readonly stores = new Serial();
  private expiryChecks = 0;

  constructor(
    private readonly jobs: JobStore<CaptureJobRequest, CaptureEntry>,
    readonly catalog: ScheduleCatalog,
    private readonly deploymentOf: (path: string) => Promise<Deployment | undefined>,
  ) {
    this.runs = new ScheduleRuns(jobs, catalog);
  }

  /**
   * Returns the request to run now. A path that `safefile deploy` manages is replaced by that of its served release.
   */
  async resolve(request: CaptureJobRequest): Promise<CaptureJobRequest> {
    const found = await this.deploymentOf(request.path);
    return found ? { ...request, path: found.served, deployed: { path: request.path, link: found.link } } : request;
  }

  /** The schedules that overlap `tree`, and those that may do so once they are resolved. */
  async near(tree: string): Promise<ScheduleOutline[]> {
    const catalog = await this.catalog.refresh();
    return [...new Set([tree, ...deployedAs(tree)].flatMap((path) => catalog.overlapping(path)))];
  }

  /** The schedules at, above and below `tree`, with their requests resolved, and sorted by those paths. */
  async overlapping(tree: string): Promise<Schedule[]> {
    const found: (Schedule | undefined)[] = [];
    await eachOf(await this.near(tree), READS_PARALLEL, async ({ name }, at) => {
      const schedule = await this.named(name);
      const request = schedule && (await this.resolve(schedule.request));
      if (request && (isWithin(tree, request.path) || isWithin(request.path, tree)))
        found[at] = { ...schedule, request };
    });
    const schedules = found.filter((each) => each !== undefined);
    return await sortedInSlices(schedules, (left, right) => byBytes(left.request.path, right.request.path));
  }

  /** The requests of enough schedules that each long list of excludes is among them. */
  async withLongLists(): Promise<CaptureJobRequest[]> {
    const holders = new Map<string, string>();
    for (const { name, longLists = [] } of (await this.catalog.refresh()).outlines)
      for (const digest of longLists) holders.set(digest, name);
    const found: (Schedule | undefined)[] = [];
    for (const name of new Set(holders.values())) found.push(await this.named(name));
    return found.flatMap((each) => each?.request ?? []);
  }

  /** The path of a schedule's file, as shown in messages. */
  fileOf(name: string): string {
    return shownName(this.jobs.files.volume, `${SCHEDULES}/${name}`);
  }

  /** Returns the schedule in the file `name`. Undefined if there is none, or if the file is damaged. */
  async named(name: string): Promise<Schedule | undefined> {
    const found = (await this.catalog.read<Schedule>(name))?.schedule;
    return (
      found && { ...found, request: { ...found.request, exclude: await withoutContradiction(found.request.exclude) } }
    );
  }

  of(path: string): Promise<Schedule | undefined> {
    return this.named(nameOf(path));
  }

  /** Like `of`, but throws if the file is damaged: a change would then drop excludes that nobody knows. */
  async toChange(path: string): Promise<Schedule | undefined> {
    const found = await this.of(path);
    const entry = this.catalog.entries.get(nameOf(path));
    if (found || !entry) return found;
    // An intact one was stored since the read.
    if (entry.outline) return await this.toChange(path);
    throw new ArgumentInvalidError({
      field: "replace",
      problem: "must be set, with all excludes and rules, because the stored schedule is damaged",
    });
  }

  /**
   * Returns `exclude` plus the excludes that schedules have for `path`. They come from the nearest schedule at or above
   * `path`. If there is none, they come from all schedules below `path`. If the schedule above excludes `path`
   * entirely, nothing is added, because the caller has asked for this directory explicitly.
   */
  async withStored(path: string, exclude: readonly string[]): Promise<readonly string[]> {
    const all = (await this.overlapping(path)).map(({ request }) => request);
    const above = all.findLast((each) => isWithin(path, each.path));
    const globs = above && above.path !== path && new TreeGlobs({ ...above, tree: true, include: [] });
    if (globs && (await globs.excludesAllBelow(path))) return exclude;
    const stored = (above ? [above] : all).flatMap((each) => excludesFor(path, each.path, each.exclude));
    return [...exclude, ...stored.filter((each) => !exclude.includes(each))];
  }

  /**
   * Stores or replaces a schedule. A replacement continues the run numbers of the old schedule, so its first capture
   * starts only after the old schedule's last capture has ended.
   */
  async set(schedule: Schedule, signal?: AbortSignal): Promise<void> {
    const { files } = this.jobs;
    const name = nameOf(schedule.request.path);
    const scheduleFiles = new ScheduleFiles(files.volume);
    await this.stores.run(async () => {
      const catalog = await this.catalog.refresh();
      checkLimits(catalog, outlineOf(name, schedule));
      const { otherNames } = catalog;
      for (let left = Math.min(EXPIRY_CHECKS, otherNames.length); left > 0; left--)
        await scheduleFiles.dropIfExpired(otherNames[this.expiryChecks++ % otherNames.length]!);
      await files.prepare();
      await files.makeDirectory(DIRECTORY);
      await files.sync(".");
      signal?.throwIfAborted();
      await new ScheduleChanges(files.volume).record(name, () => files.replace(DIRECTORY, name, schedule));
      await scheduleFiles.dropTombstone(`${SCHEDULES}/${name}`);
    });
  }

  /** Removes the schedule of `path`, and returns whether there was one. The schedule's jobs stay until they expire. */
  async remove(path: string): Promise<boolean> {
    const { files } = this.jobs;
    const name = nameOf(path);
    if (!(await files.has(`${DIRECTORY}/${name}`))) return false;
    await new ScheduleFiles(files.volume).remove(`${SCHEDULES}/${name}`);
    // On a full volume, the change log may lack the removal.
    await this.catalog.read(name).catch(() => undefined);
    return true;
  }
}

function checkLimits({ entries }: ScheduleCatalog, added: ScheduleOutline): void {
  if (!entries.has(added.name) && entries.size >= SCHEDULES_MAX) {
    const sentence = `The volume has its limit of ${SCHEDULES_MAX} schedules. Nothing was changed; remove one, or schedule a directory above several of them.`;
    throw new SafeOperationError("LIMIT_EXCEEDED", "INVALID_ARGUMENT", sentence, {
      metadata: { limit: SCHEDULES_MAX },
    });
  }
  let points = pointsMaxOf(added.keep);
  let { sizeBytes } = added;
  for (const { outline } of entries.values()) {
    if (!outline || outline.name === added.name) continue;
    points += pointsMaxOf(outline.keep);
    sizeBytes += outline.sizeBytes;
  }
  if (points > POINTS_MAX) {
    const limit = `${POINTS_MAX} restore points of all schedules`;
    throw new LimitExceededError({ field: "keep", limit, advice: "keep fewer" });
  }
  if (sizeBytes > BYTES_MAX) {
    const limit = `${BYTES_MAX} bytes for the paths and excludes of all schedules and their restore points`;
    throw new LimitExceededError({
      field: "exclude",
      limit,
      advice: "use fewer excludes, or keep fewer restore points",
    });
  }
}
