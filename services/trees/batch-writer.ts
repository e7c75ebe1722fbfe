/**
 * The main loop of a large transaction. Each intent (the requested change of one path) is checked, its new file is
 * staged under a temporary name, and its revision is written into a pack of the history.
 */

import { type MoveTarget, type Rename, seenOf } from "../history/claims/work-dir.js";
import { eachOf } from "../model/async/each.js";
import { sortedInSlices, yieldIfDue } from "../model/async/event-loop.js";
import type { SpecialFile, TreeIntent } from "../model/large-change.js";
import { hasContent } from "../model/link.js";
import type { FilePath } from "../model/paths/path.js";
import type { Identified } from "../storage/protocol/moved-files.js";
import type { Stat } from "../volume/volume.js";
import { withPlannedHardLink } from "../write/pipeline/replaced-hard-link.js";
import { type Bases, type CurrentFile, isExternal, storedFileOf, type TreeBase } from "./bases.js";
import { BATCH_BYTES, BatchStaging } from "./batch-staging.js";
import type { TreeDependencies } from "./dependencies.js";
import { StagedHardLinks } from "./hard-links.js";
import type { TreeIntents } from "./intents.js";
import type { Packing, StagedUnit } from "./packing.js";
import type { StagedEntry, Staging } from "./staging.js";
import type { TreeSurvey, Unit } from "./survey.js";
import type { TargetDirectories, WorkDir } from "./target-directories.js";

export const PATHS_PARALLEL = 32;
/** How many paths are checked together, and how many of them make single calls at once. */
const PACE = { paths: 256, parallel: PATHS_PARALLEL };
/**
 * The pace while ordinary writes are running. Each step of such a write waits in the event loop for the current batch,
 * so smaller batches keep its latency low.
 */
const PACE_BESIDE_OTHERS = { paths: 16, parallel: 4 };
const OTHERS_MS = 1_000;

/** A path that has passed the checks of `TreeSurvey`, with the live files that it needs. */
interface Gathered extends Omit<StagedUnit, "staged"> {
  readonly holding: CurrentFile | undefined;
}

const deepestFirst = ([left]: readonly [string, ...unknown[]], [right]: readonly [string, ...unknown[]]): number =>
  left < right ? 1 : -1;

/**
 * Checks, stages and packs the paths of a transaction in batches, and writes the plan of renames that will publish it.
 *
 * A batch reads what its paths need together: heads, records, probes, stored copies and contents. One job stages its
 * files. Where that leaves a path open, the single calls take that step for it, with their rare rules and error messages.
 */
export class BatchWriter {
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
  private readonly batches: BatchStaging;

  constructor(
    private readonly intents: TreeIntents,
    private readonly workDir: WorkDir,
    private readonly dependencies: TreeDependencies,
    private readonly steps: {
      bases: Bases;
      targetDirs: TargetDirectories;
      survey: TreeSurvey;
      staging: Staging;
      packing: Packing;
    },
  ) {
    this.hardLinks = new StagedHardLinks(dependencies.volume, workDir, steps.targetDirs.unowned);
    this.batches = new BatchStaging(dependencies, steps.staging, steps.packing.deltaBaseOf.bind(steps.packing));
  }

  /** Processes all intents. `onBatch` is called with the progress before each batch, and may throw to abort. */
  async run(onBatch: (doneCount: number) => Promise<void>): Promise<void> {
    const { plan } = this.workDir;
    const { all } = this.intents;
    const underWay: { readonly staged: Promise<unknown>; readonly packed: Promise<void> }[] = [];
    let packed: Promise<void> = Promise.resolve();
    let doneCount = 0;
    try {
      for (let next = 0; next < all.length; ) {
        const { paths, parallel } = this.pace;
        const units = await this.survey(all.slice(next, next + paths), parallel);
        next += paths;
        for (let from = 0; from < units.length; ) {
          const batch = units.slice(from, this.endOfBatch(units, from));
          from += batch.length;
          const gathered = await this.gather(
            batch.filter((unit) => unit !== undefined),
            parallel,
          );
          // Pipelining: two batches are staged while a third is packed, so the disk is not idle at the end of a batch.
          await underWay.at(-2)?.staged;
          if (underWay.length === 3) await underWay.shift()?.packed;
          await onBatch(doneCount);
          const carried = this.carry(gathered, parallel / 2, packed);
          packed = carried.packed.then(() => {
            doneCount += batch.length;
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
      for (const step of await sortedInSlices(this.directories[phase], deepestFirst)) plan.add(phase, step);
    for (const step of await sortedInSlices(this.steps.targetDirs.late, deepestFirst)) plan.add("rights", step);
  }

  /**
   * The pace for the next batch. A network volume never slows down: its batches mostly wait for the server, and so do
   * not block the event loop.
   */
  private get pace(): typeof PACE {
    const { volume, pipeline } = this.dependencies;
    return volume.kind === "local" && pipeline.wasUsedWithin(OTHERS_MS) ? PACE_BESIDE_OTHERS : PACE;
  }

  /** An entry of the result is undefined if its intent needs no separate change, as for the source of a move. */
  private async survey(intents: readonly TreeIntent[], parallel: number): Promise<(Unit | undefined)[]> {
    const { survey } = this.steps;
    await survey.prefetch(intents, parallel);
    const units: (Unit | undefined)[] = intents.map(() => undefined);
    const changing = [...intents.keys()].filter((at) => !intents[at]!.isMovedAway);
    await eachOf(changing, parallel, async (at) => {
      units[at] = await survey.unitOf(intents[at]!);
    });
    return units;
  }

  private endOfBatch(units: readonly (Unit | undefined)[], from: number): number {
    let end = from;
    for (let sizeBytes = 0; end < units.length && sizeBytes < BATCH_BYTES; end++)
      if (units[end]) sizeBytes += this.batches.bytesOf(units[end]!);
    return end;
  }

  /** Proves that the history has each live file that is destroyed, and reads those that it lacks (I4). */
  private async gather(units: readonly Unit[], parallel: number): Promise<Gathered[]> {
    const { bases, staging } = this.steps;
    // A file that only gets other attributes keeps its bytes, as the source of a move does.
    const sound = await bases.soundAmong(units.filter(({ base, origin }) => origin !== base));
    const found = units.map((unit): Gathered | undefined => {
      const { base, moved, origin } = unit;
      staging.checkLinksBefore(unit);
      const holding = origin && storedFileOf(origin);
      const isKept = !hasContent(base.stat?.type) || (base.head?.copy !== undefined && sound.has(base.head.copy));
      const isPlain = isKept && (origin ? holding : !hasContent(moved?.base.stat?.type));
      return isPlain ? { unit, external: undefined, movedExternal: undefined, holding } : undefined;
    });
    await eachOf(
      [...units.keys()].filter((at) => !found[at]),
      parallel,
      async (at) => {
        found[at] = await this.gatherOne(units[at]!);
      },
    );
    return found as Gathered[];
  }

  private async gatherOne(seen: Unit): Promise<Gathered> {
    const { bases } = this.steps;
    const lacking = (of: TreeBase | undefined) =>
      of && isExternal(of) && hasContent(of.stat?.type) ? bases.holding(of) : undefined;
    const unit = seen.origin === seen.base ? seen : { ...seen, base: await bases.checked(seen.base, seen.intent) };
    const { intent, base, moved, origin } = unit;
    const live = intent.discards && !base.isHead ? undefined : await lacking(base);
    const external = live && { ...live, content: withPlannedHardLink(live.content, intent, base.stat) };
    const movedExternal = await lacking(moved?.base);
    const holding = origin && ((origin === base ? external : movedExternal) ?? (await bases.holding(origin)));
    return { unit, external, movedExternal, holding };
  }

  /**
   * Starts staging a batch now, and packs it once the previous one is packed (`before`). Even if staging fails, the
   * returned `packed` waits for `before`. So awaiting the last batch's `packed` ensures that no earlier one still runs.
   */
  private carry(batch: readonly Gathered[], parallel: number, before: Promise<void>) {
    const held = new AsyncDisposableStack();
    const staged = this.batches.stage(
      batch.filter(({ unit }) => unit.parent),
      parallel,
      held,
    );
    const packed = staged.finally(() => before).then((entries) => this.pack(batch, entries));
    return { staged, packed: packed.finally(() => held.disposeAsync()) };
  }

  private async pack(batch: readonly Gathered[], entries: Map<Unit, StagedEntry>): Promise<void> {
    const { plan } = this.workDir;
    await this.hardLinks.link(entries);
    for (const { unit, external, movedExternal, holding } of batch) {
      const { base, moved, targetDir } = unit;
      const made = entries.get(unit);
      const staged = moved ? this.planMove(unit, moved.base, made, holding) : made;
      // A rename replaces a file or link atomically. If either side is a directory, the old entry needs a removal step.
      const isRemoved = staged ? base.stat?.type === "directory" : !targetDir || hasContent(base.stat?.type);
      if (isRemoved) this.planRemoval(base, { isReplaced: Boolean(staged ?? targetDir) });
      const { path, movedFrom, directoryTimeNs } = unit.intent;
      if (movedFrom && directoryTimeNs !== undefined) plan.add("times", [path, String(directoryTimeNs)]);
      await this.steps.packing.add({ unit, staged, external, movedExternal });
      const yielded = yieldIfDue();
      if (yielded) await yielded;
    }
    await plan.flush();
  }

  /** Plans the removal or rename of a move's source. Returns the entry that the move's target will finally hold. */
  private planMove(
    unit: Unit,
    base: TreeBase,
    staged: StagedEntry | undefined,
    holding: CurrentFile | undefined,
  ): StagedEntry | undefined {
    const { stat } = base;
    const target = unit.intent.path;
    const isCopy = staged && holding && !staged.isLinked && stat?.type === "file";
    const staysCopy = unit.keepsOldName === true;
    if (isCopy) (staysCopy ? this.forOldNames : this.copied).push({ path: target, inode: stat.inode });
    // A moved file is staged as a hard link if possible, and its source then only has to be deleted. If it was staged
    // as a copy, the plan instead renames the source over that copy, so that the file keeps its inode. There are two
    // exceptions: the copy is meant to stay, or the source is in the way of another change and must be removed first.
    if (!isCopy || staysCopy || this.intents.isInTheWay(base.path)) {
      this.planRemoval(base, { isLinked: staged?.isLinked === true });
      return staged;
    }
    const arrival: MoveTarget = [target, `${staged.content.sizeBytes} ${staged.mtimeNs} ${staged.inode}`];
    this.planRemoval(base, { isLinked: true, arrival });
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
    if (stat) this.planRemoval({ path, stat }, { isLinked: true, arrival: target && [target, ""] });
  }

  private planRemoval(
    { path, stat }: { readonly path: FilePath; readonly stat: Stat | undefined },
    { isLinked, isReplaced, arrival }: { isLinked?: boolean; isReplaced?: boolean; arrival?: MoveTarget | undefined },
  ): void {
    const phase = isReplaced || this.intents.isInTheWay(path) ? "clear" : "gone";
    const taken = [path, this.workDir.nextName(), seenOf(stat, isLinked)] as const;
    const step: Rename = arrival ? [...taken, arrival] : taken;
    if (stat?.type === "directory") this.directories[phase].push(step);
    else this.workDir.plan.add(phase, step);
  }
}
