import { BATCH } from "../../model/batches.js";
import { eachOf } from "../../model/each.js";
import { byText, filterInSlices, mapInSlices, setInSlices, sortedInSlices } from "../../model/event-loop.js";
import type { FilePath } from "../../model/path.js";
import { pointOf } from "../admission.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { Job } from "../job.js";
import { type Drop, isFileState, type Step } from "../step.js";
import { phaseOf } from "../transactions.js";
import { Candidates } from "./candidates.js";
import { Choice } from "./choice.js";
import { type Cost, costOf } from "./cost.js";
import { Disk } from "./disks.js";
import { Forecast } from "./forecast.js";
import { fits, type RestoreRoom } from "./refusal.js";
import { Samples } from "./samples.js";

export interface Fitted {
  /** Undefined where it cannot be told. */
  readonly room?: RestoreRoom;
  /** The steps in the order and the transactions for a tight volume. Undefined where space is ample. */
  readonly batches?: readonly Step[];
  readonly drops?: readonly Drop[];
}

/** Fits a plan into the free space (docs/internals/restore-space.md). Changes no file and no revision. */
export class Fitting {
  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: Job,
    private readonly stop: AbortSignal,
  ) {}

  /** `listed` is what a dry run has said that it drops. Its job drops that, or nothing. */
  async run(steps: readonly Step[], vanished: readonly FilePath[], listed?: readonly Drop[]): Promise<Fitted> {
    const { dependencies, job, stop } = this;
    const { archive, makeRoom, dryRun } = job.request;
    if (makeRoom && !dryRun) await dependencies.history.upgrade(stop);
    const disks = archive || !(await dependencies.large.isReady()) ? [] : await Disk.all(dependencies);
    if (disks.length === 0) return {};
    const rough = await this.costsOf(steps);
    const first = await Forecast.of(disks, rough);
    if (await first.isAmple()) return { room: await first.room() };
    const sorted = await byPath(await this.withLinks(rough));
    const bySizes = await Forecast.of(disks, sorted);
    if (fits(await bySizes.room())) return await fitted(bySizes);
    const costs = await this.refined(sorted);
    const keeping = await Forecast.of(await Disk.all(dependencies), costs);
    if (!makeRoom || fits(await keeping.room())) return await fitted(keeping);
    const point = await pointOf(dependencies, job.request, job.createTimeMs);
    const candidates = listed ?? (await new Candidates(dependencies, job, point, stop).among(costs, vanished));
    const choice = new Choice(await Disk.all(dependencies), costs);
    const drops = listed ?? (await choice.among(candidates)) ?? candidates;
    const { room, batches } = await fitted(await choice.forecast(drops));
    if (!fits(room)) return { room };
    if (!dryRun) await this.readSourcesOfDeleted(batches);
    return { room, batches, drops };
  }

  private async costsOf(steps: readonly Step[]): Promise<Cost[]> {
    const sizes = new Map<Step, number | undefined>();
    const unsized = await filterInSlices(
      steps,
      ({ change, seen, liveBytes }) => change && isFileState(seen) && liveBytes === undefined,
    );
    await eachOf(unsized, BATCH, async (step) => {
      // The step itself meets a path that cannot be reached.
      sizes.set(step, (await this.dependencies.volume.peek(step.path).catch(() => undefined))?.sizeBytes);
    });
    // The forecast must not tell about a file that the caller may only write.
    const isShown = ({ path }: Step) =>
      this.job.request.target === undefined || this.dependencies.rights.allows(this.job, "read", path);
    return await mapInSlices(steps, (step) =>
      costOf(step, isFileState(step.seen) && isShown(step) ? (step.liveBytes ?? sizes.get(step) ?? 0) : 0),
    );
  }

  private async withLinks(rough: readonly Cost[]): Promise<Cost[]> {
    const costs = [...rough];
    await eachOf(rough, BATCH, async (cost, at) => {
      this.stop.throwIfAborted();
      if (!cost.step.change || cost.freed === 0) return;
      const stat = await this.dependencies.volume.peek(cost.step.path).catch(() => undefined);
      if (stat && stat.links > 1) costs[at] = { ...cost, linked: { inode: stat.inode, links: stat.links } };
    });
    return costs;
  }

  private async refined(rough: readonly Cost[]): Promise<Cost[]> {
    const samples = new Samples(this.dependencies);
    const costs = [...rough];
    await eachOf(rough, this.dependencies.limits.restoreParallel, async (cost, at) => {
      this.stop.throwIfAborted();
      costs[at] = await samples.refined(cost);
    });
    return costs;
  }

  /** A file is deleted ahead of its replacement only if that reads back. Throws for damage in the store. */
  private async readSourcesOfDeleted(steps: readonly Step[]): Promise<void> {
    const { revisions, store } = this.dependencies;
    const deleted = await setInSlices(steps, ({ path, serves }) => (serves === path ? [path] : []));
    for (const { path, change, sourceRevision } of steps) {
      if (!change?.operation || !deleted.has(path)) continue;
      const { content } = await revisions.find(change.from ?? path, sourceRevision);
      for await (const _ of content ? store.read(content) : []) this.stop.throwIfAborted();
    }
  }
}

const fitted = async (forecast: Forecast) => ({ room: await forecast.room(), batches: await forecast.batches() });

/** Sorts the new entries of each phase, so that a directory comes right before its files. */
async function byPath(costs: readonly Cost[]): Promise<Cost[]> {
  const phases: Cost[][] = [];
  for (let from = 0, to = 0; from < costs.length; from = to) {
    const phase = phaseOf(costs[from]!.step);
    while (to < costs.length && phaseOf(costs[to]!.step) === phase) to++;
    const own = costs.slice(from, to);
    const compare = (one: Cost, other: Cost) => byText(one.step.path, other.step.path);
    phases.push(phase?.endsWith("make") ? await sortedInSlices(own, compare) : own);
  }
  return phases.flat();
}
