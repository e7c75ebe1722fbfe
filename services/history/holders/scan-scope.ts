import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { type Block, BlockKind } from "../packs/block.js";
import { mayUse, sourcesOf } from "../packs/block-sources.js";
import { isPackDamage } from "../packs/failures.js";
import { type KeyOrder, keysOf, keysWithin } from "../packs/key-order.js";
import { deltaBaseKeysOf, type Packs } from "../packs/packs.js";
import { blocksWith, type KeyRange } from "../packs/table.js";
import type { Throttle } from "../packs/throttle.js";

/** The most paths whose dependents are looked up. Each takes about 300 bytes. With more, the packs are read whole. */
const PATHS_MAX = 50_000;
/** Trees with more blocks than this, and than half of all, gain nothing from a scope. */
const FEW_BLOCKS = 16;

/**
 * The blocks of revisions that the measurement of some trees reads. Those have:
 *
 * 1. the revisions of the trees;
 * 2. their *neighbours*: the revisions with bytes in one of the same sources, which decide who shares a byte;
 * 3. the *dependents*: the paths with a delta on one of those, directly or through other dependents.
 *
 * No other revision can change a figure. The last two matter only for stored bytes.
 */
export class ScanScope {
  /** The packs that may have a revision of the trees. */
  readonly packs: ListedPack[] = [];
  /** Set if every block is read. */
  isWhole = false;
  /** The sources of the trees, for each pack that has one of their revisions. */
  private readonly sources = new Map<string, Set<number>>();
  private readonly dependents = new Set<FilePath>();
  private readonly dependentPacks = new Set<string>();
  private readonly dependentKeys = new Map<KeyOrder, KeyRange[]>();

  constructor(
    private readonly reader: Packs,
    private readonly manifest: Manifest,
    private readonly trees: readonly string[],
    private readonly throttle: Throttle,
  ) {}

  /** Call this first. Throws pack errors. */
  async find(hasStoredBytes: boolean): Promise<void> {
    let [own, all] = [0, 0];
    for (const pack of this.manifest.packs) {
      const file = await this.reader.file(pack);
      const blocks = file.blocksOf(BlockKind.revisions);
      const { length } = blocks.filter(this.inTrees(file.order));
      if (length > 0) this.packs.push(pack);
      own += length;
      all += blocks.length;
    }
    this.isWhole = this.trees.includes("") || own > Math.max(FEW_BLOCKS, all / 2);
    if (this.isWhole || !hasStoredBytes) return;
    try {
      const paths = await this.findNeighbours();
      this.isWhole = !paths || !(await this.findDependents(paths));
    } catch (error) {
      // The delta tables are only an index. If other blocks are damaged, the scan reports that.
      if (!isPackDamage(error)) throw error;
      this.isWhole = true;
    }
  }

  /** Whether the deltas of a path may need bytes of the trees. */
  isDependent(path: FilePath): boolean {
    return this.isWhole || this.dependents.has(path);
  }

  async hasDependents(pack: ListedPack): Promise<boolean> {
    return this.isWhole ? await this.hasDeltas(pack) : this.dependentPacks.has(pack.name);
  }

  /** Selects the blocks of a pack: with `isUsed` all three kinds, and otherwise those of dependents. */
  async blocksOf(pack: ListedPack, isUsed: boolean): Promise<((block: Block) => boolean) | undefined> {
    if (this.isWhole) return undefined;
    const { order } = await this.reader.file(pack);
    const inTrees = this.inTrees(order);
    const sources = this.sources.get(pack.name);
    const keys = this.dependentPacks.has(pack.name) ? this.keysOfDependents(order) : [];
    const isNeeded = (block: Block) => inTrees(block) || (sources !== undefined && mayUse(block, sources));
    return (block) => (isUsed && isNeeded(block)) || blocksWith(keys, block).length > 0;
  }

  private inTrees(order: KeyOrder): (block: Block) => boolean {
    const ranges = this.trees.flatMap((tree) => keysWithin(order, tree));
    return (block) => ranges.some(({ firstKey, lastKey }) => firstKey <= block.lastKey && block.firstKey <= lastKey);
  }

  private keysOfDependents(order: KeyOrder): KeyRange[] {
    const keys =
      this.dependentKeys.get(order) ??
      [...this.dependents]
        .map((path) => keysOf(order, path, 0))
        .sort((left, right) => (left.firstKey < right.firstKey ? -1 : 1));
    this.dependentKeys.set(order, keys);
    return keys;
  }

  private async hasDeltas(pack: ListedPack): Promise<boolean> {
    return pack.hasLoans ?? (await this.reader.hasDeltas(pack));
  }

  /** Finds the sources of the trees. Returns the paths that use them, or undefined if those are too many. */
  private async findNeighbours(): Promise<Set<FilePath> | undefined> {
    const { reader, throttle } = this;
    const hasDeltas = this.manifest.packs.some(({ hasLoans }) => hasLoans !== false);
    const paths = new Set<FilePath>();
    for (const pack of this.packs) {
      const sources = new Set<number>();
      const selects = this.inTrees((await reader.file(pack)).order);
      for await (const [, changes] of reader.changeBlocks(pack, { throttle, selects }))
        for (const change of changes)
          if (this.trees.some((tree) => isWithin(change.path, tree))) {
            this.sources.set(pack.name, sources);
            for (const source of change.bodies.flatMap(sourcesOf)) sources.add(source);
          }
      if (!hasDeltas || sources.size === 0) continue;
      const scan = { throttle, selects: (block: Block) => mayUse(block, sources) };
      for await (const [, changes] of reader.changeBlocks(pack, scan)) {
        for (const change of changes)
          if (change.bodies.flatMap(sourcesOf).some((source) => sources.has(source))) paths.add(change.path);
        if (paths.size > PATHS_MAX) return undefined;
      }
    }
    return paths;
  }

  /** False if they are too many. */
  private async findDependents(asked: Set<FilePath>): Promise<boolean> {
    for (let bases = [...asked]; bases.length > 0; ) {
      const keys = deltaBaseKeysOf(bases.map((path) => ({ path, first: 1, last: Number.MAX_SAFE_INTEGER - 1 })));
      bases = [];
      for (const pack of this.manifest.packs) {
        for (const { dependent } of (await this.hasDeltas(pack)) ? await this.reader.deltas(pack, keys) : []) {
          this.dependentPacks.add(pack.name);
          this.dependents.add(dependent.path);
          if (!asked.has(dependent.path)) bases.push(dependent.path);
          asked.add(dependent.path);
        }
        if (asked.size > PATHS_MAX) return false;
        await this.throttle.spend(0);
      }
    }
    return true;
  }
}
