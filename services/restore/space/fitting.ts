import { BATCH } from "../../model/async/batches.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { filterInSlices, mapInSlices } from "../../model/async/event-loop.js";
import { type Items, mapped, repeatable, runsOf } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Spill, SpillList } from "../../volume/spill/spill.js";
import { restorePointOf } from "../admission.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";
import { kindOf } from "../kinds.js";
import { type Drop, isFileState, type RestoreStep } from "../step.js";
import { orderIn, phaseOf } from "../transactions.js";
import { Candidates } from "./candidates.js";
import { ALL, captureBytesOf, DropChoice } from "./choice.js";
import { type Cost, costOf } from "./cost.js";
import { TargetDisk } from "./disks.js";
import { Forecast } from "./forecast.js";
import { asListed } from "./listed-drops.js";
import { withMoves } from "./moves.js";
import { fits, type RestoreSpace } from "./refusal.js";
import { Samples } from "./samples.js";

/** The costs of this many steps are computed in one batch. */
const WINDOW = 1_000;

export interface FittedPlan {
  /** The forecast of needed and free space. Undefined for an import, or if no disk reports its capacity. */
  readonly room?: RestoreSpace;
  /**
   * The steps, reordered and grouped into transactions that fit the free space. Undefined if space is so ample that the
   * order does not matter, or if the plan does not fit at all.
   */
  readonly batches?: Items<RestoreStep>;
  readonly drops?: Items<Drop>;
  readonly filesPossibleWork?: number | undefined;
}

/** Fits a plan into the free space (docs/internals/restore-space.md). Changes no file and no revision. */
export class Fitting {
  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly spill: Spill,
    private readonly stop: AbortSignal,
  ) {}

  /**
   * Forecasts the space for `steps`, refining the estimate only while the plan does not fit. With `--make-room` it then
   * chooses "drops", the contents to discard. If the job applies a dry run, `listed` has that dry run's drops, and the
   * job discards either exactly those or nothing.
   */
  async run(steps: Items<RestoreStep>, stepless: Items<FilePath>, listed?: Items<Drop>): Promise<FittedPlan> {
    const { dependencies, job, spill, stop } = this;
    const { makeRoom, dryRun, snapshot, path } = job.request;
    const disksNow = () => TargetDisk.all(dependencies, spill.fileBytes);
    const disks = kindOf(job.request).readsHistory ? await disksNow() : [];
    if (disks.length === 0) return {};
    const rough = this.inWindows(steps, (some) => this.costsOf(some));
    const first = await Forecast.of(disks, spill, rough);
    if (first.isAmple) return { room: first.space() };
    using sorted = await byPath(
      spill,
      this.inWindows(rough, (some) => this.withLinks(some)),
    );
    const bySizes = await Forecast.of(disks, spill, sorted);
    // Stop here if the plan fits and leaves space for the next capture. Also stop if inodes are short, since neither
    // finer size estimates nor drops would help.
    if (fits(bySizes.space(captureBytesOf)) || bySizes.space().inodes) return await fitted(bySizes);
    const moved = await withMoves(dependencies, spill, sorted, snapshot?.path ?? path, stop);
    using costs = await spill.listOf(this.inWindows(moved, (some) => this.refined(some)));
    sorted[Symbol.dispose]();
    const keeping = await Forecast.of(await disksNow(), spill, costs);
    if (!makeRoom || fits(keeping.space(captureBytesOf))) return await fitted(keeping);
    const point = await restorePointOf(dependencies, job.request, job.createTimeMs);
    const candidates = listed ?? (await new Candidates(dependencies, job, point, spill, stop).among(costs, stepless));
    const choice = await DropChoice.of(await disksNow(), spill, costs, candidates, stop);
    costs[Symbol.dispose]();
    const chosen = listed ? ALL : await choice.choose();
    const { room, batches } = await fitted(await choice.forecast(chosen));
    if (!batches) return { room };
    if (!dryRun) await this.readSourcesOfDeleted(batches);
    const drops = await spill.listOf(choice.dropsOf(chosen));
    using work = spill.set<FilePath>();
    await work.setAll(mapped(drops, (drop) => (drop.signs > 0 ? undefined : ([drop.path, true] as const))));
    const guarded = listed ? await asListed(spill, batches, drops, job.request.unsaved) : batches;
    return { room, batches: guarded, drops, filesPossibleWork: drops.length > 0 ? work.size : undefined };
  }

  private inWindows<Item>(items: Items<Item>, costsOf: (some: readonly Item[]) => Promise<Cost[]>): Items<Cost> {
    const { stop } = this;
    return repeatable(async function* () {
      for await (const some of batchesOf(items, WINDOW)) {
        stop.throwIfAborted();
        yield* await costsOf(some);
      }
    });
  }

  private async costsOf(steps: readonly RestoreStep[]): Promise<Cost[]> {
    const sizes = new Map<RestoreStep, number | undefined>();
    const unsized = await filterInSlices(
      steps,
      ({ change, seen, liveBytes }) => change && isFileState(seen) && liveBytes === undefined,
    );
    await eachOf(unsized, BATCH, async (step) => {
      // Ignore errors: the step reports an unreachable path when it runs.
      sizes.set(step, (await this.dependencies.volume.peek(step.path).catch(() => undefined))?.sizeBytes);
    });
    // The forecast must not reveal the size of a file that the caller may only write.
    const isShown = ({ path }: RestoreStep) =>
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

  /**
   * Some files are deleted before their replacement is written. This reads each such replacement in advance, so that a
   * damaged store fails the job before the file is gone.
   */
  private async readSourcesOfDeleted(steps: Items<RestoreStep>): Promise<void> {
    const { revisions, store } = this.dependencies;
    using deleted = await this.spill.setOf(steps, ({ path, serves }) => (serves === path ? [path] : []));
    for await (const { path, change, sourceRevision } of steps) {
      if (!change?.operation || !(await deleted.has(path))) continue;
      const { content } = await revisions.find(change.from ?? path, sourceRevision);
      for await (const _ of content ? store.read(content) : []) this.stop.throwIfAborted();
    }
  }
}

async function fitted(forecast: Forecast): Promise<FittedPlan> {
  const room = forecast.space();
  return fits(room) ? { room, batches: await forecast.batches() } : { room };
}

/** Within each run of steps that create entries, sorts the steps by path, so that a directory precedes its files. */
async function byPath(spill: Spill, costs: Items<Cost>): Promise<SpillList<Cost>> {
  const sorted = spill.list<Cost>();
  for await (const [phase, all] of runsOf(costs, ({ step }) => phaseOf(step))) {
    const order = orderIn(phase);
    using own = await spill.listOf(all, order && ((one, other) => order(one.step, other.step)));
    await sorted.pushAll(own);
  }
  return sorted;
}
