import { packBytesOf } from "../../history/compaction/step-size.js";
import { freeBuffer } from "../../model/spent-buffers.js";
import { UnsteadyFiles } from "../../model/unsteady-files.js";
import { annotateStage, tracedStage } from "../../monitoring/telemetry/stage-span.js";
import { PROBE_BYTES_MAX } from "../../volume/scan/scanner.js";
import { CaptureBatch, PATHS_MAX } from "./batch.js";
import { ColdCommit } from "./cold-commit.js";
import type { HeadComparison } from "./comparison.js";
import { DeltaBases } from "./delta-bases.js";
import type { CaptureDependencies } from "./dependencies.js";
import { examined } from "./examined.js";
import { differenceOf, type Item } from "./item.js";
import { Journaling } from "./journaling.js";
import type { CaptureRequest, CaptureSummary } from "./outcome.js";
import { inTrips, probeBytesOf, tripsOf } from "./pairing.js";
import { assertSpace } from "./space.js";
import type { WatchNotifier } from "./watch-notifier.js";

/** The compressed size of all batches that a replica's captures are filling. As much again may be committing. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/** A batch ends after this time, so that progress shows and a kill loses little. */
const BATCH_MS_MAX = 5_000;
/**
 * Limits the bytes that deltas add to one pack, now as literals or later when their bases expire. A single large file
 * may exceed it at that later time.
 */
const OWN_BYTES_MAX = 512 * 1024 * 1024;
const COUNTS = { new: "added", changed: "changed", deleted: "deleted", unchanged: "unchanged" } as const;

/** Frees the buffers in which a scanner has brought the files of `items`. */
function bytesOf(items: readonly Item[]): Disposable {
  const views = items.flatMap(({ probed }) => (probed?.is === "entry" && probed.sha256 && probed.bytes) || []);
  return { [Symbol.dispose]: () => views.forEach(freeBuffer) };
}

/** One capture. It fills a batch while it commits the one before. */
export class CaptureRun {
  private readonly counts = { unchanged: 0, added: 0, changed: 0, deleted: 0, leftOut: 0, bytes: 0 };
  private readonly unsteady = new UnsteadyFiles();
  private position: string;
  private readonly coldCommit: ColdCommit;
  private readonly journaling: Journaling;

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly comparison: HeadComparison,
    private readonly request: CaptureRequest,
    notifier: WatchNotifier,
    /** How many captures this replica is running. */
    private readonly running: () => number,
  ) {
    this.position = request.after ?? "";
    this.coldCommit = new ColdCommit(dependencies, request, notifier);
    this.journaling = new Journaling(dependencies, comparison, request);
  }

  async run(): Promise<CaptureSummary> {
    const { dependencies, comparison, request } = this;
    const { archive, reserve } = dependencies;
    const isLimited = !archive.allows("exactTrees");
    // Retention must be able to rewrite any pack within the reserved disk space, even on a full volume (I20).
    const packBytesMax = packBytesOf(reserve) / 2;
    const examining = { bytesMax: Math.min(PROBE_BYTES_MAX, packBytesMax), signal: request.signal };
    const ownBytesMax = Math.min(OWN_BYTES_MAX, packBytesMax);
    await using deltaBases = new DeltaBases(dependencies, comparison, request, examining, ownBytesMax);
    const examine = async (items: Item[]) => {
      const { erasures } = (await archive.manifests.current()).manifest;
      for (const item of items) request.filter?.(item);
      await comparison.examine(items, examining);
      for (const item of items) request.filter?.(item);
      return { items, erasures };
    };
    const isForOlder = !dependencies.archive.allows("exactTrees");
    // The estimate includes paths that an older replica cannot read, so it is unusable while one runs.
    const found = isForOlder ? undefined : request.found;
    this.counts.unchanged = found?.unchanged ?? 0;
    const trips = examined(
      found ? inTrips(found.items) : tripsOf(dependencies, comparison.scanner, request, isForOlder),
      examine,
      probeBytesOf,
    );
    let batch: CaptureBatch | undefined;
    let committing: Promise<void> = Promise.resolve();
    try {
      for await (const { items, erasures } of trips) {
        using _bytes = bytesOf(items);
        for (const item of items) {
          batch ??= new CaptureBatch(archive.packs.work, erasures);
          batch.add(item, item.verdict === "differs" ? await deltaBases.of(item) : undefined);
          if (item.verdict === "differs") await batch.blocks.drain();
          else if (item !== items.at(-1)) continue;
          const bytesMax = Math.min(BATCH_BYTES_MAX / this.running(), packBytesMax);
          const isLate = performance.now() - batch.beganMs > BATCH_MS_MAX;
          if (batch.paths < PATHS_MAX && batch.sizeBytes < bytesMax && batch.deltaFileBytes < ownBytesMax && !isLate)
            continue;
          await committing;
          committing = this.commit(batch, deltaBases);
          // A failure is thrown where `committing` is next awaited.
          committing.catch(() => undefined);
          batch = undefined;
        }
      }
    } finally {
      await committing;
    }
    if (batch) await this.commit(batch, deltaBases);
    return { ...this.progress(), unsteady: this.unsteady, isLimited };
  }

  private commit(batch: CaptureBatch, deltaBases: DeltaBases): Promise<void> {
    // A batch that fails may have stored some of its files.
    const report = () => this.request.onProgress?.(this.progress());
    return tracedStage("capture.commit", () => this.commitBatch(batch, deltaBases).finally(report));
  }

  private async commitBatch(batch: CaptureBatch, deltaBases: DeltaBases): Promise<void> {
    annotateStage({ "safefile.paths": batch.paths });
    const [first] = batch.coldItems;
    batch.blocks.end();
    await batch.blocks.drain(0);
    if (first) await assertSpace(this.dependencies.volume, batch.sizeBytes, first.item.path);
    const outdated = await this.coldCommit.commit(batch, this.count, (record) => deltaBases.dedupSearch.note(record));
    for (const { asDelta } of batch.coldItems) if (asDelta) await deltaBases.release(asDelta);
    await batch.blocks.free();
    const rest = [...batch.journaled, ...outdated].sort((left, right) => (left.key < right.key ? -1 : 1));
    await this.journaling.commit(rest, this.count);
    batch.leftOut.forEach(this.count);
    this.counts.unchanged += batch.unchanged;
    this.position = batch.position ?? this.position;
  }

  private readonly count = (item: Item): void => {
    const found = differenceOf(item);
    if (!found) return;
    if (found.state === "left out") {
      this.counts.leftOut += 1;
      this.request.onItem?.(found);
      return;
    }
    this.counts[COUNTS[found.state]] += 1;
    if (found.state === "unchanged") return;
    if (found.isUnsteady) this.unsteady.add(found.path);
    if (found.state !== "deleted") this.counts.bytes += found.sizeBytes;
    this.request.onItem?.({ ...found, revision: found.revision + 1 });
  };

  private progress() {
    const { unchanged, added, changed, deleted, leftOut } = this.counts;
    return { seen: unchanged + added + changed + deleted + leftOut, ...this.counts, position: this.position };
  }
}
