import type { History } from "../../history/history.js";
import { memory } from "../../memory/budget.js";
import { batchesOf } from "../../model/async/each.js";
import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { type Items, repeatable } from "../../model/async/sequences.js";
import { type FilePath, isWithin, treesAbove } from "../../model/paths/path.js";
import { leavesNothing } from "../../model/record.js";
import { type OpenAlarm, openAlarmsIn } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
import type { Captures } from "../engine/captures.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import type { Item } from "../engine/item.js";
import { differenceKeyOf, type LossFiles, REBUILT } from "../engine/loss-files.js";
import type { CaptureRequest, WalkResult } from "../engine/outcome.js";
import { isTreeGone } from "../gone.js";
import type { MoveDependencies } from "../verdicts/crossing-moves.js";
import { holdsFile, type MoveCandidate, MoveCandidates } from "../verdicts/move-candidates.js";
import { DELETION } from "../verdicts/verdict.js";
import { type AssessedTree, accidentOf, EMPTIED_FILES_MIN } from "./accident.js";
import type { Alarms } from "./alarms.js";
import { CaptureFilter } from "./capture-filter.js";
import { type ClassifierDependencies, isSuspect, LossClassifier, type Suspect } from "./loss-classifier.js";
import type { AlarmLimits } from "./loss-counter.js";
import { asNeededBy, takeProvisionalSnapshot } from "./provisional-snapshots.js";
import { hasLasting, isFew, isReported, STRAY_MAX, totalOf } from "./rounds.js";
import { LossTally } from "./tally.js";

/** How many possibly lost files are classified with one read of the manifest and the batons. */
const BATCH = 2048;

export interface AssessmentDependencies extends ClassifierDependencies {
  readonly revisions: CaptureDependencies["revisions"] & MoveDependencies["revisions"];
  readonly captures: Pick<Captures, "capture" | "estimate" | "comparison" | "walk" | "hasHistory">;
  readonly history: History;
  readonly files: LossFiles;
  readonly alarms: Pick<Alarms, "open" | "detailsOf" | "scopesAt" | "suspectsAmong">;
  readonly limits: AlarmLimits;
  readonly wallMs: () => number;
}

/** A tree whose losses a capture counts: the captured tree, or a scheduled tree above or below it. */
export interface WatchedTree {
  readonly path: FilePath | "";
  readonly exclude: readonly string[];
  /** The interval of the tree's capture schedule, or 0 if the tree has no schedule. */
  readonly intervalMs: number;
  /** Set for the link or the served release of a deployed path. */
  readonly isDeployed?: boolean;
}

/** What the walk has seen of a watched tree. */
interface Seen extends WatchedTree {
  /** The number of files in the tree according to the history. Infinite if the walk covers only a part of the tree. */
  files: number;
  isEmpty: boolean;
  hasSuspects: boolean;
}

export function loadTally(dependencies: AssessmentDependencies, { path, intervalMs }: WatchedTree): Promise<LossTally> {
  const { files, history, limits, wallMs } = dependencies;
  const timing = { nowMs: wallMs(), intervalMs, alarmFilesMin: limits.alarmFilesMin };
  return LossTally.load(files, path, async () => await (await history.catalog()).snapshotsOf(path), timing);
}

export const treesOverlap = (one: string, other: string): boolean => isWithin(one, other) || isWithin(other, one);

/**
 * Counts the deleted and damaged files that one walk has found, adds them to each tree's persistent tally, and opens an
 * alarm if they exceed a threshold. It stores no file content.
 */
export class LossAssessment implements Disposable {
  readonly filter = new CaptureFilter();
  /** The total size of the lost files whose deletion or damage is not captured yet. */
  pendingBytes = 0;
  /**
   * For each tree, the version of its tally at the end of this assessment. `CaptureGuard` compares it later, to detect
   * that a concurrent capture has changed the tally.
   */
  readonly versions = new Map<string, string>();
  /** The same at the start of this assessment. */
  readonly loadedVersions = new Map<string, string>();
  readonly beganMs: number;
  private readonly moveCandidates = new MoveCandidates();
  private readonly classifier: LossClassifier;
  private readonly trees: Seen[];
  private readonly treesWith: (path: string) => readonly Seen[];
  private readonly drawn = memory.draw("judgement", 0);

  /** `watched` has the outermost tree first. A partial assessment sees only some files of a walk from `beganMs`. */
  constructor(
    private readonly dependencies: AssessmentDependencies,
    private readonly request: CaptureRequest,
    watched: readonly WatchedTree[],
    { isPartial = false, beganMs = Date.now() } = {},
  ) {
    this.beganMs = beganMs;
    this.classifier = new LossClassifier(dependencies, this.moveCandidates, { ...request, beganMs }, isPartial);
    this.trees = watched.map((each) => {
      const isWhole = !isPartial && isWithin(each.path, request.tree);
      return { ...each, files: isWhole ? 0 : Infinity, isEmpty: isWhole, hasSuspects: false };
    });
    this.treesWith = finderOf(this.trees);
  }

  /** The callback that the walk calls for each entry. */
  readonly see = (item: Item): void => {
    const stat = item.walked?.stat;
    if (stat && stat.type !== "directory") this.moveCandidates.see(stat);
    if (stat?.type === "file" && item.verdict === "open")
      this.moveCandidates.add({ ...stat, path: item.path, isNew: !holdsFile(item.head) });
    if (item.verdict === "open") this.filter.add(item);
    for (const tree of this.treesWith(item.path)) {
      tree.files += Number(holdsFile(item.head));
      tree.hasSuspects ||= isSuspect(item);
      if (stat && stat.type !== "directory" && stat.sizeBytes > 0) tree.isEmpty = false;
    }
    this.drawn.resize(this.moveCandidates.size + this.filter.size);
  };

  /** Counts the losses, and opens the alarms. Call this after the walk. */
  async run(found: WalkResult | undefined): Promise<void> {
    const { trees, open } = await this.counted(found);
    const arrivals = repeatable(() => this.arrivals(found));
    const alarmed: WatchedTree[] = [];
    for (const tree of trees) {
      // Avoid two alarms for one accident. If an enclosing tree has just opened an alarm, and this tree is empty or has
      // more than a few new losses, that alarm reports them, so reset this tree's tally. Otherwise assess this tree on
      // its own.
      const isHit = tree.isEmpty || !isFew(totalOf(tree.tally.fresh.counts), tree.tally.timing);
      if (isHit && (await isCoveredBy(alarmed, tree.path))) {
        await tree.tally.dismiss();
        await this.save(tree);
      } else if (await this.judge(tree, open, arrivals)) alarmed.push(tree);
      this.versions.set(tree.path, tree.tally.version);
    }
  }

  /** Counts the losses among `items`, and opens no alarm. */
  async record(items: Item[]): Promise<void> {
    await forEachInSlices(items, this.see);
    for (const tree of (await this.counted({ items, unchanged: 0 })).trees) {
      await this.addRound(tree);
      this.versions.set(tree.path, tree.tally.version);
    }
  }

  [Symbol.dispose](): void {
    this.drawn[Symbol.dispose]();
  }

  private async counted(found: WalkResult | undefined) {
    const { dependencies } = this;
    const outermost = this.trees.find(({ path }) => isWithin(this.request.tree, path))?.path ?? this.request.tree;
    const open = openAlarmsIn(await (await dependencies.history.catalog()).goodStates(outermost));
    const trees: (Seen & AssessedTree)[] = [];
    for (const tree of this.trees) {
      const isGone = tree.hasSuspects && (await this.isTakenAway(tree));
      const tally = await loadTally(dependencies, tree);
      this.loadedVersions.set(tree.path, tally.version);
      trees.push({ ...tree, tally, isGone });
    }
    if (trees.some(({ hasSuspects }) => hasSuspects)) await this.count(trees, open, found);
    return { trees, open };
  }

  /** Adds the new losses to the tallies. */
  private async count(
    trees: readonly (Seen & AssessedTree)[],
    open: readonly OpenAlarm[],
    found: WalkResult | undefined,
  ) {
    const { dependencies, request, classifier } = this;
    const rebuilt = (await dependencies.files.read(REBUILT))?.table;
    // Also load the tallies of other overlapping trees with an open alarm, so that a loss which such an alarm has
    // reported is not counted again.
    const others: LossTally[] = [];
    for (const path of new Set(open.map(({ good }) => good.path)))
      if (treesOverlap(path, request.tree) && !trees.some((each) => each.path === path))
        others.push(await loadTally(dependencies, { path, exclude: [], intervalMs: 0 }));
    const treesWith = finderOf(trees);
    for await (const suspects of batchesOf(this.suspects(found), BATCH)) {
      request.signal?.throwIfAborted();
      const unknown = new Map<Suspect, typeof trees>();
      for (const suspect of suspects) {
        await yieldIfDue();
        if (rebuilt?.has(differenceKeyOf(suspect.head, suspect.walked?.stat))) continue;
        const lacking = treesWith(suspect.path).filter(({ tally }) => !tally.recognizes(suspect));
        if (lacking.length > 0 && !others.some((tally) => tally.recognizes(suspect))) unknown.set(suspect, lacking);
        else this.noteDamage(suspect, classifier.successorOf(suspect));
      }
      for (const [suspect, { damage, at }] of await classifier.of([...unknown.keys()])) {
        await yieldIfDue();
        if (damage) this.noteDamage(suspect, at);
        for (const { path, tally, isGone } of unknown.get(suspect) ?? [])
          if (damage || isGone || (at && !isWithin(at, path))) tally.add(suspect, damage ?? DELETION, at);
      }
      this.drawn.resize(
        trees.reduce((sum, { tally }) => sum + tally.size, this.moveCandidates.size + this.filter.size),
      );
    }
  }

  /** Yields the possibly lost files. It walks the tree again only if the first walk's result was too large to keep. */
  private async *suspects(found: WalkResult | undefined): AsyncGenerator<Suspect> {
    for await (const items of found ? [found.items] : this.dependencies.captures.walk(this.request))
      for (const item of items) if (isSuspect(item) && this.filter.has(item.path)) yield item;
  }

  /** Yields the new and changed files and links, in the same way. */
  private async *arrivals(found: WalkResult | undefined): AsyncGenerator<MoveCandidate> {
    for await (const items of found ? [found.items] : this.dependencies.captures.walk(this.request))
      for (const { path, head, verdict, walked } of items)
        if (verdict === "open" && walked?.stat && walked.stat.type !== "directory")
          yield { ...walked.stat, path, isNew: !holdsFile(head) };
  }

  private noteDamage({ path, head }: Suspect, successor: string | undefined): void {
    this.pendingBytes += head.sizeBytes;
    this.filter.addDamage(path);
    if (successor) this.filter.addDamage(successor);
  }

  /** Opens an alarm if the tree's losses exceed a threshold, and returns whether they do. */
  private async judge(
    tree: Seen & AssessedTree,
    open: readonly OpenAlarm[],
    arrivals: Items<MoveCandidate>,
  ): Promise<boolean> {
    const { alarms, wallMs } = this.dependencies;
    const { signal, id: captureId = "" } = this.request;
    const { tally, isGone } = tree;
    const isSaved = await this.addRound(tree);
    // Go on only if there is an unreported round (the losses that one capture has found) since which no capture has
    // finished. That is normally the round just added. It may also come from a capture that died before opening its
    // alarm.
    if (!tally.rounds.some((round) => round.captures === 0 && !isReported(round))) return false;
    const accident = await accidentOf(this.dependencies, tree, arrivals, signal);
    if (!accident) return false;
    const { deleted, rewritten } = accident.losses;
    const last = open.findLast(({ good }) => good.path === tree.path)?.finding;
    // If the tally cannot be saved, each capture finds the same losses again. Do not repeat the alarm for them.
    if (isSaved || last?.deleted !== deleted || last.rewritten !== rewritten)
      await alarms.open(accident, { ...accident.losses, isGone, captureId, timeMs: wallMs() }, open);
    return true;
  }

  /** Makes the new losses a round, if they need a snapshot. Returns false if that round could not be saved. */
  private async addRound(tree: Seen & AssessedTree): Promise<boolean> {
    if (!this.needsProvisionalSnapshot(tree)) return true;
    await tree.tally.addRound(await takeProvisionalSnapshot(this.dependencies.history, tree, this.request.signal));
    return await this.save(tree);
  }

  /**
   * Whether to snapshot the tree before the new losses are stored, because they may be mass damage or its beginning.
   */
  private needsProvisionalSnapshot({ tally, files, intervalMs, isGone, isEmpty }: Seen & AssessedTree): boolean {
    const { alarmFilesMin } = this.dependencies.limits;
    const { counts } = tally.fresh;
    const lost = totalOf(counts);
    if (lost === 0) return false;
    // The losses may lie outside the tree that an open alarm restores.
    if (lost > counts.edited && tally.rounds.some((round, at) => isReported(round) && tally.isRecent(at))) return true;
    if (isGone || lost + tally.unreported >= Math.min(alarmFilesMin, isEmpty ? EMPTIED_FILES_MIN : Infinity))
      return true;
    // Losses are suspicious if files were emptied or corrupted (`hasLasting`), or were deleted or replaced. A tree
    // without a schedule may have STRAY_MAX losses of the latter kinds: a user may have deleted a file and run this
    // capture in order to purge the file, and a snapshot would block that purge.
    const isOdd = hasLasting(counts) || lost - counts.edited > (intervalMs > 0 ? 0 : STRAY_MAX);
    if (files + tally.unreported >= alarmFilesMin) return isOdd || !isFew(lost, tally.timing);
    // The tree has fewer than `alarmFilesMin` files, so it gets an alarm only if it is emptied. Therefore only deleted
    // and emptied files matter here, and damage that may precede their deletion.
    const removedMin = intervalMs > 0 ? 1 : EMPTIED_FILES_MIN;
    return (
      files >= EMPTIED_FILES_MIN &&
      (counts.deleted + counts.emptied >= removedMin || counts.ruined > 0 || counts.replaced >= EMPTIED_FILES_MIN)
    );
  }

  /** Saves the tally. Returns false instead of throwing on a full volume, since the alarm must still open. */
  private async save({ path, tally }: WatchedTree & AssessedTree): Promise<boolean> {
    try {
      await tally.save();
      const isUnused = (id: number): boolean => tally.endMsOf(id) === undefined;
      if ([...tally.snapshotIds].some(isUnused))
        await this.dependencies.history.snapshotting.revise(path, (all) => asNeededBy(all, path, tally));
      return true;
    } catch (error) {
      if (isFull(error)) return false;
      throw error;
    }
  }

  /** Whether another program has removed the whole tree. A single file qualifies only if scheduled or deployed. */
  private async isTakenAway({ path, intervalMs, isDeployed = false }: WatchedTree): Promise<boolean> {
    if (path === "" || !(await isTreeGone(this.dependencies.volume, path))) return false;
    const change = (await this.dependencies.revisions.head(path))?.change;
    return (
      !change ||
      (change.content ? intervalMs > 0 || isDeployed : change.captured !== undefined || !leavesNothing(change))
    );
  }
}

/** Returns a function that finds the trees which hold a path. A capture may have thousands of schedules below it. */
function finderOf<Tree extends WatchedTree>(trees: readonly Tree[]): (path: string) => readonly Tree[] {
  // Nearly every capture has one tree, and asks for each of its files.
  if (trees.length === 1) return (path) => (isWithin(path, trees[0]!.path) ? trees : []);
  const byPath = Map.groupBy(trees, ({ path }): string => path);
  return (path) => [path, ...treesAbove(path)].reverse().flatMap((each) => byPath.get(each) ?? []);
}

async function isCoveredBy(trees: readonly WatchedTree[], path: string): Promise<boolean> {
  for (const tree of trees) if (isWithin(path, tree.path) && !(await globsOf(tree).excludesAllBelow(path))) return true;
  return false;
}
