import { ulid } from "ulid";
import type { History } from "../../history/history.js";
import { newestState } from "../../history/snapshots/captured-states.js";
import type { CapturedTree } from "../../model/captured-state.js";
import { excludesFor } from "../../model/exclude.js";
import { type FilePath, isBelow, isWithin } from "../../model/path.js";
import { datedName, type Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { isFull } from "../../volume/spending.js";
import type { Captures } from "../engine/captures.js";
import type { Difference } from "../engine/difference.js";
import type { Item } from "../engine/item.js";
import type { CaptureRequest, CaptureSummary, Found, Whole } from "../engine/outcome.js";
import { noRoom } from "../engine/room.js";
import type { ScheduleStore } from "../schedule-store.js";
import type { Alarms } from "./alarms.js";
import { holdsFile, LossCounter, type LossesDependencies } from "./losses.js";
import { afterQuiet, beginningOf, precautionsOf, withinLimit } from "./precautions.js";

/** How long a precaution waits for the next capture of a tree without a schedule. A nightly job is in time. */
const UNSCHEDULED_MS = 36 * 3_600_000;
/** A file of the service whose change time is this close to its record is as it was published. */
const PUBLISHED_MS_MAX = 1_000;

export interface AlarmLimits {
  readonly alarmPercent: number;
  readonly alarmFilesMin: number;
}

export type LookoutDependencies = LossesDependencies & {
  readonly captures: Pick<Captures, "capture" | "estimate">;
  readonly history: History;
  readonly warn: (what: string, error: unknown) => void;
};

/** A tree whose losses a capture may store: its own, and each scheduled one above or below that. */
interface Watched {
  readonly tree: FilePath | "";
  readonly exclude: readonly string[];
  readonly intervalMs: number | undefined;
  /** The precautions from before the walk. */
  readonly earlier: readonly number[];
  own?: Snapshot;
  /** The files that this capture has found changed or deleted, and all that the tree has at least. */
  lost: number;
  files: number;
}

/**
 * Runs every capture, and raises the alarm (docs/internals/capture.md):
 *
 *     walk       finds what differs, and stores nothing
 *     precaution if files of the history seem changed, a snapshot keeps the history as it is
 *     capture    stores what the walk has found
 *     judge      counts the losses since each precaution of the tree, and opens an alarm or lets precautions go
 */
export class Lookout {
  private readonly losses: LossCounter;

  constructor(
    private readonly dependencies: LookoutDependencies,
    private readonly schedules: Pick<ScheduleStore, "all">,
    private readonly alarms: Alarms,
    private readonly limits: AlarmLimits,
  ) {
    this.losses = new LossCounter(dependencies);
  }

  /** As `Captures.capture`. */
  async capture(request: CaptureRequest): Promise<CaptureSummary & Whole> {
    const { captures, warn } = this.dependencies;
    const { signal, id: captureId = "" } = request;
    const { watched, found } = await this.prepare(request).catch((error: unknown) => {
      throw isFull(error) ? noRoom(error) : error;
    });
    const onItem = (item: Difference): void => {
      if ((item.state === "changed" || item.state === "deleted") && item.type !== "directory")
        for (const each of watched) each.lost += Number(isWithin(item.path, each.tree));
      request.onItem?.(item);
    };
    const summary = await captures.capture({ ...request, found, onItem }).catch(async (error: unknown) => {
      // What it has stored may be damage enough. After an abort, the next capture judges that.
      for (const each of signal?.aborted ? [] : watched)
        await this.judge(each, captureId, signal).catch((cause) => warn("a failed capture cannot be judged", cause));
      throw error;
    });
    for (const each of watched) if (!(await this.judge(each, captureId, signal))) await this.relax(each);
    return summary;
  }

  private async prepare(request: CaptureRequest): Promise<{ watched: Watched[]; found: Found | undefined }> {
    const { captures, history } = this.dependencies;
    if (this.limits.alarmPercent === 0 || !(await history.tryExactTrees(request.signal)))
      return { watched: [], found: request.found };
    const watched = await this.watchedBy(request);
    const found = request.found ?? (await captures.estimate(request, true)).found;
    for (const each of watched)
      if (await this.isInDanger(each, request.tree, found)) each.own = await this.takePrecaution(each, request.signal);
    return { watched, found };
  }

  /** The outermost first: its alarm stands for those in it. */
  private async watchedBy({ tree, exclude = [] }: CaptureRequest): Promise<Watched[]> {
    const trees = new Map([[tree, { exclude, intervalMs: undefined as number | undefined }]]);
    for (const { schedule } of await this.schedules.all())
      if (schedule && (isWithin(schedule.request.path, tree) || isWithin(tree, schedule.request.path)))
        trees.set(schedule.request.path, { exclude: schedule.request.exclude, intervalMs: schedule.intervalMs });
    const all = await this.dependencies.history.snapshots();
    const watched: Watched[] = [];
    for (const [each, rest] of [...trees].sort(([left], [right]) => left.length - right.length)) {
      const earlier = isWithin(each, tree) ? precautionsOf(all, each).map(({ id }) => id) : [];
      if (!(await this.alarms.covers(each))) watched.push({ tree: each, ...rest, earlier, lost: 0, files: 0 });
    }
    return watched;
  }

  /** Fewer losses in one capture are everyday work, and never the beginning of an accident. */
  private calmMax(files: number): number {
    return Math.max(this.limits.alarmFilesMin / 10, this.thresholdOf(files) / 1_000);
  }

  private thresholdOf(files: number): number {
    return Math.max(this.limits.alarmFilesMin, (files * this.limits.alarmPercent) / 100);
  }

  private async isInDanger({ tree, intervalMs }: Watched, captured: string, found: Found | undefined) {
    if (!found) return await this.losses.hasFiles(tree);
    const suspects = found.items.filter((item) => isSuspect(item) && isWithin(item.path, tree));
    if (suspects.length === 0) return false;
    const isTooSmall = isWithin(tree, captured) && found.unchanged + found.items.length < this.limits.alarmFilesMin;
    if (suspects.length >= this.calmMax(0) && !isTooSmall) return true;
    const wasFile = suspects.some(({ path }) => path === tree);
    return (!wasFile || intervalMs !== undefined) && (await this.losses.isTakenAway(tree));
  }

  private async takePrecaution(watched: Watched, signal: AbortSignal | undefined) {
    const { tree: path, exclude } = watched;
    const { history } = this.dependencies;
    // Only where a capture has looked does a path without a revision prove that nothing was there.
    const last = await this.lastWhole(watched);
    const inTree = (last?.uncaptured ?? [path]).flatMap((each) =>
      isWithin(each, path) ? each : isWithin(path, each) ? path : [],
    );
    const precaution = {
      name: datedName("before", Date.now(), ulid()),
      path,
      exclude: [...new Set([...exclude, ...(last ? excludesFor(path, last.path, last.exclude) : [])])],
      hasCapture: last !== undefined,
      uncaptured: inTree,
      leftOut: last && (last.path === path || inTree.length > 0) ? last.leftOut : 0,
      role: { is: "precaution" } as const,
    };
    return await history.snapshotting.createOwn(precaution, (all) => withinLimit(all, path), signal);
  }

  /** The newest complete capture that has seen the tree. That of its schedule comes before one that has excluded more. */
  private async lastWhole({ tree, exclude, intervalMs }: Watched) {
    const seeing: CapturedTree[] = [];
    for (const each of await this.dependencies.history.captures())
      if (!(isBelow(tree, each.path) && (await globsOf(each).excludesAllBelow(tree)))) seeing.push(each);
    const asScheduled = seeing.filter(
      (each) => intervalMs !== undefined && each.path === tree && each.exclude.every((one) => exclude.includes(one)),
    );
    return newestState(asScheduled, tree) ?? newestState(seeing, tree);
  }

  /** True if it has opened an alarm. */
  private async judge(watched: Watched, captureId: string, signal: AbortSignal | undefined): Promise<boolean> {
    const { tree } = watched;
    const precautions = await this.alarms.precautionsToJudge(tree);
    const [oldest] = precautions;
    if (!oldest || (await this.alarms.covers(tree))) return false;
    const isGone = await this.losses.isTakenAway(tree);
    const bounds = await this.losses.bounds(oldest, signal);
    watched.files = bounds.files;
    const least = this.thresholdOf(bounds.files);
    if (!isGone && (bounds.lost < least || !(await this.losses.mayHaveLost(oldest, least, signal)))) return false;
    for (const [at, precaution] of [...precautions.entries()].reverse()) {
      const since = await this.losses.count(precaution, signal);
      if (since.deleted + since.rewritten < (isGone ? 1 : this.thresholdOf(since.files))) continue;
      const good = beginningOf(precautions, at);
      const losses = good === precaution ? since : await this.losses.count(good, signal);
      await this.alarms.open(good, { ...losses, isGone, captureId, timeMs: Date.now() });
      return true;
    }
    return false;
  }

  private async relax({ tree, own, earlier, lost, files, intervalMs }: Watched): Promise<void> {
    if (!own && earlier.length === 0) return;
    const lifetimeMs = UNSCHEDULED_MS + 2 * (intervalMs ?? 0);
    const quiet = { tree, own: own?.id, earlier, isCalm: lost < this.calmMax(files), nowMs: Date.now(), lifetimeMs };
    await this.dependencies.history.snapshotting.revise((all) => afterQuiet(all, quiet));
  }
}

/** Whether a file of the history may have another content, or none. */
function isSuspect({ verdict, head, walked }: Item): boolean {
  if (verdict !== "open" || !head || !holdsFile(head)) return false;
  const stat = walked?.stat;
  if (!stat || head.ctimeNs !== 0n || head.inode !== stat.inode || head.mtimeNs !== stat.mtimeNs) return true;
  const sinceMs = Number(stat.ctimeNs / 1_000_000n) - head.timeMs;
  return sinceMs > PUBLISHED_MS_MAX || (stat.type === "file" && stat.sizeBytes !== head.sizeBytes);
}
