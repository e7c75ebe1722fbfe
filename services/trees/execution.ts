import { type MoveTarget, type Rename, seenOf } from "../history/claims/work-dir.js";
import { eachOf } from "../model/each.js";
import { sortedInSlices } from "../model/event-loop.js";
import type { SpecialFile, TreeIntent } from "../model/large-change.js";
import { hasContent } from "../model/link.js";
import type { FilePath } from "../model/path.js";
import type { Identified } from "../storage/protocol/moved-files.js";
import type { Stat } from "../volume/volume.js";
import { type Bases, type CurrentFile, isExternal, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import type { TreeIntents } from "./intents.js";
import type { Packing, StagedUnit } from "./packing.js";
import type { StagedEntry, Staging, StagingRequest } from "./staging.js";
import type { TreeSurvey, Unit } from "./survey.js";
import type { TargetDirectories, WorkDir } from "./target-directories.js";

export const PATHS_PARALLEL = 32;
/** How many paths are surveyed together, and how many of them wait for the volume at once. */
const PACE = { paths: 128, parallel: PATHS_PARALLEL };
/** Each step of another change waits for the paths under way in the event loop. */
const PACE_BESIDE_OTHERS = { paths: 16, parallel: 4 };
const OTHERS_MS = 1_000;
/** The files that are staged together. Their contents are in memory until they are packed, and large ones are open. */
const TRIP_BYTES = 2 * 1024 * 1024;

/** A path after its survey. */
type Found = Omit<StagedUnit, "staged"> & StagingRequest;

const deepestFirst = ([left]: readonly [string, ...unknown[]], [right]: readonly [string, ...unknown[]]): number =>
  left < right ? 1 : -1;

/** Takes each path of a transaction through survey, staging and packing, and writes the plan of its publication. */
export class Execution {
  /** The files that move and could get no second name, as they should be at their targets. */
  readonly copied: Identified[] = [];
  /** Those that are copied because the volume keeps old names. */
  readonly forOldNames: Identified[] = [];
  private readonly directories = { clear: [] as Rename[], gone: [] as Rename[] };

  constructor(
    private readonly intents: TreeIntents,
    private readonly workDir: WorkDir,
    private readonly dependencies: Pick<TreeDependencies, "volume" | "pipeline">,
    private readonly steps: {
      bases: Bases;
      targetDirs: TargetDirectories;
      survey: TreeSurvey;
      staging: Staging;
      packing: Packing;
    },
  ) {}

  /** `onBatch` throws when the transaction must not go on. */
  async run(onBatch: (doneCount: number) => Promise<void>): Promise<void> {
    const { plan } = this.workDir;
    const { all } = this.intents;
    const underWay: { readonly staged: Promise<unknown>; readonly packed: Promise<void> }[] = [];
    let packed: Promise<void> = Promise.resolve();
    let doneCount = 0;
    try {
      for (let next = 0; next < all.length; ) {
        const { paths, parallel } = this.pace;
        const batch = all.slice(next, next + paths);
        next += paths;
        for (const trip of this.tripsOf(await this.survey(batch, parallel))) {
          // Two trips are staged, so that the volume never waits for the last file of one, while a third is packed.
          await underWay.at(-2)?.staged;
          if (underWay.length === 3) await underWay.shift()?.packed;
          await onBatch(doneCount);
          const carried = this.carry(trip, parallel / 2, packed);
          packed = carried.packed.then(() => {
            doneCount += trip.length;
          });
          packed.catch(() => undefined); // a later `await` reports it
          underWay.push({ staged: carried.staged, packed });
        }
      }
      await packed;
    } finally {
      await packed.catch(() => undefined);
    }
    await onBatch(doneCount);
    for (const special of this.intents.specials.values()) await this.planSpecial(special);
    for (const phase of ["clear", "gone"] as const)
      for (const step of await sortedInSlices(this.directories[phase], deepestFirst)) await plan.add(phase, step);
    for (const step of await sortedInSlices(this.steps.targetDirs.late, deepestFirst)) await plan.add("rights", step);
  }

  /** On a network volume the paths wait for the server, and not in the way of others. */
  private get pace(): typeof PACE {
    const { volume, pipeline } = this.dependencies;
    return volume.kind === "local" && pipeline.wasUsedWithin(OTHERS_MS) ? PACE_BESIDE_OTHERS : PACE;
  }

  /** Undefined for an intent that needs no change of its own. */
  private async survey(batch: readonly TreeIntent[], parallel: number): Promise<(Found | undefined)[]> {
    const { bases, survey, staging } = this.steps;
    const lacking = (of: TreeBase | undefined) =>
      of && isExternal(of) && hasContent(of.stat?.type) ? bases.holding(of) : undefined;
    const found: (Found | undefined)[] = batch.map(() => undefined);
    await survey.prefetch(batch, parallel);
    await eachOf(batch, parallel, async (intent, at) => {
      const unit = await survey.unitOf(intent);
      if (!unit) return;
      staging.checkLinksBefore(unit);
      const { base, moved, origin } = unit;
      const external = intent.discards && !base.isHead ? undefined : await lacking(base);
      const movedExternal = await lacking(moved?.base);
      const holding = origin && ((origin === base ? external : movedExternal) ?? (await bases.holding(origin)));
      found[at] = { unit, external, movedExternal, holding };
    });
    return found;
  }

  private *tripsOf(batch: readonly (Found | undefined)[]): Generator<(Found | undefined)[]> {
    let from = 0;
    let sizeBytes = 0;
    for (const [at, each] of batch.entries()) {
      sizeBytes += each ? this.steps.staging.loadOf(each.unit) : 0;
      if (sizeBytes < TRIP_BYTES && at < batch.length - 1) continue;
      yield batch.slice(from, at + 1);
      [from, sizeBytes] = [at + 1, 0];
    }
  }

  /** Stages a trip at once, and packs it after the one `before` it. `packed` never ends before that one. */
  private carry(trip: readonly (Found | undefined)[], parallel: number, before: Promise<void>) {
    const { staging, packing } = this.steps;
    const held = new AsyncDisposableStack();
    const found = trip.filter((each) => each !== undefined);
    const orders = found.filter(({ unit }) => unit.intent.source);
    const staged = staging.stage(orders, parallel, (unit, given) => packing.deltaBaseOf(unit, given), held);
    const packed = staged.finally(() => before).then((entries) => this.pack(found, entries));
    return { staged, packed: packed.finally(() => held.disposeAsync()) };
  }

  private async pack(trip: readonly Found[], entries: ReadonlyMap<Unit, StagedEntry>): Promise<void> {
    for (const { unit, external, movedExternal, holding } of trip) {
      const { base, moved, targetDir } = unit;
      const made = entries.get(unit);
      const staged = moved ? await this.planMove(unit, moved.base, made, holding) : made;
      // One rename replaces a file or link by another. A directory neither replaces nor is replaced.
      const isRemoved = staged ? base.stat?.type === "directory" : !targetDir || hasContent(base.stat?.type);
      if (isRemoved) await this.planRemoval(base, { isReplaced: Boolean(staged ?? targetDir) });
      await this.steps.packing.add({ unit, staged, external, movedExternal });
    }
  }

  /** Plans what becomes of the source of a move. Returns what its target will hold in the end. */
  private async planMove(
    unit: Unit,
    base: TreeBase,
    staged: StagedEntry | undefined,
    holding: CurrentFile | undefined,
  ): Promise<StagedEntry | undefined> {
    const { stat } = base;
    const target = unit.intent.path;
    const isCopy = staged && holding && !staged.isLinked && stat?.type === "file";
    const staysCopy = unit.keepsOldName === true;
    if (isCopy) (staysCopy ? this.forOldNames : this.copied).push({ path: target, inode: stat.inode });
    // A source that has to go first cannot take the place of its copy.
    if (!isCopy || staysCopy || this.intents.isInTheWay(base.path)) {
      await this.planRemoval(base, { isLinked: staged?.isLinked === true });
      return staged;
    }
    const arrival: MoveTarget = [target, `${staged.content.sizeBytes} ${staged.mtimeNs} ${staged.inode}`];
    await this.planRemoval(base, { isLinked: true, arrival });
    this.steps.targetDirs.unowned.delete(target);
    this.steps.targetDirs.stripped.delete(target);
    const { deltaBase, read } = staged;
    return { content: holding.content, inode: stat.inode, mtimeNs: stat.mtimeNs, isLinked: true, deltaBase, read };
  }

  private async planSpecial(special: SpecialFile): Promise<void> {
    const { path, target } = special;
    const stat = await this.steps.survey.special(special);
    // By its inode, because each write to a pipe changes its time.
    if (stat) await this.planRemoval({ path, stat }, { isLinked: true, arrival: target && [target, ""] });
  }

  private async planRemoval(
    { path, stat }: { readonly path: FilePath; readonly stat: Stat | undefined },
    { isLinked, isReplaced, arrival }: { isLinked?: boolean; isReplaced?: boolean; arrival?: MoveTarget | undefined },
  ): Promise<void> {
    const phase = isReplaced || this.intents.isInTheWay(path) ? "clear" : "gone";
    const taken = [path, this.workDir.nextName(), seenOf(stat, isLinked)] as const;
    const step: Rename = arrival ? [...taken, arrival] : taken;
    if (stat?.type === "directory") this.directories[phase].push(step);
    else await this.workDir.plan.add(phase, step);
  }
}
