import { memory } from "../../memory/budget.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { openAlarmsIn } from "../../model/snapshot.js";
import { isFull, unlessFull } from "../../volume/reserve/reserve-use.js";
import { sharesSpace } from "../../volume/store/history-root.js";
import type { CaptureDifference } from "../engine/difference.js";
import type { Item } from "../engine/item.js";
import type {
  CaptureEstimate,
  CaptureRequest,
  CaptureScope,
  CaptureSummary,
  CompleteState,
} from "../engine/outcome.js";
import { noSpaceForCapture } from "../engine/space.js";
import type { ScheduleStore } from "../schedule-store.js";
import { Steadiness, type SteadinessDependencies } from "../steadiness.js";
import type { AlarmCounts } from "./alarm-counts.js";
import type { CaptureFilter } from "./capture-filter.js";
import { LateLosses } from "./late-losses.js";
import {
  type AssessmentDependencies,
  LossAssessment,
  loadTally,
  treesOverlap,
  type WatchedTree,
} from "./loss-assessment.js";
import { LostDeployments } from "./lost-deployments.js";
import { asNeededBy, provisionalSnapshotsOf } from "./provisional-snapshots.js";

interface GuardedCaptureRequest extends Omit<CaptureRequest, "found" | "hasContents" | "filter" | "beforeCommit"> {
  /** Called before the first byte is stored. */
  readonly onEstimate?: ((estimate: CaptureEstimate) => Promise<void>) | undefined;
  /** Repeats the capture while the tree changes under it. */
  readonly steadiness?: Steadiness | undefined;
  /** Called before each repeat, which reports the entries that it leaves out anew. */
  readonly onRepeat?: (() => void) | undefined;
}

/** The step settle for each watched tree, by its path. */
type Settlements = Map<string, () => Promise<void>>;

/** The parts of a loss assessment that are still needed while the capture stores files. */
interface AssessmentResult extends Pick<LossAssessment, "filter" | "versions" | "pendingBytes" | "beganMs"> {
  readonly watched: readonly WatchedTree[];
  readonly estimate: CaptureEstimate;
}

/**
 * Wraps every capture, and opens an alarm on mass deletion or damage (docs/internals/alarms.md). Invariant: a change is
 * assessed before it is stored, so a snapshot of the history taken in between is free of the new damage.
 *
 *     walk     finds the paths that differ from the history, without opening files
 *     judge    finds the losses among them, takes a provisional snapshot, and opens an alarm above a threshold
 *     store    captures what the walk has found, but leaves the space that a restore needs. A file that has changed
 *              again is assessed again
 *     settle   drops expired losses and provisional snapshots
 */
export class CaptureGuard {
  constructor(
    private readonly dependencies: AssessmentDependencies & SteadinessDependencies,
    private readonly schedules: Pick<ScheduleStore, "overlapping">,
    private readonly counts?: Pick<AlarmCounts, "afterChange">,
  ) {}

  /** For the capture of a snapshot. Keep it until the snapshot is made. */
  steadinessOf(scope: CaptureScope): Steadiness {
    return new Steadiness(this.dependencies, scope);
  }

  /** Runs `Captures.capture` with all four steps described above. Losses age by one capture, however often it repeats. */
  async capture({ steadiness, onRepeat, ...request }: GuardedCaptureRequest): Promise<CaptureSummary & CompleteState> {
    const settlements: Settlements = new Map();
    const beganMs = this.dependencies.wallMs();
    let passes = 0;
    const summary = await (steadiness?.run((total) => {
      if (passes++ === 0) return this.pass(request, settlements);
      onRepeat?.();
      const onProgress: CaptureRequest["onProgress"] = (progress) => request.onProgress?.(total(progress));
      return this.pass({ ...request, onEstimate: undefined, onProgress }, settlements);
    }) ?? this.pass(request, settlements));
    for (const settle of settlements.values()) await settle().catch(unlessFull);
    await this.counts?.afterChange(request.tree, { beganMs });
    return summary;
  }

  private async pass({ onEstimate, ...request }: GuardedCaptureRequest, settlements: Settlements) {
    const { captures } = this.dependencies;
    const assessed = await this.judge(request).catch((error: unknown) => {
      throw isFull(error) ? noSpaceForCapture(error) : error;
    });
    using _drawn = memory.draw("judgement", assessed?.filter.size ?? 0);
    const estimate = assessed?.estimate ?? (onEstimate && (await captures.estimate(request)));
    if (estimate) await onEstimate?.(estimate);
    const filter = assessed && (await this.filterOf(request, assessed));
    const leftOut = new Fingerprints();
    const onItem = (item: CaptureDifference): void => {
      if (item.state === "left out") leftOut.set(fingerprintOf(item.path));
      request.onItem?.(item);
    };
    const { found, hasContents } = estimate ?? {};
    const late = assessed && new LateLosses(this.dependencies, request, assessed);
    const callbacks = { filter: filter?.check, beforeCommit: late?.count, onItem };
    const summary = await captures.capture({ ...request, found, hasContents, ...callbacks });
    await late?.judge().catch(unlessFull);
    if (assessed)
      for (const each of assessed.watched)
        settlements.set(each.path, this.settle.bind(this, each, request, assessed.versions, leftOut));
    return summary;
  }

  /**
   * Runs the steps walk and judge, which work even on a full volume. Undefined if alarms are off, or if there is
   * nothing to assess.
   */
  async judge(request: CaptureRequest): Promise<AssessmentResult | undefined> {
    const { captures, limits } = this.dependencies;
    if (limits.alarmPercent === 0) return undefined;
    const deployments = new LostDeployments(this.dependencies);
    for (const path of await deployments.above(request.tree)) await this.judgeDeployed(request, path);
    if (await this.hasNothingToLose(request.tree)) return undefined;
    const watched = await this.watchedBy(request);
    using assessment = new LossAssessment(this.dependencies, request, watched);
    const estimate = await captures.estimate(request, (item) => {
      assessment.see(item);
      deployments.see(item);
    });
    await assessment.run(estimate.found);
    const { filter, versions, pendingBytes, beganMs } = assessment;
    for (const path of await deployments.seen()) {
      if (versions.has(path)) continue;
      const { tree, version } = await this.judgeDeployed(request, path);
      watched.push(tree);
      versions.set(path, version);
    }
    return { watched, estimate, filter, versions, pendingBytes, beganMs };
  }

  /** Assesses a lost link or release as a tree of its own. Losses that an open alarm has reported do not count again. */
  private async judgeDeployed(outer: CaptureRequest, path: FilePath) {
    const tree: WatchedTree = { path, exclude: [], intervalMs: 0, isDeployed: true };
    const request = { ...outer, tree: path, exclude: [] };
    using assessment = new LossAssessment(this.dependencies, request, [tree]);
    // A walk yields its top even without a stat, which would mean "unknown". This top is known to be gone.
    const see = (item: Item) => assessment.see(item.walked?.stat ? item : Object.assign(item, { walked: undefined }));
    if (await this.dependencies.captures.hasHistory(path))
      await assessment.run((await this.dependencies.captures.estimate(request, see)).found);
    return { tree, version: assessment.versions.get(path) ?? "" };
  }

  /**
   * A tree without a history cannot have lost a file, so its first capture needs only one walk. Below an open alarm it
   * is assessed all the same, because the capture must leave space for that alarm's restore.
   */
  private async hasNothingToLose(tree: string): Promise<boolean> {
    const { captures, history } = this.dependencies;
    if (await captures.hasHistory(tree)) return false;
    return openAlarmsIn(await (await history.catalog()).goodStates(tree)).length === 0;
  }

  /**
   * Returns the captured tree and the scheduled trees that overlap it. The outermost tree comes first, because an alarm
   * for an outer tree makes alarms for the nested trees unnecessary.
   */
  private async watchedBy({ tree, exclude = [] }: CaptureRequest): Promise<WatchedTree[]> {
    const trees = new Map<string, WatchedTree>([[tree, { path: tree, exclude, intervalMs: 0 }]]);
    for (const { request, intervalMs } of await this.schedules.overlapping(tree))
      trees.set(request.path, { path: request.path, exclude: request.exclude, intervalMs });
    return [...trees.values()].sort((left, right) => left.path.length - right.path.length);
  }

  /**
   * Returns the filter that decides which files this capture stores. If free space may not suffice for both the capture
   * and a restore of the trees with open alarms, the filter is set to leave space for the restore.
   */
  private async filterOf(
    { tree }: CaptureRequest,
    { filter, estimate, pendingBytes }: AssessmentResult,
  ): Promise<CaptureFilter> {
    const { history, alarms, volume } = this.dependencies;
    const { manifest } = history.manifests.known;
    const { holds } = manifest;
    const open = openAlarmsIn(await history.manifests.catalogOf(manifest).goodStates(tree));
    if (open.length === 0) return filter;
    let lostBytes = pendingBytes;
    for (const { incident } of open)
      lostBytes = Math.max(lostBytes, (await alarms.detailsOf(incident))?.lostBytes ?? 0);
    const leftBytes = Math.max(0, estimate.freeBytes - (sharesSpace(volume) ? lostBytes : 0));
    const trees = open.map(({ good }) => good.path);
    // A running restore protects its tree from pruning by a "hold" in the manifest. Such a restore backs up the damaged
    // files before it replaces them, while this capture stores them too. So a hold means that two copies must fit.
    const copies = holds.some(({ path }) => trees.some((each) => treesOverlap(each, path))) ? 2 : 1;
    if (copies * estimate.sizeBytes > leftBytes) filter.tighten(trees, leftBytes);
    return filter;
  }

  private async settle(
    watched: WatchedTree,
    { tree, exclude = [] }: CaptureRequest,
    versions: AssessmentResult["versions"],
    leftOut: Fingerprints,
  ) {
    const { history } = this.dependencies;
    const { path } = watched;
    const known = () => history.manifests.catalogOf(history.manifests.known.manifest).snapshotsOf(path);
    if (!versions.get(path) && provisionalSnapshotsOf(await known(), path).length === 0) return;
    const tally = await loadTally(this.dependencies, watched);
    // The tally is the tree's stored table of recently lost files. `endCapture` copies that table, so charge twice its
    // size to the memory budget.
    using _drawn = memory.draw("judgement", 2 * tally.size);
    // Another capture has added losses to the tally meanwhile. Leave the settle step to that capture.
    if (tally.version !== versions.get(path)) return;
    const hasSeenAll = exclude.every((each) => watched.exclude.includes(each));
    const isStored = (fingerprint: number): boolean => hasSeenAll && !leftOut.has(fingerprint);
    if (isWithin(path, tree) && (await tally.endCapture(isStored))) await tally.save();
    // Skip a needless manifest update: it would fsync even if nothing changes.
    const before = await known();
    const needed = asNeededBy(before, path, tally);
    if (before.some((each, at) => each !== needed[at]))
      await history.snapshotting.revise(path, (all) => asNeededBy(all, path, tally));
  }
}
