import { sameBytes } from "../../model/content.js";
import { eachOf } from "../../model/each.js";
import { yieldIfDue } from "../../model/event-loop.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/path.js";
import type { Losses, Snapshot } from "../../model/snapshot.js";
import type { Revisions } from "../../read/query/revisions.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { isOutside } from "../../read/query/timeline.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { type Head, ignoreDamage } from "../../storage/protocol/heads.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import { knownOf } from "../engine/pairing.js";
import { isGone } from "../gone.js";

/** A head that is this much older than a snapshot is in it, whichever replica has dated it. */
const CLOCKS_MS = 60_000;
const BATCH = 256;
const PARALLEL = 16;

export type LossesDependencies = Pick<CaptureDependencies, "volume" | "archive" | "journals"> & {
  readonly revisions: Revisions;
};

export const holdsFile = (head: HeadEntry | undefined): boolean => head?.type === "file" || head?.type === "link";

/**
 * Counts what other programs have done to the files of a snapshot. It asks the history, and no capture's counts. So the
 * answer is the same after a kill, and a file counts once however many captures have met it.
 */
export class LossCounter {
  constructor(private readonly dependencies: LossesDependencies) {}

  async hasFiles(tree: FilePath | ""): Promise<boolean> {
    for await (const { head, isHot } of knownOf(this.dependencies, tree, "")) {
      if (isHot || holdsFile(head)) return true;
      await yieldIfDue();
    }
    return false;
  }

  /** Whether the tree is gone, and no change through the service has removed it. */
  async isTakenAway(tree: FilePath | ""): Promise<boolean> {
    if (tree === "" || !(await isGone(this.dependencies.volume, tree))) return false;
    const head = await this.dependencies.revisions.head(tree);
    return !head || head.change.captured !== undefined;
  }

  /** From the head tables alone: the least that the snapshot has, and the most that may be lost. */
  async bounds(snapshot: Snapshot, signal: AbortSignal | undefined): Promise<{ files: number; lost: number }> {
    const bounds = { files: 0, lost: 0 };
    for await (const { head, isRecent, isHot } of this.pathsOf(snapshot, signal))
      if (!isRecent) bounds.files += Number(holdsFile(head));
      else if (isHot || head?.revision !== 1) bounds.lost += 1;
    return bounds;
  }

  /**
   * Whether other programs have made the newest revision of `count` recent paths. Only those can be lost, so on a tree
   * that callers keep busy, this spares `count` its search in the history of each path.
   */
  async mayHaveLost(snapshot: Snapshot, count: number, signal: AbortSignal | undefined): Promise<boolean> {
    let found = 0;
    const recent: FilePath[] = [];
    const isEnough = async (): Promise<boolean> => {
      const paths = recent.splice(0);
      const heads = await this.dependencies.revisions.headsOf(paths).catch(ignoreDamage);
      await eachOf([...paths.entries()], PARALLEL, async ([at, path]) => {
        if (await this.isOfOthers(path, heads?.[at]).catch(ignoreDamage)) found += 1;
      });
      return found >= count;
    };
    for await (const { path, head, isRecent, isHot } of this.pathsOf(snapshot, signal))
      if (isRecent && (isHot || head?.revision !== 1) && recent.push(path) >= BATCH && (await isEnough())) return true;
    return await isEnough();
  }

  private async isOfOthers(path: FilePath, head: Head | undefined): Promise<boolean> {
    const { revisions } = this.dependencies;
    for await (const newest of revisions.back(path, head ?? (await revisions.head(path)))) return isOutside(newest);
    return false;
  }

  async count(snapshot: Snapshot, signal: AbortSignal | undefined): Promise<Losses> {
    const counts = { files: 0, deleted: 0, rewritten: 0 };
    const recent: FilePath[] = [];
    const lookAtRecent = () =>
      eachOf(recent.splice(0), PARALLEL, async (path) => {
        // A lost record has its own incident.
        const fate = await this.fateOf(snapshot, path).catch(ignoreDamage);
        if (fate) counts.files += 1;
        if (fate && fate !== "same") counts[fate] += 1;
      });
    // The paths of an operation are packed together, so one of them tells whether the snapshot has all.
    const operations = new Map<string, boolean>();
    for await (const { path, head, isRecent, isHot } of this.pathsOf(snapshot, signal)) {
      const cold = isHot ? undefined : head;
      if (isRecent && cold && !operations.has(cold.operation)) {
        if (operations.size >= BATCH) operations.clear();
        operations.set(cold.operation, (await this.dependencies.revisions.numberIn(snapshot, path)) >= cold.revision);
      }
      if (!isRecent || (cold && operations.get(cold.operation))) counts.files += Number(holdsFile(head));
      else if (cold?.revision !== 1 && recent.push(path) >= BATCH) await lookAtRecent();
    }
    await lookAtRecent();
    return counts;
  }

  private async *pathsOf(snapshot: Snapshot, signal: AbortSignal | undefined) {
    const globs = globsOf(snapshot);
    const sinceMs = Math.min(snapshot.timeMs, Date.now()) - CLOCKS_MS;
    for await (const { path, head, isHot } of knownOf(this.dependencies, snapshot.path, "")) {
      await yieldIfDue();
      signal?.throwIfAborted();
      if (await globs.selects(path)) yield { path, head, isHot, isRecent: isHot || (head?.timeMs ?? 0) >= sinceMs };
    }
  }

  /** Compares the head with the snapshot, or with a later change through the service. Undefined where that has no file. */
  private async fateOf(snapshot: Snapshot, path: FilePath): Promise<"same" | "deleted" | "rewritten" | undefined> {
    const { revisions } = this.dependencies;
    const then = await revisions.numberIn(snapshot, path);
    if (then === 0) return undefined;
    let now: RevisionInfo | undefined;
    for await (const before of revisions.back(path, await revisions.head(path))) {
      now ??= before;
      if (before.revision > then && isOutside(before)) continue;
      if (!before.sha256) return undefined;
      return !now.sha256 ? "deleted" : sameBytes(now.sha256, before.sha256) ? "same" : "rewritten";
    }
    return undefined;
  }
}
