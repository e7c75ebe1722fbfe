import { VolumeFullError } from "../../errors/index.js";
import { fromPack } from "../../history/packs/failures.js";
import { memory } from "../../memory/budget.js";
import { forEachInSlices } from "../../model/event-loop.js";
import { isWithin } from "../../model/path.js";
import { tracedStage } from "../../monitoring/telemetry/stage-span.js";
import { volumeError } from "../../storage/protocol/client-error.js";
import { isFull } from "../../volume/reserve-use.js";
import { PATH_BYTES } from "./batch.js";
import { HeadComparison } from "./comparison.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { CaptureDifference } from "./difference.js";
import { examined } from "./examined.js";
import { differenceOf, type Item, isProven, typeOfHead } from "./item.js";
import type { CaptureEstimate, CaptureRequest, CaptureScope, CaptureSummary, CompleteState } from "./outcome.js";
import { tripsOf } from "./pairing.js";
import { CaptureRun } from "./run.js";
import { freeBytesOf, noSpaceForCapture } from "./space.js";
import { WatchNotifier } from "./watch-notifier.js";
import { WholeState } from "./whole-state.js";

/**
 * An estimate keeps up to this many changed entries (about 1 KB each) for the capture. With more, the capture walks
 * again, which costs little compared with storing them.
 */
const FOUND_MAX = 16_000;

/**
 * Compares the live tree with the heads of its paths, and gives what differs a revision (docs/internals/capture.md). No
 * call changes a live file. Each throws PATH_NOT_FOUND for a tree that is not there and has no history, and
 * ARGUMENT_INVALID for a glob that is refused.
 */
export class Captures {
  readonly notifier: WatchNotifier;
  readonly comparison: HeadComparison;
  private running = 0;

  constructor(private readonly dependencies: CaptureDependencies) {
    this.comparison = new HeadComparison(dependencies);
    this.notifier = new WatchNotifier(dependencies);
  }

  /**
   * Records all that other programs had done to the tree before the call, but for the entries that it reports as left
   * out. Brings the volume to format 3. Throws VOLUME_FULL before the volume is full; earlier batches stay after any
   * failure.
   */
  async capture(request: CaptureRequest): Promise<CaptureSummary & CompleteState> {
    const { dependencies, comparison, notifier } = this;
    using _drawn = memory.draw("capture");
    this.running += 1;
    try {
      await dependencies.archive.refresh();
      await dependencies.history.upgrade(request.signal);
      await dependencies.history.tryExactTrees(request.signal);
      await comparison.notePeers();
      await notifier.catchUp();
      await this.retryClaims(request.tree);
      const state = new WholeState(dependencies, request);
      const run = new CaptureRun(dependencies, comparison, state.request, notifier, () => this.running);
      const summary = await tracedStage("capture.store", () => run.run());
      return { ...summary, ...(await tracedStage("capture.record", () => state.record(summary))) };
    } catch (error) {
      await notifier.catchUp().catch(() => undefined);
      const isOwn = error instanceof VolumeFullError && error.cause === undefined;
      throw isFull(error) && !isOwn ? noSpaceForCapture(error) : (volumeError(error) ?? fromPack(error));
    } finally {
      this.running -= 1;
    }
  }

  /**
   * Retries publishing the blocked large transactions in `tree`. Reads never retry them, so each capture tries once.
   */
  private async retryClaims(tree: string): Promise<void> {
    const { archive, batons } = this.dependencies;
    const claimed = archive.manifests.known.manifest.claims?.flatMap(({ trees }) => trees) ?? [];
    if (claimed.some((each) => isWithin(each, tree) || isWithin(tree, each)))
      await batons.cold.claims?.retryObstructed();
  }

  /** Yields the paths whose live entry differs from their newest revision, in byte order. It stores nothing. */
  async *differences(scope: CaptureScope & { readonly withUnchanged?: boolean }): AsyncGenerator<CaptureDifference> {
    const { dependencies, comparison } = this;
    const examining = { signal: scope.signal };
    const examine = async (items: Item[]): Promise<Item[]> => {
      await comparison.examine(items, examining);
      await comparison.confirm(items, examining);
      return items;
    };
    for await (const items of examined(tripsOf(dependencies, comparison.scanner, scope), examine))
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

  /** The entries of a scope with their heads. It opens no file. */
  async *walk(scope: CaptureScope): AsyncGenerator<Item[]> {
    const { dependencies, comparison } = this;
    for await (const items of tripsOf(dependencies, comparison.scanner, scope)) {
      await comparison.readHeads(items.filter(({ verdict }) => verdict === "open"));
      for (const item of items) item.record = undefined;
      yield items;
    }
  }

  private async scan(scope: CaptureScope, see: ((item: Item) => void) | undefined): Promise<CaptureEstimate> {
    const { dependencies } = this;
    let entries = 0;
    let sizeBytes = 0;
    // Do not keep the result on an old format: the capture first upgrades the volume, which makes these heads stale.
    let found = dependencies.batons.cold.isOn ? { items: [] as Item[], unchanged: 0 } : undefined;
    for await (const items of this.walk(scope)) {
      if (see) await forEachInSlices(items, see);
      for (const { head, walked } of items.filter(({ verdict }) => verdict === "open")) {
        const stat = walked?.stat;
        // The service wrote this file, and at most its attributes have changed since. Those need hardly any space.
        if (stat && head?.inode === stat.inode && head.mtimeNs === stat.mtimeNs && head.ctimeNs === 0n) continue;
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
