import { BATCH } from "../../model/async/batches.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { byText } from "../../model/async/event-loop.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import { gapAt } from "../../storage/journal/packed.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type RestoreRecorder, UNLOGGED_MAX } from "../run/recorder.js";
import type { Drop, RestoreStep } from "../step.js";
import type { IndexedStep } from "../transactions.js";
import { STORED_DROPS_MAX } from "./candidates.js";
import { TargetDisk } from "./disks.js";

/**
 * A safety margin. Space is reclaimed before a batch of restore steps unless this much is free beyond what the batch
 * needs.
 */
const SPARE_BYTES = 1024 * 1024;
/**
 * The metadata of a step that runs outside a transaction: its journal record and the path's ownership record. The next
 * compaction frees it.
 */
const SINGLE_BYTES = 16 * 1024;

/**
 * The map key of a drop, which is a content that `--make-room` discards. The path comes first, so that consecutive
 * steps look up adjacent keys when the map has overflowed to disk.
 */
const keyOf = ({ path, revision }: Pick<Drop, "path" | "revision">): string => `${path}\0${revision}`;

/**
 * Frees space between the batches of a restore that is low on space, and logs the contents that `--make-room` has
 * dropped.
 */
export class Reclaiming {
  /** The planned drops that are not logged yet: of live files, and of stored revisions. */
  private readonly live: SpillMap<string, Drop>;
  private readonly stored: SpillMap<string, Drop>;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly recorder: RestoreRecorder,
    private readonly spill: Spill,
    private readonly stop: AbortSignal,
  ) {
    this.live = spill.map();
    this.stored = spill.map();
  }

  async expect(drops: Items<Drop>): Promise<void> {
    // A dry run does not need `live` and `stored`. It logs all drops in plan order (`noteAll`), so after a crash the
    // number of logged drops shows where to resume.
    if (this.recorder.job.request.dryRun) return;
    using sorted = await this.spill.listOf(drops, (one, other) => byText(one.path, other.path));
    for await (const drop of sorted) await this.pendingOf(drop).set(keyOf(drop), drop);
  }

  /** Forgets the drops that an earlier runner has logged. */
  async skip(drops: readonly Drop[] = []): Promise<void> {
    for (const drop of drops) await this.pendingOf(drop).delete(keyOf(drop));
  }

  /** Logs the drop of a live file, if its step succeeded. Call this for each finished step that has `discards` set. */
  async noteDiscarded({ path, action }: RestoreStep): Promise<void> {
    if (action === "RESTORED" || action === "DELETED") await this.note({ path, revision: 0 });
  }

  /** Logs the revisions that have been erased, including those whose runner crashed before logging them. */
  async noteErased(): Promise<void> {
    for await (const part of this.storedParts()) await this.noteErasedOf(part);
  }

  /** Logs all planned drops, for a dry run. */
  async noteAll(drops: Items<Drop>): Promise<void> {
    const { recorder } = this;
    await recorder.flushDrops();
    let logged = recorder.progress.contentsDropped ?? 0;
    for await (const drop of drops) {
      if (logged-- <= 0) recorder.addDrop(drop);
      await recorder.flushDrops(UNLOGGED_MAX);
    }
  }

  /**
   * Tries to free enough space for a transaction of `steps`. If it cannot, the steps report the error when they run.
   */
  async before(steps: readonly RestoreStep[]): Promise<void> {
    const neededBytes = steps.reduce((sum, { roomBytes = 0 }) => sum + roomBytes, 0);
    if (neededBytes > 0) await this.free(neededBytes);
  }

  /**
   * Splits steps that run outside transactions into batches that fit the free space, and frees space before each batch.
   * Such a step counts double, because it writes its file both to the live tree and to the history, until the next
   * compaction.
   */
  async *batchesOf(wave: readonly IndexedStep[]): AsyncGenerator<readonly IndexedStep[]> {
    if (wave[0]?.[1].roomBytes === undefined) return yield wave;
    const bytesAt = (at: number) => 2 * (wave[at]![1].roomBytes ?? 0) + SINGLE_BYTES;
    for (let from = 0, to = 0; from < wave.length; from = to) {
      let leftBytes = (await this.free(bytesAt(from))) / 2;
      do leftBytes -= bytesAt(to++);
      while (to < wave.length && bytesAt(to) <= leftBytes);
      yield wave.slice(from, to);
    }
  }

  /** Erases the dropped revisions from the store, except those that are still the newest of their paths. */
  async erase(): Promise<void> {
    const { history, rights } = this.dependencies;
    const { job } = this.recorder;
    for await (const part of this.storedParts()) {
      rights.demand(job, "administer", "");
      await history.dropping(job.id, this.stop, (drops) => drops.erase(part)).finally(() => this.noteErasedOf(part));
    }
  }

  /** Compacts, and then erases dropped revisions, until `neededBytes` are free. Returns the free bytes. */
  private async free(neededBytes: number): Promise<number> {
    const { dependencies, stop } = this;
    const { history, volume, warn } = dependencies;
    const freeBytes = async () =>
      Math.min(...(await TargetDisk.all(dependencies)).map(({ capacity }) => capacity.freeBytes));
    for (const way of [() => history.compact({ isQuick: true, signal: stop }), () => this.erase()]) {
      const found = await freeBytes();
      if (found >= neededBytes + SPARE_BYTES) return found;
      await way().catch((error: unknown) => {
        stop.throwIfAborted();
        warn("a restore could not free space", this.recorder.job.id, error);
      });
      // Sync, because ext4 and XFS make freed blocks available only after their next journal commit.
      await volume.syncAll();
    }
    return await freeBytes();
  }

  private storedParts(): AsyncIterable<Drop[]> {
    const drops = mapped(this.stored, ([, drop]) => drop);
    return batchesOf(drops, STORED_DROPS_MAX);
  }

  private async noteErasedOf(part: readonly Drop[]): Promise<void> {
    await eachOf(part, BATCH, async (drop) => {
      if (gapAt(await this.dependencies.heads.gapsOf(drop.path), drop.revision)) await this.note(drop);
    });
    await this.recorder.flushDrops(UNLOGGED_MAX);
  }

  private pendingOf({ revision }: Pick<Drop, "revision">): SpillMap<string, Drop> {
    return revision === 0 ? this.live : this.stored;
  }

  private async note(which: Pick<Drop, "path" | "revision">): Promise<void> {
    const drop = await this.pendingOf(which).delete(keyOf(which));
    if (drop) this.recorder.addDrop(drop);
  }
}
