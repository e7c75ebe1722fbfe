import { historyOf, sharesSpace } from "../../volume/history-root.js";
import type { Capacity } from "../../volume/volume.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type Cost, recordBytesOf } from "./cost.js";

/** A file system that a restore writes to. The tree and the history share one, unless `historyRoot` parts them. */
export class TargetDisk {
  private constructor(
    readonly capacity: Capacity,
    readonly hasTree: boolean,
    readonly hasHistory: boolean,
    private readonly isNetwork: boolean,
    /** How much the reserve will still take once the volume is nearly full and has a pack of this size. */
    readonly reserveGrowth: (packBytes: number) => number,
  ) {}

  /** Those that tell their size. The `spilledBytes` of a planner count as free: they are gone before the first step. */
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
   * What a step needs until it has ended. Outside a transaction, a restored file is also an object until it is
   * packed.
   */
  during({ step: { change, seen }, written, kept }: Cost): number {
    const isCopied = change?.stamp || change?.hardLink?.of || (this.isNetwork && seen === "");
    return this.sum(written, kept + (isCopied ? written : 0));
  }

  /** What a step takes for good; negative if it frees space. A restored revision is a reference to its source. */
  after({ step, written, freed, kept, erased }: Cost): number {
    const inTree = (step.change?.hardLink?.of ? 0 : written) - freed;
    return this.sum(inTree, kept - erased + recordBytesOf(step) + (step.change?.stamp ? written : 0));
  }

  private sum(inTree: number, inHistory: number): number {
    return (this.hasTree ? inTree : 0) + (this.hasHistory ? inHistory : 0);
  }
}
