/**
 * A path's "head" is its newest change, which is a tombstone if the path is deleted. To "forget" a path is to remove
 * its whole history. Paths are forgotten in batches. Each batch is first listed in the manifest as a "reservation",
 * which any concurrent writer of those paths cancels.
 */

import { memory } from "../../memory/budget.js";
import type { Items } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { leavesNothing } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
import { Spill } from "../../volume/spill/spill.js";
import { Reservation } from "../coordination/reservation.js";
import type { HistoryDependencies } from "../dependencies.js";
import { hasTombstoneExpired } from "../manifest/deleted.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { needsDeleted } from "../manifest/snapshot-retention.js";
import { fromPack, isPackDamage } from "../packs/failures.js";
import { changeIn } from "../packs/packed-change.js";
import { livesOn } from "../retention/move-links.js";
import type { Removals } from "../retention/removals.js";
import type { ExpiredChange } from "../retention/retention.js";
import { UnreadableDeltas } from "../retention/unreadable-deltas.js";
import { listedFor } from "../store/content-packs.js";
import { OvertakenError } from "../writers/new-pack.js";
import { byPack } from "./by-pack.js";
import { Forgetting, type Needs, type TombstoneExpiry } from "./forgetting.js";
import { type Rewrite, rewrite } from "./rewrite.js";
import type { RewritePolicy } from "./rewrite-policy.js";
import { type CompactionRun, noSpaceForCompaction } from "./steps.js";

/**
 * The most paths in one reservation. The lower limit is for a full volume, where the manifest must fit into a small
 * preallocated file.
 */
const RESERVED_MAX = 20_000;
const RESERVED_TIGHT_MAX = 500;
/**
 * How many tombstones are collected and sorted by time before they are split into reservations. Paths that were deleted
 * at about the same time tend to be in the same packs, so each reservation then rewrites fewer packs.
 */
const SORTED_MAX = 200_000;

/** The part of the `Maintenance` run (maintenance.ts) that `Erasing` uses. */
interface ErasingRun extends CompactionRun {
  readonly damaged: Set<string>;
  readonly removed: Removals;
  bytesFreed: number;
  manifest(): Promise<Manifest>;
  withRetries<T>(work: () => Promise<T>): Promise<T>;
  pausablyUnder<T>(manifest: Manifest, step: () => Promise<T>): Promise<T>;
  under<T>(manifest: Manifest, work: Promise<T>): Promise<T>;
  /** Removes the packs that are no longer in the manifest. */
  removeSources(): Promise<void>;
  /** Removes all that the manifest does not need. */
  sweep(): Promise<unknown>;
}

/**
 * The maintenance steps that remove what ordinary retention always keeps: whole paths, and the second newest revision
 * of a path.
 */
export class Erasing {
  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly run: ErasingRun,
  ) {}

  /** Forgets the paths of `tree` whose tombstones have expired. With `packs`, only tombstones in those packs. */
  async forgetExpired(tree: string, packs?: readonly ListedPack[], rewritePolicy?: RewritePolicy): Promise<void> {
    const { manifests } = this.dependencies.archive;
    const expiry: TombstoneExpiry = (manifest, head) => hasTombstoneExpired(manifests, manifest, head, this.run.nowMs);
    const first = await this.run.manifest();
    const hidden = new UnreadableDeltas(this.dependencies);
    let heads: HeadEntry[] = [];
    for await (const head of packs ? this.deletedIn(packs) : this.dependencies.archive.headsIn(tree)) {
      await this.run.throttle.spend(0);
      if (!(await expiry(first, head)) || (await livesOn(this.dependencies, head))) continue;
      const { manifest } = manifests.known;
      if ((await hidden.mayNeed(manifest, head, this.run.throttle)) || heads.push(head) < SORTED_MAX) continue;
      await this.forget(heads, expiry, needsDeleted, rewritePolicy);
      heads = [];
    }
    await this.forget(heads, expiry, needsDeleted, rewritePolicy);
  }

  private async *deletedIn(packs: readonly ListedPack[]): AsyncGenerator<HeadEntry> {
    const { archive } = this.dependencies;
    for (const pack of packs)
      try {
        for await (const { path, changes } of archive.packs.paths(pack, { throttle: this.run.throttle })) {
          const head = changes[0] && leavesNothing(changeIn(changes[0])) && (await archive.headOf(path));
          if (head && head.operation === changes[0]?.record.operation) yield head;
        }
      } catch (error) {
        // Skip a pack that is damaged or was replaced. A later retention scan finds its tombstones again.
        if (!isPackDamage(error)) throw error;
      }
  }

  /** Removes the whole history of each path that is cold (has no baton) and that `expiry` still accepts. */
  async forget(
    heads: readonly Pick<HeadEntry, "path" | "timeMs">[],
    expiry: TombstoneExpiry,
    needs: Needs = needsDeleted,
    rewritePolicy?: RewritePolicy,
  ): Promise<void> {
    const { run } = this;
    const failures: unknown[] = [];
    const queue = heads.toSorted((left, right) => left.timeMs - right.timeMs).map(({ path }) => path);
    while (queue.length > 0)
      await run.withRetries(() =>
        run.steps.run(async () => {
          const reserved = queue.slice(0, run.steps.isTight ? RESERVED_TIGHT_MAX : RESERVED_MAX);
          queue.splice(
            0,
            reserved.length,
            ...(await this.forgetSome(reserved, expiry, needs, failures, rewritePolicy)),
          );
        }),
      );
    if (failures.length > 0) throw failures[0];
  }

  /** Forgets one batch under a reservation. Returns the paths postponed to a later batch. */
  private async forgetSome(
    reserved: readonly FilePath[],
    expiry: TombstoneExpiry,
    needs: Needs,
    failures: unknown[],
    rewritePolicy: RewritePolicy | undefined,
  ): Promise<FilePath[]> {
    const { dependencies, run } = this;
    const { steps, damaged } = run;
    // Collect garbage first. Once a path is forgotten, a leftover journal segment or content file of that path would
    // look like the last copy of a lost revision, and would be preserved (I19).
    await run.sweep();
    await using reservation = await Reservation.make(dependencies, reserved);
    const cold = await reservation.coldPaths();
    const manifest = await run.manifest();
    const forgetting = new Forgetting(dependencies, run, expiry, needs);
    const work = async (): Promise<number | undefined> => {
      await forgetting.choose(manifest, cold, damaged);
      if (rewritePolicy && !(await forgetting.isDue(manifest, rewritePolicy))) return undefined;
      return await forgetting.swap(manifest, reservation, () => run.removeSources());
    };
    try {
      const bytesFreed = await run.under(manifest, work());
      if (bytesFreed === undefined) return forgetting.postponed;
      run.bytesFreed += bytesFreed;
      run.removed.addPaths(forgetting.changes);
    } catch (error) {
      const pack = isPackDamage(error) && (await listedFor(dependencies.archive.packs, manifest, error.pack));
      if (pack && !damaged.has(pack)) {
        damaged.add(pack);
        dependencies.warn("deleted paths stay while a pack is damaged", fromPack(error));
        throw new OvertakenError();
      }
      if (!steps.isTight || !isFull(error)) throw error;
      const sources = manifest.packs.filter(({ name }) => forgetting.sources.has(name));
      const keptBytes = sources.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      failures.push(noSpaceForCompaction(keptBytes, error));
    }
    await run.sweep();
    return forgetting.postponed;
  }

  /**
   * Removes the packed revisions that `find` selects, one pack at a time. None may be the newest of its path.
   *
   * No journal record may still build on these revisions (H11). To ensure that, the caller must have passed a barrier
   * (a flush of all journals into packs) that began after the revisions were superseded.
   */
  async remove(
    find: (manifest: Manifest) => Promise<Items<ExpiredChange>>,
    keepers?: Rewrite["keepers"],
  ): Promise<void> {
    const { dependencies, run } = this;
    const { throttle, nowMs } = run;
    await run.withRetries(async () => {
      const first = await run.manifest();
      using drawn = memory.draw("purges", 0);
      await using spill = new Spill(dependencies.volume, drawn.resize);
      // Rewrite the newest packs first. Removing a delta base copies its bytes into the later revisions that depend on
      // it, which is wasted work if those revisions are removed next.
      const going = await run.under(
        first,
        find(first).then((found) => byPack(spill, found)),
      );
      const successors = new Map<string, string>();
      for (let [name, list] of going)
        await run.steps.run(async () => {
          const expired = await Array.fromAsync(list);
          while (successors.has(name)) name = successors.get(name) as string;
          const manifest = await run.manifest();
          const sources = manifest.packs.filter((pack) => pack.name === name);
          if (sources.length === 0) throw new OvertakenError();
          const wanted = { sources, expired, isErasure: true, keepers, gathers: false, throttle, nowMs };
          const { bytesFreed, replaced } = await run.pausablyUnder(manifest, () =>
            rewrite(dependencies, manifest, wanted),
          );
          for (const [old, successor] of replaced) successors.set(old, successor.name);
          run.bytesFreed += bytesFreed;
          for (const change of expired) run.removed.add(change);
          await run.sweep();
        });
    });
  }
}
