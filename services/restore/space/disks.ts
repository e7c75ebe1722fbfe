import { historyOf, sharesSpace } from "../../volume/store/history-root.js";
import type { Capacity } from "../../volume/volume.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type Cost, recordBytesOf } from "./cost.js";

/**
 * A file system that a restore writes to. The live tree and the history share one, unless `historyRoot` separates them.
 */
export class TargetDisk {
  private constructor(
    readonly capacity: Capacity,
    readonly hasTree: boolean,
    readonly hasHistory: boolean,
    private readonly isNetwork: boolean,
    /**
     * The service sets disk space aside, so that it can rewrite a pack even on a full volume. That reserve grows with
     * the largest pack. This returns the growth if the restore writes a pack of `packBytes`.
     */
    readonly reserveGrowth: (packBytes: number) => number,
  ) {}

  /**
   * Returns the disks that report their capacity. `spilledBytes` is the size of the planner's temporary files. It
   * counts as free space, because those files are deleted before the restore writes anything.
   */
  static async all(
    { volume, reserve }: Pick<RestoreDependencies, "volume" | "reserve">,
    spilledBytes = 0,
  ): Promise<TargetDisk[]> {
    const isShared = sharesSpace(volume);
    const isNetwork = volume.kind === "network";
    const capacity = await historyOf(volume).space?.().capacity();
    const history = capacity && { ...capacity, freeBytes: capacity.freeBytes + spilledBytes };
    const tree = isShared ? undefined : await volume.space?.().capacity();
    return [
      ...(history ? [new TargetDisk(history, isShared, true, isNetwork, await reserve.growth())] : []),
      ...(tree ? [new TargetDisk(tree, true, false, isNetwork, () => 0)] : []),
    ].filter(({ capacity }) => Number.isFinite(capacity.freeBytes));
  }

  /**
   * The space that a step needs while it runs: the restored file, and the backup of the replaced one. Some steps
   * (`isCopied`) also put a full copy of the restored file into the history, because their source has no revision or
   * because they may run outside a transaction.
   */
  during({ step: { change, seen }, written, kept }: Cost): number {
    const isCopied = change?.stamp || change?.hardLink?.of || (this.isNetwork && seen === "");
    return this.sum(written, kept + (isCopied ? written : 0));
  }

  /**
   * The net space that a finished step takes; negative if it frees space. Restored content adds nothing to the history,
   * since the new revision references the old one's data. A source without a revision (`stamp`) is the exception.
   */
  after({ step, written, freed, kept, erased }: Cost): number {
    const inTree = (step.change?.hardLink?.of ? 0 : written) - freed;
    return this.sum(inTree, kept - erased + recordBytesOf(step) + (step.change?.stamp ? written : 0));
  }

  private sum(inTree: number, inHistory: number): number {
    return (this.hasTree ? inTree : 0) + (this.hasHistory ? inHistory : 0);
  }
}
