import { LRUCache } from "lru-cache";
import { fromRow } from "../history/heads/entry.js";
import { isPackedBy } from "../history/manifest/manifests.js";
import { eachOf } from "../model/async/each.js";
import { yieldIfDue } from "../model/async/event-loop.js";
import { entriesAtMost } from "../model/cache-limit.js";
import type { OperationId } from "../model/operation.js";
import { type FilePath, isBelow } from "../model/paths/path.js";
import { isCaptured } from "../model/snapshot.js";
import { FIRST_MS, type Point } from "../read/query/timeline.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import type { PastDependencies } from "./dependencies.js";
import type { PathNode } from "./directory-merge.js";

const OPERATIONS_MAX = 10_000;
/** How many lookups run concurrently. This hides the latency of reading uncached blocks from a network volume. */
const PARALLEL = 8;
/**
 * The time limit of the scan in `heldNothingBelow`. A listing cannot return a page during that scan, so the limit is
 * well below the deadline of a call.
 */
const PASS_MS_MAX = 10_000;

/**
 * A fast path for finding what paths held at a point (a past time or a snapshot). It uses the head tables, the sorted
 * index of each path's newest packed revision (its head entry). Reading a head entry takes a few microseconds, whereas
 * reading a record takes a whole pack block.
 *
 * Answers are conservative. In any doubt a method returns false or omits the path, and `PastTree` decides from the
 * records.
 */
export class PackedHeads {
  private unpacked: Promise<ReadonlySet<FilePath>> | undefined;
  /**
   * Caches the manifest generation in which each operation was packed. All changes of an operation are packed together,
   * so a lookup for one of its paths serves the others.
   */
  private readonly generations = new LRUCache<OperationId, Promise<number | undefined>>(entriesAtMost(OPERATIONS_MAX));

  constructor(private readonly parts: Pick<PastDependencies, "archive" | "journals">) {}

  /**
   * Scans the journals for paths with unpacked changes, whose head entries are therefore outdated. Call it before
   * starting the walk whose nodes are passed to `validAt`. In `points`, undefined stands for the live tree.
   */
  async prepare(points: readonly (Point | undefined)[]): Promise<void> {
    // A snapshot contains only packed changes, so the journals do not matter for it.
    if (!points.every((point) => point?.snapshot)) await this.unpackedPaths();
  }

  /**
   * Returns each node's head entry, if that entry was the path's revision at every one of `points`. Other nodes are
   * omitted. An undefined point means now.
   */
  async validAt(nodes: readonly PathNode[], points: readonly (Point | undefined)[]): Promise<Map<PathNode, HeadEntry>> {
    const unpacked = await this.unpacked;
    const heads = new Map<PathNode, HeadEntry>();
    // Without a scan of the journals, any head entry may be outdated.
    if (!unpacked && !points.every((point) => point?.snapshot)) return heads;
    await yieldIfDue();
    for (const node of nodes) {
      const entry = node.row && fromRow(node.row);
      // Omit paths with unpacked changes. Also omit a path such as `a` whose head is not a directory, if the history
      // has a path such as `a/b`. Writing `a/b` may have made `a` a directory without giving it a revision.
      if (entry && !unpacked?.has(entry.path) && (entry.type === "directory" || !node.hasBelow)) heads.set(node, entry);
    }
    for (const point of points.filter((each) => each !== undefined)) {
      // Group the entries that must get the same answer, and check one of each group. A snapshot has all changes of an
      // operation or none, so group by operation. If the point is a time, the answer also depends on when the path was
      // last captured, so each path is its own group.
      const groups = Map.groupBy(heads, ([, { operation, path }]) => (point.snapshot ? operation : path));
      await eachOf(groups.values(), PARALLEL, async (group) => {
        if (!(await this.isOf(group[0]![1], point))) for (const [node] of group) heads.delete(node);
      });
    }
    return heads;
  }

  /**
   * Returns the paths with changes in the journals. Call it before reading the head tables. In the other order, a
   * change that is compacted between the two reads would be seen in neither.
   */
  private unpackedPaths(): Promise<ReadonlySet<FilePath>> {
    this.unpacked ??= this.parts.journals.unpacked.paths().then((paths) => new Set(paths));
    return this.unpacked;
  }

  /**
   * Returns the head entry of `path`. Undefined if the path had unpacked changes when this object scanned the journals.
   * Changes made after that scan may be missed.
   */
  private async entryOf(path: FilePath | ""): Promise<HeadEntry | undefined> {
    const { archive } = this.parts;
    if (path === "") return undefined;
    return (await this.unpackedPaths()).has(path) ? undefined : await archive.headOf(path).catch(ignoreDamage);
  }

  /** Whether `entry` is the revision of its path at `point`. */
  private async isOf(entry: HeadEntry, point: Point): Promise<boolean> {
    if (point.snapshot) return (await this.isIn(entry, point.snapshot.generation).catch(ignoreDamage)) === true;
    if (entry.operation === point.operation?.operation) return true;
    const { foundMs = point.timeMs } = (await point.captures?.of(entry.path)) ?? {};
    return FIRST_MS <= entry.timeMs && entry.timeMs < point.timeMs && entry.timeMs <= foundMs;
  }

  /** Whether the path itself held nothing at `point`. */
  async heldNothing({ path, live }: PathNode, point: Point): Promise<boolean> {
    const entry = await this.entryOf(path);
    return entry !== undefined && !(live && entry.type === "nothing") && (await this.leftNothing(entry, point));
  }

  /**
   * Whether a directory was provably empty at `point`. Scans the head tables, and stops at the first entry in doubt.
   */
  async heldNothingBelow({ path, live }: PathNode, point: Point, signal: AbortSignal): Promise<boolean> {
    const { archive, journals } = this.parts;
    // A live directory may contain files without a history. The head tables lack those, so they cannot prove it empty.
    if (live) return false;
    const untilMs = performance.now() + PASS_MS_MAX;
    const generation = await archive.refresh();
    const isEmpty = async (): Promise<boolean> => {
      for await (const entry of archive.headsIn(path, path))
        if (signal.aborted || performance.now() > untilMs || !(await this.leftNothing(entry, point))) return false;
      return true;
    };
    if (!(await isEmpty().catch(ignoreDamage))) return false;
    // A snapshot contains only packed changes, so the journals do not matter for it.
    if (point.snapshot) return true;
    const isUnpacked = (await journals.unpacked.paths()).some((each) => isBelow(each, path));
    return !isUnpacked && archive.generation === generation;
  }

  /**
   * Whether `entry` proves that its path did not exist at `point`: the path was deleted earlier, or first created
   * later.
   */
  private async leftNothing(entry: HeadEntry, point: Point): Promise<boolean> {
    if (entry.type === "nothing") return await this.isOf(entry, point);
    if (entry.revision !== 1) return false;
    const { snapshot, operation, timeMs, askedMs } = point;
    if (snapshot)
      return (
        isCaptured(snapshot, entry.path) && (await this.isIn(entry, snapshot.generation).catch(ignoreDamage)) === false
      );
    // The first revision proves that the path was empty before only if the service itself created the file. A captured
    // file may have replaced an earlier file that was never recorded.
    const isOwn = entry.type !== "directory" && entry.ctimeNs === 0n && entry.firstTimeMs === entry.timeMs;
    return isOwn && timeMs < entry.timeMs && entry.timeMs <= askedMs && entry.operation !== operation?.operation;
  }

  /** Whether the manifest of `generation` had the change of `entry`; undefined if its record is lost. */
  private async isIn(entry: HeadEntry, generation: number): Promise<boolean | undefined> {
    const { archive } = this.parts;
    if (isPackedBy(archive.manifests.known.manifest, entry.operation, generation)) return true;
    const reading =
      this.generations.get(entry.operation) ??
      archive.changeAt(entry).then((found) => found && (found.generation ?? 0));
    this.generations.set(entry.operation, reading);
    const packedIn = await reading;
    return packedIn === undefined ? undefined : packedIn <= generation;
  }
}
