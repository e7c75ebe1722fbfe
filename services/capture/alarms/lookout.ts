import { memory } from "../../memory/budget.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { isWithin } from "../../model/path.js";
import { openAlarmsIn } from "../../model/snapshot.js";
import { sharesSpace } from "../../volume/history-root.js";
import { isFull, unlessFull } from "../../volume/spending.js";
import type { Difference } from "../engine/difference.js";
import type { CaptureEstimate, CaptureRequest, CaptureSummary, Whole } from "../engine/outcome.js";
import { noRoom } from "../engine/room.js";
import type { ScheduleStore } from "../schedule-store.js";
import { Judgement, type JudgementDependencies, loadTally, overlaps, type Watched } from "./judgement.js";
import { asNeededBy, precautionsOf } from "./precautions.js";
import type { Screen } from "./screen.js";

interface LookoutRequest extends Omit<CaptureRequest, "found" | "hasContents" | "screen"> {
  /** Called before the first byte is stored. */
  readonly onEstimate?: ((estimate: CaptureEstimate) => Promise<void>) | undefined;
}

/** What is left of a judgement while the capture stores. */
interface Ruling extends Pick<Judgement, "screen" | "versions" | "pendingBytes"> {
  readonly watched: readonly Watched[];
  readonly estimate: CaptureEstimate;
}

/**
 * Runs every capture, and raises the alarm (docs/internals/alarms.md):
 *
 *     walk     finds what differs, and opens no file
 *     judge    finds the losses among that, keeps the state before them, and opens an alarm if they are enough
 *     store    what the walk has found, as far as that leaves the space for a cure
 *     settle   lets go of the losses and precautions that count no more
 */
export class Lookout {
  constructor(
    private readonly dependencies: JudgementDependencies,
    private readonly schedules: Pick<ScheduleStore, "all">,
  ) {}

  /** As `Captures.capture`. */
  async capture({ onEstimate, ...request }: LookoutRequest): Promise<CaptureSummary & Whole> {
    const { captures } = this.dependencies;
    const ruling = await this.judge(request).catch((error: unknown) => {
      throw isFull(error) ? noRoom(error) : error;
    });
    using _drawn = memory.draw("judgement", ruling?.screen.size ?? 0);
    const estimate = ruling?.estimate ?? (onEstimate && (await captures.estimate(request)));
    if (estimate) await onEstimate?.(estimate);
    const screen = ruling && (await this.screenOf(request, ruling));
    const leftOut = new Fingerprints();
    const onItem = (item: Difference): void => {
      if (item.state === "left out") leftOut.set(fingerprintOf(item.path));
      request.onItem?.(item);
    };
    const { found, hasContents } = estimate ?? {};
    const summary = await captures.capture({ ...request, found, hasContents, screen: screen?.check, onItem });
    if (ruling) for (const each of ruling.watched) await this.settle(each, request, ruling, leftOut).catch(unlessFull);
    return summary;
  }

  /** The first two steps, which work on a full volume. Undefined where alarms are off. */
  async judge(request: CaptureRequest): Promise<Ruling | undefined> {
    const { captures, history, limits } = this.dependencies;
    if (limits.alarmPercent === 0 || !(await history.tryExactTrees(request.signal))) return undefined;
    const watched = await this.watchedBy(request);
    using judgement = new Judgement(this.dependencies, request, watched);
    const estimate = await captures.estimate(request, judgement.see);
    await judgement.run(estimate.found);
    const { screen, versions, pendingBytes } = judgement;
    return { watched, estimate, screen, versions, pendingBytes };
  }

  /** The outermost first: its alarm stands for those in it. */
  private async watchedBy({ tree, exclude = [] }: CaptureRequest): Promise<Watched[]> {
    const trees = new Map<string, Watched>([[tree, { path: tree, exclude, intervalMs: 0 }]]);
    for (const { schedule } of await this.schedules.all())
      if (schedule && overlaps(schedule.request.path, tree)) {
        const { path, exclude } = schedule.request;
        trees.set(path, { path, exclude, intervalMs: schedule.intervalMs });
      }
    return [...trees.values()].sort((left, right) => left.path.length - right.path.length);
  }

  /** Tightens the screen if the capture and the cure of the open alarms may not both fit. */
  private async screenOf({ tree }: CaptureRequest, { screen, estimate, pendingBytes }: Ruling): Promise<Screen> {
    const { history, alarms, volume } = this.dependencies;
    const { snapshots = [], holds } = history.manifests.known.manifest;
    const open = openAlarmsIn(snapshots).filter(({ good }) => overlaps(good.path, tree));
    if (open.length === 0) return screen;
    let lostBytes = pendingBytes;
    for (const { incident } of open)
      lostBytes = Math.max(lostBytes, (await alarms.detailsOf(incident))?.lostBytes ?? 0);
    const leftBytes = Math.max(0, estimate.freeBytes - (sharesSpace(volume) ? lostBytes : 0));
    const trees = open.map(({ good }) => good.path);
    // A restore under way has planned with the free space, and stores the damaged files itself.
    const copies = holds.some(({ path }) => trees.some((each) => overlaps(each, path))) ? 2 : 1;
    if (copies * estimate.sizeBytes > leftBytes) screen.tighten(trees, leftBytes);
    return screen;
  }

  private async settle(
    watched: Watched,
    { tree, exclude = [] }: CaptureRequest,
    { versions }: Ruling,
    leftOut: Fingerprints,
  ) {
    const { history } = this.dependencies;
    const { path } = watched;
    const known = () => history.manifests.known.manifest.snapshots ?? [];
    if (!versions.get(path) && precautionsOf(known(), path).length === 0) return;
    const tally = await loadTally(this.dependencies, watched);
    // The end of a capture copies the table of losses.
    using _drawn = memory.draw("judgement", 2 * tally.size);
    // Another capture has added losses meanwhile, and settles them itself.
    if (tally.version !== versions.get(path)) return;
    const hasSeenAll = exclude.every((each) => watched.exclude.includes(each));
    const isStored = (fingerprint: number): boolean => hasSeenAll && !leftOut.has(fingerprint);
    if (isWithin(path, tree) && (await tally.endCapture(isStored))) await tally.save();
    // A swap syncs, also if it changes nothing.
    const needed = asNeededBy(known(), path, tally);
    if (known().some((each, at) => each !== needed[at]))
      await history.snapshotting.revise((all) => asNeededBy(all, path, tally));
  }
}
