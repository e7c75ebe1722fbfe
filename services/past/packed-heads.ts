import { LRUCache } from "lru-cache";
import { fromRow } from "../history/heads/entry.js";
import { entriesAtMost } from "../model/cache-limit.js";
import { eachOf } from "../model/each.js";
import { forEachInSlices } from "../model/event-loop.js";
import type { OperationId } from "../model/operation.js";
import { type FilePath, isBelow } from "../model/path.js";
import { isCaptured } from "../model/snapshot.js";
import { FIRST_MS, type Point } from "../read/query/timeline.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import type { PastDependencies } from "./dependencies.js";
import type { Node } from "./directory-merge.js";
import { isPackedBy } from "./snapshot-states.js";

const OPERATIONS_MAX = 10_000;
/** On a network volume, each block that is not cached is a round trip. */
const PARALLEL = 8;
/** No page can end within a pass, so it gives up well within the deadline of a call. */
const PASS_MS_MAX = 10_000;

/**
 * Tells from the head tables alone that a path needs no closer look at a point. An entry costs a few microseconds, and a
 * record a block of a pack. In any doubt the answer is no, and `PastTree` decides.
 */
export class PackedHeads {
  private unpacked: Promise<ReadonlySet<FilePath>> | undefined;
  /** The generation that packed an operation. An operation is packed whole, so one of its paths answers for all. */
  private readonly generations = new LRUCache<OperationId, Promise<number | undefined>>(entriesAtMost(OPERATIONS_MAX));

  constructor(private readonly parts: Pick<PastDependencies, "archive" | "journals">) {}

  /** Precedes a walk whose rows go to `validAt`. `points` are all that it compares; undefined is the live tree. */
  async prepare(points: readonly (Point | undefined)[]): Promise<void> {
    // A snapshot has only what is packed.
    if (!points.every((point) => point?.snapshot) && this.parts.archive.allows("headTables"))
      await this.unpackedPaths();
  }

  /** The entries of those nodes whose packed head is their revision at all `points`, or their newest for undefined. */
  async validAt(nodes: readonly Node[], points: readonly (Point | undefined)[]): Promise<Map<Node, HeadEntry>> {
    const unpacked = await this.unpacked;
    const heads = new Map<Node, HeadEntry>();
    // The volume has got its head tables during the walk.
    if (!unpacked && !points.every((point) => point?.snapshot)) return heads;
    await forEachInSlices(nodes, (node) => {
      const entry = node.row && fromRow(node.row);
      // The service makes and removes parents without a revision.
      if (entry && !unpacked?.has(entry.path) && (entry.type === "directory" || !node.hasBelow)) heads.set(node, entry);
    });
    for (const point of points.filter((each) => each !== undefined)) {
      // A snapshot has all changes of an operation or none. At a time, the last capture of each path counts, too.
      const groups = Map.groupBy(heads, ([, { operation, path }]) => (point.snapshot ? operation : path));
      await eachOf(groups.values(), PARALLEL, async (group) => {
        if (!(await this.isOf(group[0]![1], point))) for (const [node] of group) heads.delete(node);
      });
    }
    return heads;
  }

  /** Call it before the head tables are read: what leaves the journals meanwhile is in the tables by then. */
  private unpackedPaths(): Promise<ReadonlySet<FilePath>> {
    this.unpacked ??= this.parts.journals.unpacked.paths().then((paths) => new Set(paths));
    return this.unpacked;
  }

  /** The newest change of `path` when this object was first asked, or a later one; undefined unless that is packed. */
  private async entryOf(path: FilePath | ""): Promise<HeadEntry | undefined> {
    const { archive } = this.parts;
    if (path === "" || !archive.allows("headTables")) return undefined;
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
  async heldNothing({ path, live }: Node, point: Point): Promise<boolean> {
    const entry = await this.entryOf(path);
    return entry !== undefined && !(live && entry.type === "nothing") && (await this.leftNothing(entry, point));
  }

  /** Whether nothing lay below a directory at `point`, by one pass over the tables. It ends at the first doubt. */
  async heldNothingBelow({ path, live }: Node, point: Point, signal: AbortSignal): Promise<boolean> {
    const { archive, journals } = this.parts;
    // Only a walk finds live files without a history.
    if (live || !archive.allows("headTables")) return false;
    const untilMs = performance.now() + PASS_MS_MAX;
    const generation = await archive.refresh();
    const isEmpty = async (): Promise<boolean> => {
      for await (const entry of archive.headsIn(path, path))
        if (signal.aborted || performance.now() > untilMs || !(await this.leftNothing(entry, point))) return false;
      return true;
    };
    if (!(await isEmpty().catch(ignoreDamage))) return false;
    // A snapshot has only what is packed.
    if (point.snapshot) return true;
    const isUnpacked = (await journals.unpacked.paths()).some((each) => isBelow(each, path));
    return !isUnpacked && archive.generation === generation;
  }

  /** Whether the path was deleted by then, or was first made afterwards. */
  private async leftNothing(entry: HeadEntry, point: Point): Promise<boolean> {
    if (entry.type === "nothing") return await this.isOf(entry, point);
    if (entry.revision !== 1) return false;
    const { snapshot, operation, timeMs, askedMs } = point;
    if (snapshot)
      return (
        isCaptured(snapshot, entry.path) && (await this.isIn(entry, snapshot.generation).catch(ignoreDamage)) === false
      );
    // A captured file is dated by its change time, and may have replaced another one.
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
