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
import { inTrips, probeBytesOf } from "./pairing.js";
import { assertSpace } from "./space.js";
import type { WatchNotifier } from "./watch-notifier.js";

/**
 * The memory budget for the compressed batches that a replica's captures are filling. Each capture may also be
 * committing its previous batch, so the peak is twice this size.
 */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/**
 * A batch is committed after this time even if it is not full, so that progress shows and a crash loses little work.
 */
const BATCH_MS_MAX = 5_000;
/**
 * Limits two sizes. The first is the literal bytes of one file's delta. The second is the total size of a batch's
 * delta-encoded files, at which the batch is committed. Those files count at their full size, because the bytes of a
 * delta's base are copied into the batch's pack when that base expires.
 */
const OWN_BYTES_MAX = 512 * 1024 * 1024;
const COUNTS = { new: "added", changed: "changed", deleted: "deleted", unchanged: "unchanged" } as const;

/** Returns a disposable that frees the buffers into which the files of `items` were read. */
function bytesOf(items: readonly Item[]): Disposable {
  const views = items.flatMap(({ probed }) => (probed?.is === "entry" && probed.sha256 && probed.bytes) || []);
  return { [Symbol.dispose]: () => views.forEach(freeBuffer) };
}

/**
 * Runs one capture. It collects changed files in batches, and fills the next batch while the previous one is committed.
 */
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
    private readonly onStored: Iterable<(item: Item) => void> = [],
  ) {
    this.position = request.after ?? "";
    this.coldCommit = new ColdCommit(dependencies, request, notifier);
    this.journaling = new Journaling(dependencies, comparison, request);
  }

  async run(): Promise<CaptureSummary> {
    const { dependencies, comparison, request } = this;
    const { archive, reserve } = dependencies;
    // Each batch becomes one pack. To free space on a full volume, pruning must rewrite a pack using only the disk
    // space set aside for emergencies (`reserve`). So a pack must be small enough to fit there (I20).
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
    const { found } = request;
    this.counts.unchanged = found?.unchanged ?? 0;
    const trips = examined(found ? inTrips(found.items) : comparison.trips(request), examine, probeBytesOf);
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
          // Avoid an unhandled rejection. The error is still thrown where `committing` is next awaited.
          committing.catch(() => undefined);
          batch = undefined;
        }
      }
    } finally {
      await committing;
    }
    if (batch) await this.commit(batch, deltaBases);
    return { ...this.progress(), unsteady: this.unsteady };
  }

  private commit(batch: CaptureBatch, deltaBases: DeltaBases): Promise<void> {
    // Report the progress even after a failure, because the batch may have stored some of its files.
    const report = () => this.request.onProgress?.(this.progress());
    return tracedStage("capture.commit", () => this.commitBatch(batch, deltaBases).finally(report));
  }

  private async commitBatch(batch: CaptureBatch, deltaBases: DeltaBases): Promise<void> {
    annotateStage({ "safefile.paths": batch.paths });
    const [first] = batch.coldItems;
    batch.blocks.end();
    await batch.blocks.drain(0);
    if (first) await assertSpace(this.dependencies.volume, batch.sizeBytes, first.item.path);
    await this.request.beforeCommit?.(batch.coldItems.map(({ item }) => item));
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
    if (item.verdict === "differs") for (const observer of this.onStored) observer(item);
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
