import { BATCH } from "../../model/batches.js";
import { eachOf } from "../../model/each.js";
import { keyOf } from "../../model/loan.js";
import { gapAt } from "../../storage/journal/packed.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreRecorder } from "../recorder.js";
import type { Drop, Step } from "../step.js";
import type { Placed } from "../transactions.js";
import { Disk } from "./disks.js";

/** A batch begins at once while it finds this much beside its files. */
const SPARE_BYTES = 1024 * 1024;
/** The baton and the journal record of a step that runs by itself, until the next compaction. */
const SINGLE_BYTES = 16 * 1024;

/** Frees space between the batches of a restore on a tight volume, and logs what `--make-room` has dropped. */
export class Reclaiming {
  /** The drops of the plan that the log lacks. */
  private pending = new Map<string, Drop>();

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly recorder: RestoreRecorder,
    private readonly stop: AbortSignal,
  ) {}

  expect(drops: readonly Drop[] = []): void {
    this.pending = new Map(drops.map((drop) => [keyOf(drop), drop]));
  }

  /** For what an earlier runner has logged. */
  skip(drops: readonly Drop[] = []): void {
    for (const drop of drops) this.pending.delete(keyOf(drop));
  }

  /** Call this for each step that has ended. */
  noteDiscarded({ path, discards, action }: Step): void {
    const drop = discards && this.pending.get(keyOf({ path, revision: 0 }));
    if (drop && (action === "RESTORED" || action === "DELETED")) this.note(drop);
  }

  /** Logs the revisions that are gone, also those whose runner was killed before it could. */
  async noteErased(): Promise<void> {
    await eachOf(this.stored, BATCH, async (drop) => {
      if (gapAt(await this.dependencies.heads.gapsOf(drop.path), drop.revision)) this.note(drop);
    });
  }

  /** For a dry run. */
  noteAll(): void {
    for (const drop of this.pending.values()) this.note(drop);
  }

  /**
   * Frees what it can if a transaction of `steps` would not fit. If that is too little, the steps fail by themselves.
   */
  async before(steps: readonly Step[]): Promise<void> {
    const neededBytes = steps.reduce((sum, { roomBytes = 0 }) => sum + roomBytes, 0);
    if (neededBytes > 0) await this.free(neededBytes);
  }

  /** Cuts steps that run by themselves into batches that fit. Each stores its file twice until a compaction. */
  async *batchesOf(wave: readonly Placed[]): AsyncGenerator<readonly Placed[]> {
    if (wave[0]?.[1].roomBytes === undefined) return yield wave;
    const bytesAt = (at: number) => 2 * (wave[at]![1].roomBytes ?? 0) + SINGLE_BYTES;
    for (let from = 0, to = 0; from < wave.length; from = to) {
      let leftBytes = (await this.free(bytesAt(from))) / 2;
      do leftBytes -= bytesAt(to++);
      while (to < wave.length && bytesAt(to) <= leftBytes);
      yield wave.slice(from, to);
    }
  }

  /** Removes the dropped revisions from the store, but for those that are still the newest of their paths. */
  async erase(): Promise<void> {
    const { history, rights } = this.dependencies;
    const { job } = this.recorder;
    const { stored } = this;
    if (stored.length === 0) return;
    rights.demand(job, "administer", "");
    await history.dropping(job.id, this.stop, (drops) => drops.erase(stored)).finally(() => this.noteErased());
  }

  /** Returns what is free afterwards. */
  private async free(neededBytes: number): Promise<number> {
    const { dependencies, stop } = this;
    const { history, volume, warn } = dependencies;
    const freeBytes = async () => Math.min(...(await Disk.all(dependencies)).map(({ room }) => room.freeBytes));
    for (const way of [() => history.compact({ isQuick: true, signal: stop }), () => this.erase()]) {
      const found = await freeBytes();
      if (found >= neededBytes + SPARE_BYTES) return found;
      await way().catch((error: unknown) => {
        stop.throwIfAborted();
        warn("a restore could not free space", this.recorder.job.id, error);
      });
      // ext4 and XFS hand out freed blocks only after their next commit.
      await volume.syncAll();
    }
    return await freeBytes();
  }

  private get stored(): Drop[] {
    return [...this.pending.values()].filter(({ revision }) => revision > 0);
  }

  private note(drop: Drop): void {
    this.pending.delete(keyOf(drop));
    this.recorder.addDrop(drop);
  }
}
