import { BATCH, collected, mapBatches } from "../model/batches.js";
import { batchesOf } from "../model/each.js";
import type { FilePath } from "../model/path.js";
import { FoundDirectories } from "../past/found-directories.js";
import { noteOn } from "../past/lacking.js";
import { PastTree } from "../past/past-tree.js";
import { globsOf } from "../read/query/snapshot-scope.js";
import { pointOf } from "./admission.js";
import { Comparison } from "./comparison.js";
import { DatabaseLogs } from "./database-logs.js";
import type { RestoreDependencies } from "./dependencies.js";
import { statesBefore } from "./directory-states.js";
import { timesAfter } from "./directory-times.js";
import { HardLinks } from "./hard-links.js";
import { Intents } from "./intents.js";
import type { Job, Remarks } from "./job.js";
import { type LayoutRules, TreeLayout } from "./layout.js";
import { Parents } from "./parents.js";
import { switchSteps, withSwitchFirst } from "./release-switch.js";
import { type Reopening, withoutListingErrors } from "./reopening.js";
import { Fitting } from "./room/fitting.js";
import { fits, noRoomFor } from "./room/refusal.js";
import type { Selected } from "./selection.js";
import { Selection } from "./selection.js";
import type { RestorePlan, Step } from "./step.js";
import { withTransactions } from "./transactions.js";
import { Undo } from "./undo.js";
import { type Sourced, withoutCovered, withoutNeeded } from "./waves.js";

type Compared = Sourced & { readonly step: Step };
type Outline = Omit<RestorePlan, "before">;

/** Makes the plan of one job. Changes nothing but the modes of closed directories (`Reopening`). */
export class Planner {
  /** Complete once `run` has returned. */
  remarks: Remarks = {};
  private examined = 0;
  private readonly intents: Intents;
  private vanished: readonly FilePath[] = [];
  private directories: FoundDirectories;
  private hardLinks = new HardLinks();
  /** The times that the selected directories had. */
  private readonly times = new Map<FilePath, bigint>();

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: Job,
    private readonly stop: AbortSignal,
    /** Gets the number of paths that it has looked at. */
    private readonly onExamined: (count: number) => void,
  ) {
    this.intents = new Intents(dependencies, job);
    this.directories = new FoundDirectories(dependencies);
  }

  async run(reopening: Reopening): Promise<RestorePlan> {
    const { dryRun, tree, allowWriters, undo, archive } = this.job.request;
    this.demandRead();
    const { steps, after, drops: listed } = dryRun ? await this.outline() : await this.reopened(reopening);
    this.demandRead();
    const fitting = new Fitting(this.dependencies, this.job, this.stop);
    const { room, batches, drops } = await fitting.run(steps, this.vanished, listed);
    this.remarks.room = room;
    if (dryRun) return { steps: withoutListingErrors(steps), after, drops, before: [] };
    if (room && !fits(room)) throw noRoomFor(this.job.request, room);
    const { large, limits, history, volume } = this.dependencies;
    // Beside an older replica the links become copies, and each says so.
    if (steps.some(({ change }) => change?.hardLink)) await history.tryExactTrees(this.stop);
    // A job must not bring about the upgrade to format 3, which cannot be taken back.
    const hasTransactions = !allowWriters && steps.length >= limits.restoreGroupMin && (await large.isReady());
    // An undo leases each path, an import holds its small files in memory, and on a network volume progress would stand still.
    const isBulk = tree && !undo && !archive && volume.kind === "local";
    return {
      steps: batches ?? (hasTransactions ? await withTransactions(steps, limits.restoreGroupMin, isBulk) : steps),
      drops,
      after,
      before: await statesBefore(this.dependencies, this.directories, steps, tree),
    };
  }

  /** A plan tells of each path of its tree, and may be made long after the call. An undo by an id asks for each path. */
  private demandRead(): void {
    const { path, tree, undo } = this.job.request;
    if (!undo || undo.by === "labels") this.dependencies.rights.demand(this.job, "read", path, tree);
  }

  /** Each round opens one level of directories. A stored plan gets no new steps from that. */
  private async reopened(reopening: Reopening): Promise<Outline> {
    const first = await this.outline();
    let last = first;
    while (await reopening.run(last.steps)) {
      this.directories = new FoundDirectories(this.dependencies);
      this.hardLinks = new HardLinks();
      this.examined = 0;
      last = await this.ofPoint();
    }
    const outline = this.job.request.planId ? first : last;
    return { ...outline, steps: await reopening.applyTo(outline.steps) };
  }

  private async outline(): Promise<Outline> {
    const { planId, undo, archive } = this.job.request;
    if (planId) return this.ofDryRun(planId);
    if (!undo) return archive ? this.ofArchive() : this.ofPoint();
    const { steps, after } = await new Undo(this.dependencies, this.job, undo, this.stop).plan(this.onPath);
    const earlier = undo.by === "restore" ? await this.dependencies.jobs.find(undo.id) : undefined;
    const link = earlier?.request.switchTo?.link;
    return { steps: link ? withSwitchFirst(steps, link) : steps, after };
  }

  private readonly onPath = (): void => {
    this.stop.throwIfAborted();
    this.onExamined(++this.examined);
  };

  private async ofDryRun(id: string): Promise<Outline> {
    const { jobs } = this.dependencies;
    const { filesExtra, extraPaths, pointNote } = (await jobs.statusOf(id)).progress;
    this.remarks = { filesExtra, extraPaths, pointNote };
    return await jobs.readPlan(id);
  }

  private async ofPoint(): Promise<Outline> {
    const { dependencies, job } = this;
    const { request, createTimeMs } = job;
    const { target } = request;
    const point = await pointOf(dependencies, request, createTimeMs);
    const past = new PastTree(dependencies, point, target === undefined, this.directories);
    const selection = new Selection(past, request);
    const logs = new DatabaseLogs(dependencies.files, past, request, (log) =>
      dependencies.rights.allows(job, "read", log),
    );
    const selected = await this.compare(mapBatches(selection.run(this.onPath), (batch) => logs.noted(batch)));
    this.remarks = { ...selection.extra, pointNote: noteOn(point) };
    this.vanished = selection.vanished;
    const compared = await withoutNeeded(await withoutCovered(selected));
    const parents = new Parents(past, request);
    const parentOf = (directory: FilePath) => parents.at(directory);
    const { snapshot } = request;
    const globs = snapshot && globsOf(snapshot);
    const isExcluded = async (directory: FilePath): Promise<boolean> =>
      globs ? !(await globs.selects(directory)) : ((await point.captures?.excludes(directory)) ?? false);
    const mustStay = async (directory: FilePath) => target === undefined && (await isExcluded(directory));
    const steps = await this.arrange(compared, { mayReplace: request.deleteExtra, parentOf, mustStay });
    const timeOf = (directory: FilePath) => parents.timeOf(directory);
    const after = await timesAfter(dependencies, job, this.directories, steps, this.times, timeOf);
    const all = (await parents.leftBeside(steps)).concat(steps);
    return { steps: all.concat(await switchSteps(dependencies, request, all)), after };
  }

  private async ofArchive(): Promise<Outline> {
    const { archives } = this.dependencies;
    const { request } = this.job;
    if (!archives) throw new Error("an import was started without a reader of archives");
    const selected: Selected[] = [];
    for await (const { target, sha256, ...entry } of archives.select(request)) {
      this.onPath();
      selected.push({ target, source: { ...entry, sha256, path: target, revision: 0, timeMs: 0 } });
    }
    const steps = await this.arrange(await this.compare(batchesOf(selected, BATCH)), { mayReplace: false });
    return { steps, after: await timesAfter(this.dependencies, this.job, this.directories, steps, this.times) };
  }

  /** Compares each batch as it is selected, while the records of its paths are in the cache. */
  private compare(selected: AsyncIterable<readonly Selected[]>): Promise<Compared[]> {
    const { dependencies, job, intents, directories, hardLinks, stop } = this;
    const comparison = new Comparison(dependencies, job, intents, directories, hardLinks, stop);
    const compared = mapBatches(selected, async (batch) => {
      stop.throwIfAborted();
      const steps = await comparison.stepsOf(batch);
      for (const { target, source } of batch)
        if (source?.type === "directory" && source.mtimeNs !== undefined) this.times.set(target, source.mtimeNs);
      return batch.map(({ target, source }, at) => ({
        target,
        source: source && { type: source.type, timeMs: source.timeMs },
        step: steps[at] as Step,
      }));
    });
    return collected(compared);
  }

  private async arrange(compared: readonly Compared[], rules: LayoutRules): Promise<Step[]> {
    const wanted = await this.hardLinks.applyTo(compared.map(({ step }) => step));
    return await new TreeLayout(this.dependencies, this.intents, rules, this.directories).arrange(wanted);
  }
}
