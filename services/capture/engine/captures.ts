import { VolumeFullError } from "../../errors/index.js";
import { fromPack } from "../../history/packs/failures.js";
import { memory } from "../../memory/budget.js";
import { forEachInSlices } from "../../model/async/event-loop.js";
import { isWithin } from "../../model/paths/path.js";
import { tracedStage } from "../../monitoring/telemetry/stage-span.js";
import { volumeError } from "../../storage/protocol/client-error.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
import { isProven, seemsOwnWrite, typeOfHead } from "../../volume/unchanged.js";
import { PATH_BYTES } from "./batch.js";
import { HeadComparison } from "./comparison.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { CaptureDifference } from "./difference.js";
import { examined } from "./examined.js";
import { differenceOf, hasLostHead, type Item } from "./item.js";
import { OldParents } from "./old-parents.js";
import type { CaptureEstimate, CaptureRequest, CaptureScope, CaptureSummary, CompleteState } from "./outcome.js";
import { knownOf } from "./pairing.js";
import { CaptureRun } from "./run.js";
import { freeBytesOf, noSpaceForCapture } from "./space.js";
import { WatchNotifier } from "./watch-notifier.js";
import { WholeState } from "./whole-state.js";

/**
 * The maximum number of changed entries (about 1 KB each) that `estimate` keeps in memory for the following capture. If
 * more have changed, the capture walks the tree again, which costs little compared with storing so many.
 */
const FOUND_MAX = 16_000;

/**
 * Compares each path of a live tree with its head (newest revision), and records a new revision where they differ
 * (docs/internals/capture.md). No method changes a live file. The methods throw PATH_NOT_FOUND for a tree that neither
 * exists nor has a history, and ARGUMENT_INVALID for an invalid glob.
 */
export class Captures {
  readonly notifier: WatchNotifier;
  readonly comparison: HeadComparison;
  readonly oldParents: OldParents;
  /** Each of these gets every entry that a capture of this replica has made a revision of. */
  readonly onStored = new Set<(item: Item) => void>();
  private running = 0;

  constructor(private readonly dependencies: CaptureDependencies) {
    this.comparison = new HeadComparison(dependencies);
    this.notifier = new WatchNotifier(dependencies);
    this.oldParents = new OldParents(dependencies, this.comparison, this.notifier);
  }

  /**
   * Records all changes that other programs made to the tree before this call. Entries that cannot be captured are
   * reported as "left out". Throws VOLUME_FULL early enough to leave space for writers. After any failure, the
   * batches that were already committed remain.
   */
  async capture(request: CaptureRequest): Promise<CaptureSummary & CompleteState> {
    const { dependencies, comparison, notifier } = this;
    using _drawn = memory.draw("capture");
    this.running += 1;
    try {
      await dependencies.archive.refresh();
      await dependencies.batons.cold.waiting();
      await notifier.catchUp();
      await this.retryClaims(request.tree);
      const state = new WholeState(dependencies, request);
      const running = () => this.running;
      const run = new CaptureRun(dependencies, comparison, state.request, notifier, running, this.onStored);
      const summary = await tracedStage("capture.store", () => run.run());
      const recorded = await tracedStage("capture.record", () => state.record(summary));
      await notifier.captured(request.tree);
      return { ...summary, ...recorded };
    } catch (error) {
      await notifier.catchUp().catch(() => undefined);
      const isOwn = error instanceof VolumeFullError && error.cause === undefined;
      throw isFull(error) && !isOwn ? noSpaceForCapture(error) : (volumeError(error) ?? fromPack(error));
    } finally {
      this.running -= 1;
    }
  }

  /**
   * A large transaction commits its revisions first, and then updates the live files. If that update has failed, the
   * transaction's paths cannot be captured. So this retries the failed updates if a transaction overlaps `tree`. The
   * capture's own reads would not trigger such a retry.
   */
  private async retryClaims(tree: string): Promise<void> {
    const { archive, batons } = this.dependencies;
    const claimed = archive.manifests.known.manifest.claims?.flatMap(({ trees }) => trees) ?? [];
    if (claimed.some((each) => isWithin(each, tree) || isWithin(tree, each)))
      await batons.cold.claims?.retryObstructed();
  }

  /** Yields the paths whose live entry differs from their newest revision, in byte order. It stores nothing. */
  async *differences(scope: CaptureScope & { readonly withUnchanged?: boolean }): AsyncGenerator<CaptureDifference> {
    const { comparison } = this;
    const examining = { signal: scope.signal };
    const examine = async (items: Item[]): Promise<Item[]> => {
      await comparison.examine(items, examining);
      await comparison.confirm(items, examining);
      return items;
    };
    for await (const items of examined(comparison.trips(scope), examine))
      for (const item of items) {
        if (!scope.withUnchanged && (item.verdict === "same" || item.verdict === "touched")) continue;
        const isChanging = item.verdict === "left out" && item.probed?.is === "changing" && item.walked?.stat;
        const found = differenceOf(isChanging ? { ...item, verdict: "differs", probed: undefined } : item);
        if (found?.state === "changed" && (isChanging || item.head?.isUnsteady)) yield { ...found, isUnsteady: true };
        else if (found) yield found;
      }
  }

  /** Estimates the space that a capture needs, from sizes and times alone. `see` gets each entry of `walk`. */
  estimate(scope: CaptureScope, see?: (item: Item) => void): Promise<CaptureEstimate> {
    return tracedStage("capture.scan", () => this.scan(scope, see));
  }

  /** Whether any path in `tree` has a revision. */
  async hasHistory(tree: string): Promise<boolean> {
    for await (const _ of knownOf(this.dependencies, tree, "")) return true;
    return false;
  }

  /** The entries of a scope with their heads. It opens no file. */
  async *walk(scope: CaptureScope): AsyncGenerator<Item[]> {
    const { comparison } = this;
    for await (const items of comparison.trips(scope)) {
      await comparison.readHeads(items.filter(({ verdict }) => verdict === "open"));
      for (const item of items) item.record = undefined;
      yield items;
    }
  }

  private async scan(scope: CaptureScope, see: ((item: Item) => void) | undefined): Promise<CaptureEstimate> {
    const { dependencies } = this;
    let entries = 0;
    let sizeBytes = 0;
    // `found` saves the capture a second walk.
    let found: { items: Item[]; unchanged: number } | undefined = { items: [], unchanged: 0 };
    for await (const items of this.walk(scope)) {
      if (see) await forEachInSlices(items, see);
      for (const item of items.filter(({ verdict }) => verdict === "open")) {
        const { walked } = item;
        const head = hasLostHead(item) ? undefined : item.head;
        const stat = walked?.stat;
        if (seemsOwnWrite(head, stat)) continue;
        if (head?.mayLackXattrs && isProven(head, stat)) continue;
        if (!walked && !typeOfHead(head)) continue;
        entries += 1;
        sizeBytes += PATH_BYTES + (stat?.type === "file" ? stat.sizeBytes : 0);
      }
      if (!found) continue;
      for (const item of items)
        if (item.verdict !== "same") found.items.push(item);
        else if (item.walked) found.unchanged += 1;
      if (found.items.length > FOUND_MAX) found = undefined;
    }
    const hasContents = sizeBytes > entries * PATH_BYTES;
    return { entries, hasContents, sizeBytes, freeBytes: await freeBytesOf(dependencies.volume), found };
  }
}
