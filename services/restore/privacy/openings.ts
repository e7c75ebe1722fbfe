import { hash } from "node:crypto";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import type { Items } from "../../model/async/sequences.js";
import { type Access, type Audience, audienceOf, EVERYBODY } from "../../model/attributes/audience.js";
import { accessOf, admitsMore } from "../../model/attributes/directory-access.js";
import { amongTrees } from "../../model/captured-state.js";
import type { FileInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { withCaptures } from "../../past/lacking.js";
import { PastTree } from "../../past/past-tree.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import { hasCapability } from "../../volume/capabilities.js";
import type { Spill, SpillMap, SpillSet } from "../../volume/spill/spill.js";
import { volumeUser } from "../../volume/user.js";
import { restorePointOf } from "../admission.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type RestoreJob, requestPrefixOf } from "../job.js";
import { kindOf } from "../kinds.js";
import type { StepExecutor } from "../run/step-executor.js";
import { blank, failed, left, type RestoreStep, type StepChange, seenOf } from "../step.js";
import { narrowed, plannedAccessOf } from "./arrivals.js";
import { accessAfter, FIRST_ROUND, LAST_ROUND } from "./directory-steps.js";
import { type Exposed, ExposedEntries, type OpeningContext } from "./exposed-entries.js";
import { PastDirectories } from "./past-directories.js";
import { SourceAudiences } from "./source-audiences.js";

/** Others may write during the job, so a directory is searched again after entries were narrowed, up to so often. */
const PASSES_MAX = 3;
const PARALLEL = 16;
/** The steps that narrow are in no plan. Their numbers are this plus a hash, beyond those of `Reopening`. */
const POSITION_MIN = 2 ** 49;

type Planned = Pick<RestoreStep, "sourceAudiences"> & { readonly change: StepChange };

/**
 * Comes before each step that opens an existing directory. It narrows the entries that the opening would show to new
 * users. If it cannot narrow one, it changes none, and the directory stays closed.
 */
export class Openings {
  private readonly sources: SourceAudiences;
  private planned: Promise<SpillMap<FilePath, Planned>> | undefined;
  /** For a dry run: the permissions of directories after the steps so far, and the entries that it has named. */
  private readonly predicted: SpillMap<FilePath, Access>;
  private readonly named: SpillSet<FilePath>;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly executor: StepExecutor,
    private readonly steps: Items<RestoreStep>,
    private readonly spill: Spill,
    private readonly onNarrowed: (result: RestoreStep) => Promise<void>,
  ) {
    this.sources = new SourceAudiences(dependencies);
    this.predicted = spill.map();
    this.named = spill.set();
  }

  /** For a dry run: what will come of the step. Call it for each step, in the order of the plan. */
  async predict(step: RestoreStep, signal: AbortSignal): Promise<RestoreStep> {
    if (!step.change) return step;
    const withheld = await this.prepare(step, signal);
    const result = withheld ?? (await asHint(this.executor.arrivals.guard(step, this.predictedAt))) ?? step;
    if (result.change?.kind === "MAKE_DIRECTORY") await this.predicted.set(step.path, plannedAccessOf(result.change));
    return result;
  }

  /** Returns the result of a step that must not run. */
  async prepare(step: RestoreStep, signal: AbortSignal): Promise<RestoreStep | undefined> {
    const { change, round } = step;
    if (!change?.keepsDirectory || (round !== FIRST_ROUND && round !== LAST_ROUND)) return undefined;
    return await this.narrowBelow(step, change, signal).catch((error: unknown) => {
      if (this.executor.isEndedBy(error, signal)) throw error;
      return failed(step, error);
    });
  }

  private readonly predictedAt = async (path: FilePath): Promise<Access | undefined> =>
    this.predicted.size > 0 ? await this.predicted.get(path) : undefined;

  private async narrowBelow(
    step: RestoreStep,
    change: StepChange,
    signal: AbortSignal,
  ): Promise<RestoreStep | undefined> {
    const { dependencies, job, sources } = this;
    const { path } = step;
    sources.live.forget();
    const live = await sources.live.directory(path);
    // A step that the service or the caller may not carry out reports that by itself.
    if (!live || !mayChange(live.rights.owner) || !this.executor.intents.allows(step)) return undefined;
    const wanted = accessAfter(change, live);
    if (!admitsMore(live, wanted)) return undefined;
    if (step.round === FIRST_ROUND) return left(step, kindOf(job.request).says.changedSincePlan);
    const above = await sources.live.above(path, this.predictedAt);
    const now = (await this.predictedAt(path)) ?? accessOf(live);
    const reach = { before: [...above, ...audienceOf(now)], after: [...above, ...audienceOf(accessOf(wanted))] };
    for (let pass = 0; pass < (job.request.dryRun ? 1 : PASSES_MAX); pass++) {
      const context = await this.contextOf(path, change, signal);
      using found = this.spill.list<RestoreStep>();
      for await (const each of new ExposedEntries(dependencies, sources, context).below(path, reach, now.owner.uid)) {
        if (each.live && (await context.mayNarrow(each.live))) await found.push(narrowingStep(each));
        // The service may not enter the directory before the job has given it the rights to.
        else if (!job.request.dryRun || each.live || (await this.isListable(each.path)))
          return this.staysClosed(step, each);
      }
      if (found.length === 0) break;
      const refused = await this.narrow(found, signal);
      if (refused) return this.staysClosed(step, refused);
    }
    return undefined;
  }

  private async isListable(directory: FilePath): Promise<boolean> {
    const mode = (await this.sources.live.directory(directory))?.mode ?? 0;
    return (mode & 0o500) === 0o500 || !(await this.predictedAt(directory));
  }

  /** Returns an entry that could not be narrowed. */
  private async narrow(steps: Items<RestoreStep>, signal: AbortSignal): Promise<RestoreStep | undefined> {
    let refused: RestoreStep | undefined;
    const carryOut = async (step: RestoreStep): Promise<void> => {
      if (this.job.request.dryRun) {
        if (step.type === "directory") await this.predicted.set(step.path, plannedAccessOf(step.change as StepChange));
        return (await this.named.add(step.path)) ? await this.onNarrowed(step) : undefined;
      }
      const name = JSON.stringify([step.path, step.seen, step.change?.mode]);
      const result = await this.executor.carryOut(
        step,
        POSITION_MIN + hash("sha256", name, "buffer").readUIntBE(0, 6),
        signal,
      );
      if (result.action === "KEPT") await this.onNarrowed(result);
      else if (await this.dependencies.files.peek(step.path)) refused ??= result;
    };
    for await (const batch of batchesOf(steps, PARALLEL)) await eachOf(batch, PARALLEL, carryOut);
    this.sources.live.forget();
    return refused;
  }

  private staysClosed(step: RestoreStep, { path }: Pick<Exposed, "path">): RestoreStep {
    const name = this.dependencies.rights.allows(this.job, "read", path) ? path : "an entry in it";
    const why = `It stays closed, since only it keeps ${name} private, whose mode the job cannot narrow`;
    const causes = "it is excluded, belongs to another user, has a second hard link, or cannot be read";
    return left(
      step,
      `${why}: ${causes}. If others may read it, open the directory with \`safefile chmod\`. Otherwise make that entry private, and repeat the command.`,
    );
  }

  private async contextOf(directory: FilePath, change: StepChange, signal: AbortSignal): Promise<OpeningContext> {
    const { dependencies, job } = this;
    const { request, createTimeMs } = job;
    this.planned ??= this.readPlan();
    const planned = await this.planned;
    const { closedMs, isClosingCaptured } = change;
    const around = async () =>
      amongTrees(await Array.fromAsync((await dependencies.history.catalog()).capturesAround(directory)));
    // The point of an undo is the moment before the change that has closed the directory.
    const point =
      closedMs === undefined
        ? await restorePointOf(dependencies, request, createTimeMs)
        : await withCaptures({ timeMs: closedMs - 1, askedMs: createTimeMs }, "", await around());
    const isExact = closedMs !== undefined && !isClosingCaptured;
    const capture = await point.captures?.of(directory);
    const undone = async (path: FilePath) => {
      const { change: own } = (await planned.get(path)) ?? {};
      return isExact && own?.keepsDirectory ? plannedAccessOf(own) : undefined;
    };
    const scopes = [new TreeGlobs(request), ...(request.snapshot ? [globsOf(request.snapshot)] : [])];
    return {
      past: new PastDirectories(
        dependencies,
        new PastTree(dependencies, point, true),
        point,
        this.sources.live,
        undone,
      ),
      openMs: isExact ? closedMs : Math.min(point.timeMs, capture?.foundMs ?? point.timeMs),
      signal,
      planned: this.predictedAt,
      brought: async (live) => await this.broughtBy(await planned.get(live.path as FilePath), live),
      isReplaced: async (path) =>
        request.dryRun && !!(await planned.get(path).then((own) => own && !own.change.keepsDirectory)),
      mayNarrow: async (live) => {
        const path = live.path as FilePath;
        if (!mayChange(live.owner) || live.hardLinkId || !this.executor.intents.allows(narrowingStep({ path, live })))
          return false;
        for (const scope of scopes) if (!(await scope.selects(path, live.type === "directory"))) return false;
        return !(await point.captures?.excludes(path));
      },
    };
  }

  private async broughtBy(step: Planned | undefined, live: FileInfo): Promise<readonly Audience[] | undefined> {
    if (step?.change.kind !== (live.type === "directory" ? "MAKE_DIRECTORY" : "RESTORE")) return undefined;
    const head = await this.dependencies.revisions.head(live.path as FilePath);
    const isOwn = head?.record.requestId.startsWith(requestPrefixOf(this.job.id)) && head.change.kind !== "ATTRIBUTES";
    const isLive = live.type === "directory" || live.revision === head?.change.revision;
    return isOwn && isLive ? (step.sourceAudiences ?? [EVERYBODY]) : undefined;
  }

  private async readPlan(): Promise<SpillMap<FilePath, Planned>> {
    const planned = this.spill.map<FilePath, Planned>();
    for await (const { path, change, sourceAudiences } of this.steps)
      if (change) await planned.set(path, { change, sourceAudiences });
    return planned;
  }
}

const mayChange = (owner: FileInfo["owner"]): boolean => owner?.uid === volumeUser().uid || hasCapability("FOWNER");

/** Its action is KEPT, since the entry keeps its content. */
function narrowingStep({ path, live, mode = 0 }: Exposed): RestoreStep {
  const type = live?.type === "directory" ? "directory" : "file";
  const change: StepChange =
    type === "file" ? { kind: "ATTRIBUTES", mode } : { kind: "MAKE_DIRECTORY", keepsDirectory: true, mode };
  return narrowed({ ...blank, path, type, action: "KEPT", ...seenOf(live), change }, live?.mode ?? 0, mode);
}
