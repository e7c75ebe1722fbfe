import { inBatches, mapBatches } from "../../model/async/batches.js";
import { allOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { chained, flattened, type Items, mapped, repeatable } from "../../model/async/sequences.js";
import { type Audience, audienceOf } from "../../model/attributes/audience.js";
import type { FilePath } from "../../model/paths/path.js";
import { ancestorsOf, parentOf } from "../../model/paths/path.js";
import { FoundDirectories } from "../../past/found-directories.js";
import { noteOn } from "../../past/lacking.js";
import { lastEntrySearch } from "../../past/last-entries.js";
import type { SourceRevision } from "../../past/past-content.js";
import { PastTree } from "../../past/past-tree.js";
import { globsOf, omitsAny } from "../../read/query/snapshot-scope.js";
import type { Spill, SpillList, SpillMap } from "../../volume/spill/spill.js";
import { FilePermissions } from "../../write/pipeline/rights.js";
import { restorePointOf } from "../admission.js";
import type { ArchiveEntry } from "../archives.js";
import type { RestoreDependencies } from "../dependencies.js";
import { directoriesOf, isReachable, statesBefore } from "../directory-states.js";
import { timesAfter } from "../directory-times.js";
import { RestoreIntents } from "../intents.js";
import type { Remarks, RestoreJob } from "../job.js";
import { kindOf } from "../kinds.js";
import { byModeAlone } from "../privacy/arrivals.js";
import { PastDirectories } from "../privacy/past-directories.js";
import { SourceAudiences } from "../privacy/source-audiences.js";
import { switchSteps, withSwitchFirst } from "../release-switch.js";
import { type Reopening, withoutListingErrors } from "../reopening.js";
import { type Cause, isPlannedAnew } from "../request.js";
import { RescuedTree } from "../rescue/rescued-tree.js";
import { Fitting } from "../space/fitting.js";
import { fits, noSpaceForRestore } from "../space/refusal.js";
import type { DirectoryState, RestorePlan, RestoreStep } from "../step.js";
import { withTransactions } from "../transactions.js";
import { Undo } from "../undo/undo.js";
import { alarmOfRuinIn, alarmRemarksOn } from "./alarm-remarks.js";
import { RestoreComparison } from "./comparison.js";
import { type ComparedPath, withoutCovered, withoutNeeded } from "./contradictions.js";
import { erasedSince } from "./erased-since.js";
import { HardLinks } from "./hard-links.js";
import { type LayoutRules, type Parent, TreeLayout } from "./layout.js";
import { LogSteps } from "./log-steps.js";
import { missingPartsOf } from "./missing-parts.js";
import { MissingTree } from "./missing-tree.js";
import { leavingMovedIn } from "./moved-in.js";
import { newExtras } from "./new-extras.js";
import { Parents } from "./parents.js";
import type { SelectedPath } from "./selection.js";
import { Selection } from "./selection.js";
import { TargetExtras } from "./target-extras.js";
import { UnchangedTree } from "./unchanged-tree.js";

interface Outline extends Omit<RestorePlan, "before"> {
  /** Steps that change nothing, and that no pass of the planner needs to see. */
  readonly unchanged?: Items<RestoreStep> | undefined;
}

/** At most this many unchanged files get a step, and so appear in the job's results. Further ones are only counted. */
export const UNCHANGED_LISTED = { filesMax: 10_000 };

/**
 * Makes the plan of one job. A restore, an undo and an import differ only in how they find what each path should hold.
 * `TreeLayout` turns that into steps of one path each. A step records the etag that the planner saw, for use as its
 * precondition.
 *
 * Planning changes nothing but the modes of inaccessible directories (`Reopening`). All data that grows with the tree
 * lives in collections of `spill`, which overflow to disk. So the plan is readable only until `spill` is disposed of.
 */
export class Planner {
  /** Complete once `run` has returned. */
  remarks: Remarks = {};
  /** The unchanged files beyond `UNCHANGED_LISTED`, which have no step. */
  unlisted = { files: 0, bytes: 0 };
  private listed = 0;
  private examined = 0;
  private readonly intents: RestoreIntents;
  /**
   * The selected paths that need no step. Collected only with `makeRoom`, which may discard revisions of these paths to
   * free space.
   */
  private stepless: SpillList<FilePath>;
  private directories: FoundDirectories;
  private hardLinks: HardLinks;
  /** The times that the selected directories had. */
  private readonly times: SpillMap<FilePath, bigint>;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly spill: Spill,
    private readonly stop: AbortSignal,
    /** Called with the number of paths examined so far. A further pass counts from the beginning. */
    private readonly onExamined: (count: number) => void,
  ) {
    this.intents = new RestoreIntents(dependencies, job);
    this.directories = new FoundDirectories(dependencies);
    this.stepless = spill.list();
    this.hardLinks = new HardLinks(spill);
    this.times = spill.map();
  }

  async run(reopening: Reopening): Promise<RestorePlan> {
    const { spill } = this;
    const { dryRun, tree, allowWriters } = this.job.request;
    this.demandRead();
    const missingParts = this.planId ? undefined : await missingPartsOf(this.dependencies, this.job, this.stop);
    const {
      steps,
      after,
      drops: listed,
      unchanged = [],
    } = dryRun ? await this.outline() : await this.reopened(reopening);
    this.demandRead();
    const fitting = new Fitting(this.dependencies, this.job, spill, this.stop);
    const { room, batches, drops, filesPossibleWork } = await fitting.run(steps, this.stepless, listed);
    Object.assign(this.remarks, { room, filesPossibleWork }, missingParts?.length && { missingParts });
    if (dryRun)
      return { steps: chained(unchanged, await withoutListingErrors(spill, steps)), after, drops, before: [] };
    if (room && !fits(room)) throw noSpaceForRestore(this.job.request, room);
    const { limits, volume } = this.dependencies;
    using touched = await spill.setOf(steps, directoriesOf);
    // A directory may get its old time without any step, and an undo must take that back, too.
    const existing = async ({ path }: DirectoryState) =>
      !(await touched.has(path)) && (await isReachable(this.dependencies, path)) ? path : undefined;
    for await (const batch of inBatches(after, existing)) for (const path of batch) await touched.add(path);
    // Use the largest (bulk) transactions only under the lease of a tree, and on a local volume.
    // On a network volume, progress would stall for minutes.
    const isBulk = tree && kindOf(this.job.request).takesLease && volume.kind === "local";
    const grouped = repeatable(() => withTransactions(spill, steps, limits.restoreGroupMin, isBulk));
    return {
      // They come last, since a transaction is named by the position of its first step.
      steps: chained(batches ?? (allowWriters ? steps : grouped), unchanged),
      drops,
      after,
      before: await statesBefore(this.dependencies, spill, this.directories, touched, tree),
    };
  }

  /**
   * Checks read permission for the tree again: a plan reveals all its paths, and may be made long after the request.
   * The undo of a specific job or operation checks each path instead.
   */
  private demandRead(): void {
    const { path, tree, undo, target, deleteExtra } = this.job.request;
    if (!undo || undo.by === "labels") this.dependencies.rights.demand(this.job, "read", path, tree);
    if (target && deleteExtra) this.dependencies.rights.demand(this.job, "read", target, tree);
  }

  /**
   * Plans a restore of a tree that may have directories which the service cannot enter. It plans, restores the modes of
   * such directories, and plans again to see their contents, until none is left. A job that applies the plan of a dry
   * run also restores those modes, but keeps the dry run's steps.
   */
  private async reopened(reopening: Reopening): Promise<Outline> {
    const first = await this.outline();
    let last = first;
    while (await reopening.run(last.steps)) {
      this.reset();
      last = await this.ofPoint();
    }
    const { steps, after, drops, unchanged } = this.planId ? first : last;
    return { steps: await reopening.applyTo(steps, last.steps), after, drops, unchanged };
  }

  private reset(): void {
    this.directories = new FoundDirectories(this.dependencies);
    this.hardLinks = new HardLinks(this.spill);
    this.stepless = this.spill.list();
    this.unlisted = { files: 0, bytes: 0 };
    this.examined = this.listed = 0;
  }

  /** The dry run whose steps this job takes over. */
  private get planId(): string | undefined {
    return isPlannedAnew(this.job.request) ? undefined : this.job.request.planId;
  }

  private async outline(): Promise<Outline> {
    if (this.planId) return this.ofDryRun(this.planId);
    const { request } = this.job;
    const planners = {
      point: () => this.ofPoint(),
      archive: () => this.ofArchive(),
      undo: () => this.ofUndo(request.undo as Cause),
    };
    return await planners[kindOf(request).planner]();
  }

  private async ofUndo(undo: Cause): Promise<Outline> {
    const earlier = undo.by === "restore" ? await this.dependencies.jobs.find(undo.id) : undefined;
    const planner = new Undo(this.dependencies, this.job, undo, this.spill, this.stop, earlier);
    const { steps, after } = await planner.plan(this.onPath);
    const alarm = await alarmOfRuinIn(this.dependencies, this.job.request.alarms ?? [], steps, this.stop);
    if (alarm) this.remarks.alarm = alarm;
    const link = earlier?.request.switchTo?.link;
    return { steps: link ? withSwitchFirst(steps, link) : steps, after };
  }

  private readonly onPath = (): void => {
    this.stop.throwIfAborted();
    this.onExamined(++this.examined);
  };

  private async ofDryRun(id: string): Promise<Outline> {
    const { dependencies, spill } = this;
    const { jobs } = dependencies;
    const { request, createTimeMs } = this.job;
    await jobs.assertUnredacted(id);
    const { filesExtra, extraPaths, pointNote, alarm, missingParts } = (await jobs.statusOf(id)).progress;
    this.remarks = { filesExtra, extraPaths, pointNote, alarm, missingParts };
    const plan = await jobs.readPlan(id);
    const { after, drops } = plan;
    const { onExamined } = this;
    const steps = repeatable(async function* () {
      let count = 0;
      for await (const step of plan.steps) {
        onExamined(++count);
        yield step;
      }
    });
    if (!request.deleteExtra || !kindOf(request).isInPlace) return { steps, after, drops };
    const point = await restorePointOf(dependencies, request, createTimeMs);
    const past = new PastTree(dependencies, point, true, this.directories);
    const extras = await newExtras(new Selection(past, request), plan, spill, this.onPath);
    return { steps: chained(extras, steps), after, drops };
  }

  private async ofPoint(plansMissing = MissingTree.suits(this.dependencies, this.job.request)): Promise<Outline> {
    const { dependencies, job, spill } = this;
    const { request, createTimeMs } = job;
    const { isInPlace, deletesExtra } = kindOf(request);
    const point = await restorePointOf(dependencies, request, createTimeMs);
    const { rescue } = request;
    const past = rescue
      ? new RescuedTree(dependencies, rescue, { spill, stop: this.stop }, point, this.directories)
      : new PastTree(dependencies, point, isInPlace, this.directories);
    const logs = new LogSteps(dependencies, job, spill, past, point);
    const onVanished = (path: FilePath) => this.stepless.push(path);
    const onExtra = (path: FilePath) => logs.noteExtra(path);
    const isErased = request.snapshot ? undefined : await erasedSince(dependencies.archive, point.timeMs);
    const selecting = { ...request, deleteExtra: isInPlace && (request.deleteExtra || deletesExtra) };
    using extras =
      request.target && request.deleteExtra
        ? new TargetExtras(dependencies, request, request.target, { past, point, isErased }, spill)
        : undefined;
    const selection = new Selection(past, selecting, onVanished, onExtra, isErased);
    const sources = new SourceAudiences(dependencies);
    const directoriesThen = new PastDirectories(dependencies, past, point, sources.live);
    const comparison = this.comparison((source) =>
      isInPlace ? sources.at(source, directoriesThen) : sources.within(request.path, source, directoriesThen),
    );
    const isThere = request.path === "" || (await asHint(this.directories.at(request.path)))?.type === "directory";
    using proven = isThere ? UnchangedTree.of(dependencies, request, point, spill) : undefined;
    using selected = spill.list<RestoreStep>();
    const unchanged = spill.list<RestoreStep>();
    // `LogSteps` looks beside each unchanged file for a log that the snapshot leaves out.
    const into = omitsAny(request.snapshot) ? selected : unchanged;
    for await (const batch of proven?.steps(this.onPath) ?? [])
      for (const step of batch) if (this.isListed(step)) await into.push(step);
    using missing = new MissingTree(this.directories, comparison, spill);
    const paths = mapped(selection.run(this.onPath, proven), async (batch) => {
      await extras?.note(batch);
      for (const { source } of batch) if (source?.type === "directory") directoriesThen.note(source);
      return batch;
    });
    const compared = this.compare(plansMissing ? missing.rest(paths) : paths, comparison);
    await this.collect(selected, withoutNeeded(withoutCovered(spill, compared)));
    if (extras) await this.collect(selected, this.compare(extras.run(this.directories, this.onPath), comparison));
    const wanted = await logs.addTo(selected, selection, comparison);
    const mayRead = (path: string): boolean => dependencies.rights.allows(job, "read", path);
    this.remarks = { ...selection.extra, pointNote: noteOn(point, { tree: request.path, mayRead }) };
    if (selected.length + unchanged.length === 0 && (await past.hasLostRecords())) this.remarks.hasLostRecords = true;
    const parents = new Parents(past, this.newParentSearch(), request, spill);
    const parentOf = (directory: FilePath) => parents.at(directory);
    const { snapshot } = request;
    const globs = snapshot && globsOf(snapshot);
    const isExcluded = async (directory: FilePath): Promise<boolean> =>
      globs
        ? !(await globs.selects(directory))
        : isErased?.(directory) || ((await point.captures?.excludes(directory)) ?? false);
    const mustStay = async (directory: FilePath) =>
      extras ? await isExcluded(extras.sourceOf(directory)) : isInPlace && (await isExcluded(directory));
    const allowed = await leavingMovedIn(dependencies, job, spill, wanted, this.stop);
    const steps = await this.arrange(allowed, { mayReplace: request.deleteExtra, parentOf, mustStay });
    if (!(await missing.isHeldBy(steps))) {
      this.reset();
      return await this.ofPoint(false);
    }
    const timeOf = (directory: FilePath) => parents.timeOf(directory);
    const after = await timesAfter(dependencies, job, spill, this.directories, steps, this.times, timeOf);
    const planned = chained(await parents.leftBeside(steps), await steps.pushAll(missing.steps));
    const all = past instanceof RescuedTree ? await past.withKept(planned) : planned;
    const { alarm, note } = await alarmRemarksOn(dependencies, request, point, all, this.stop);
    if (alarm) this.remarks.alarm = alarm;
    if (note) this.remarks.pointNote = `${this.remarks.pointNote ?? ""} ${note}`.trim();
    return { steps: chained(all, await switchSteps(dependencies, request, chained(all, unchanged))), after, unchanged };
  }

  private async ofArchive(): Promise<Outline> {
    const { archives } = this.dependencies;
    const { request } = this.job;
    if (!archives) throw new Error("an import was started without a reader of archives");
    const { topMode } = request.archive ?? {};
    using modes = this.spill.map<FilePath, number>();
    if (topMode && request.path) await modes.set(request.path, topMode);
    const selectedOf = ({ target, sha256, ...entry }: ArchiveEntry): SelectedPath => {
      this.onPath();
      return { target, source: { ...entry, sha256, path: target, revision: 0, timeMs: 0 } };
    };
    const selected = mapped(archives.select(request), async (batch) => {
      for (const { target, type, mode } of batch) if (type === "directory") await modes.set(target, mode);
      return batch.map(selectedOf);
    });
    using wanted = this.spill.list<RestoreStep>();
    await this.collect(wanted, this.compare(selected, this.comparison()));
    // An archive need not have the directories above its entries.
    const madeAgainAt = this.newParentSearch();
    const parentOf = async (path: FilePath) =>
      topMode && path === request.path ? { mode: topMode } : madeAgainAt(path);
    const steps = await this.arrange(withArchivedAudiences(wanted, modes), { mayReplace: false, parentOf });
    const after = await timesAfter(this.dependencies, this.job, this.spill, this.directories, steps, this.times);
    return { steps, after };
  }

  /** Finds the missing parents that the source of the job does not have, and that the past closes. */
  private newParentSearch() {
    const lastAt = lastEntrySearch(this.dependencies);
    const permissions = new FilePermissions(this.dependencies.volume);
    return async (path: FilePath): Promise<Parent | undefined> => {
      const last = await lastAt(path);
      const made =
        last && (await permissions.ofDirectory({ path, mode: undefined }, { umask: this.job.request.umask }, last));
      return made?.closedText ? { mode: made.mode, note: `It ${made.closedText}.` } : undefined;
    };
  }

  private comparison(audiencesOf?: (source: SourceRevision) => Promise<RestoreStep["sourceAudiences"]>) {
    const { dependencies, job, intents, directories, hardLinks, stop } = this;
    return new RestoreComparison(dependencies, job, intents, directories, hardLinks, stop, audiencesOf);
  }

  /** Compares each batch as it is selected, while the records of its paths are in the cache. */
  private compare(
    selected: AsyncIterable<readonly SelectedPath[]>,
    comparison: RestoreComparison,
  ): AsyncIterable<ComparedPath> {
    const compared = mapBatches(selected, async (batch) => {
      this.stop.throwIfAborted();
      const steps = await comparison.stepsOf(batch);
      for (const { target, source } of batch)
        if (source?.type === "directory" && source.mtimeNs !== undefined) await this.times.set(target, source.mtimeNs);
      return batch.map(({ source }, at) => ({
        source: source && { type: source.type, timeMs: source.timeMs, hardLinkId: source.hardLinkId },
        step: steps[at] as RestoreStep,
      }));
    });
    return flattened(compared);
  }

  private async collect(steps: SpillList<RestoreStep>, compared: Items<ComparedPath>): Promise<void> {
    for await (const each of compared)
      if (!needsNothing(each) || this.isListed(each.step)) await steps.push(each.step);
      else if (this.job.request.makeRoom) await this.stepless.push(each.step.path);
  }

  /**
   * Whether the plan keeps the step of an unchanged path. Beyond `UNCHANGED_LISTED`, this counts it instead. A dry run
   * omits none: the job that later applies its plan must report every file that has changed in between.
   */
  private isListed({ sizeBytes }: RestoreStep): boolean {
    if (this.job.request.dryRun || this.planId || ++this.listed <= UNCHANGED_LISTED.filesMax) return true;
    this.unlisted.files += 1;
    this.unlisted.bytes += sizeBytes;
    return false;
  }

  private async arrange(wanted: Items<RestoreStep>, rules: LayoutRules): Promise<SpillList<RestoreStep>> {
    const { dependencies, spill, intents, directories } = this;
    const steps = await this.hardLinks.applyTo(wanted);
    return await new TreeLayout(dependencies, spill, intents, rules, directories).arrange(steps, this.stop);
  }
}

/** Adds to the steps of an import whom the archive's directories admit, by their `modes`. */
function withArchivedAudiences(steps: Items<RestoreStep>, modes: SpillMap<FilePath, number>): Items<RestoreStep> {
  let last: { readonly parent: string; readonly audience: Audience } | undefined;
  return mapped(steps, async (step) => {
    if (!step.change || step.sourceAudiences) return step;
    if (last?.parent !== parentOf(step.path)) {
      const above = await allOf(ancestorsOf(step.path).map((each) => modes.get(each)));
      const audience = above.flatMap((mode) => (mode === undefined ? [] : audienceOf(byModeAlone({ mode }))));
      last = { parent: parentOf(step.path), audience };
    }
    return last.audience.length > 0 ? { ...step, sourceAudiences: [last.audience] } : step;
  });
}

/**
 * Whether a step does nothing and can be omitted from the plan. The step of an unchanged hard link must stay, since
 * `HardLinks` may still relink it. So must that of a directory, since `Reopening` may report a restored mode in it.
 */
const needsNothing = ({ step: { action, type, note, isUnowned }, source }: ComparedPath): boolean =>
  action === "UNCHANGED" && type !== "directory" && !note && !isUnowned && !source?.hardLinkId;
