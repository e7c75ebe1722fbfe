/**
 * The main loop of a large transaction. Each intent (the requested change of one path) is checked, its new file is
 * staged under a temporary name, and its revision is written into a pack of the history.
 */

import { type MoveTarget, type Rename, seenOf } from "../history/claims/work-dir.js";
import { eachOf } from "../model/async/each.js";
import { sortedInSlices } from "../model/async/event-loop.js";
import type { SpecialFile, TreeIntent } from "../model/large-change.js";
import { hasContent } from "../model/link.js";
import type { FilePath } from "../model/paths/path.js";
import type { Identified } from "../storage/protocol/moved-files.js";
import type { Stat } from "../volume/volume.js";
import { withPlannedHardLink } from "../write/pipeline/replaced-hard-link.js";
import { type Bases, type CurrentFile, isExternal, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import { StagedHardLinks } from "./hard-links.js";
import type { TreeIntents } from "./intents.js";
import type { Packing, StagedUnit } from "./packing.js";
import type { StagedEntry, Staging, StagingRequest } from "./staging.js";
import type { TreeSurvey, Unit } from "./survey.js";
import type { TargetDirectories, WorkDir } from "./target-directories.js";

export const PATHS_PARALLEL = 32;
/** How many paths are checked in one batch, and how many of them do I/O concurrently. */
const PACE = { paths: 128, parallel: PATHS_PARALLEL };
/**
 * The pace while ordinary writes are running. Each step of such a write waits in the event loop for the current batch,
 * so smaller batches keep its latency low.
 */
const PACE_BESIDE_OTHERS = { paths: 16, parallel: 4 };
const OTHERS_MS = 1_000;
/**
 * The bytes in a "trip", a group of files that is staged in one round trip to a worker thread. The limit bounds memory
 * and file descriptors: until a trip is packed, its small contents stay in memory and its large files stay open.
 */
const TRIP_BYTES = 2 * 1024 * 1024;

/** A path that has passed the checks of `TreeSurvey`. */
type SurveyedUnit = Omit<StagedUnit, "staged"> & StagingRequest;

const deepestFirst = ([left]: readonly [string, ...unknown[]], [right]: readonly [string, ...unknown[]]): number =>
  left < right ? 1 : -1;

/** Checks, stages and packs each path of a transaction, and writes the plan of renames that will publish it. */
export class Execution {
  /**
   * Moved files that could not be hard-linked and were staged as copies, each with its target and its original inode.
   */
  readonly copied: Identified[] = [];
  /**
   * Moved files that are copied on purpose. On GlusterFS, other hosts could still find a renamed file by its old name.
   */
  readonly forOldNames: Identified[] = [];
  private readonly directories = { clear: [] as Rename[], gone: [] as Rename[] };
  private readonly hardLinks: StagedHardLinks;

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
  ) {
    this.hardLinks = new StagedHardLinks(dependencies.volume, workDir, steps.targetDirs.unowned);
  }

  /** Processes all intents. `onBatch` is called with the progress before each trip, and may throw to abort. */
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
          // Pipelining: two trips are staged while a third is packed, so the disk is not idle at the end of a trip.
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

  /**
   * The pace for the next batch. A network volume never slows down: its batches mostly wait for the server, and so do
   * not block the event loop.
   */
  private get pace(): typeof PACE {
    const { volume, pipeline } = this.dependencies;
    return volume.kind === "local" && pipeline.wasUsedWithin(OTHERS_MS) ? PACE_BESIDE_OTHERS : PACE;
  }

  /**
   * Checks a batch, and reads the live files that the history lacks. An entry of the result is undefined if its intent
   * needs no separate change, as for the source of a move.
   */
  private async survey(batch: readonly TreeIntent[], parallel: number): Promise<(SurveyedUnit | undefined)[]> {
    const { bases, survey, staging } = this.steps;
    const lacking = (of: TreeBase | undefined) =>
      of && isExternal(of) && hasContent(of.stat?.type) ? bases.holding(of) : undefined;
    const found: (SurveyedUnit | undefined)[] = batch.map(() => undefined);
    await survey.prefetch(batch, parallel);
    await eachOf(batch, parallel, async (intent, at) => {
      const seen = await survey.unitOf(intent);
      if (!seen) return;
      // A file that only gets other attributes keeps its bytes, as the source of a move does.
      const unit = seen.origin === seen.base ? seen : { ...seen, base: await bases.checked(seen.base, intent) };
      staging.checkLinksBefore(unit);
      const { base, moved, origin } = unit;
      const live = intent.discards && !base.isHead ? undefined : await lacking(base);
      const external = live && { ...live, content: withPlannedHardLink(live.content, intent, base.stat) };
      const movedExternal = await lacking(moved?.base);
      const holding = origin && ((origin === base ? external : movedExternal) ?? (await bases.holding(origin)));
      found[at] = { unit, external, movedExternal, holding };
    });
    return found;
  }

  private *tripsOf(batch: readonly (SurveyedUnit | undefined)[]): Generator<(SurveyedUnit | undefined)[]> {
    let from = 0;
    let sizeBytes = 0;
    for (const [at, each] of batch.entries()) {
      sizeBytes += each ? this.steps.staging.loadOf(each.unit) : 0;
      if (sizeBytes < TRIP_BYTES && at < batch.length - 1) continue;
      yield batch.slice(from, at + 1);
      [from, sizeBytes] = [at + 1, 0];
    }
  }

  /**
   * Starts staging a trip now, and packs it once the previous trip is packed (`before`). Even if staging fails, the
   * returned `packed` waits for `before`. So awaiting the last trip's `packed` ensures that no earlier trip still runs.
   */
  private carry(trip: readonly (SurveyedUnit | undefined)[], parallel: number, before: Promise<void>) {
    const { staging, packing } = this.steps;
    const held = new AsyncDisposableStack();
    const found = trip.filter((each) => each !== undefined);
    const orders = found.filter(({ unit }) => unit.intent.source);
    const staged = staging.stage(orders, parallel, (unit, given) => packing.deltaBaseOf(unit, given), held);
    const packed = staged.finally(() => before).then((entries) => this.pack(found, entries));
    return { staged, packed: packed.finally(() => held.disposeAsync()) };
  }

  private async pack(trip: readonly SurveyedUnit[], entries: Map<Unit, StagedEntry>): Promise<void> {
    await this.hardLinks.link(entries);
    for (const { unit, external, movedExternal, holding } of trip) {
      const { base, moved, targetDir } = unit;
      const made = entries.get(unit);
      const staged = moved ? await this.planMove(unit, moved.base, made, holding) : made;
      // A rename replaces a file or link atomically. If either side is a directory, the old entry needs a removal step.
      const isRemoved = staged ? base.stat?.type === "directory" : !targetDir || hasContent(base.stat?.type);
      if (isRemoved) await this.planRemoval(base, { isReplaced: Boolean(staged ?? targetDir) });
      const { path, movedFrom, directoryTimeNs } = unit.intent;
      if (movedFrom && directoryTimeNs !== undefined)
        await this.workDir.plan.add("times", [path, String(directoryTimeNs)]);
      await this.steps.packing.add({ unit, staged, external, movedExternal });
    }
  }

  /** Plans the removal or rename of a move's source. Returns the entry that the move's target will finally hold. */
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
    // A moved file is staged as a hard link if possible, and its source then only has to be deleted. If it was staged
    // as a copy, the plan instead renames the source over that copy, so that the file keeps its inode. There are two
    // exceptions: the copy is meant to stay, or the source is in the way of another change and must be removed first.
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
    // Publication skips a file whose size or mtime has changed since now, and each write to a pipe changes its mtime.
    // With `isLinked`, it is enough that the inode is the same.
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
