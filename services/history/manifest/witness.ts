/**
 * Detects that the manifest is lost or rolled back, by "witness" files that record its epoch (its update count). The
 * history is stored in `.safefile` within the served tree, or in a separate directory, the "history root".
 */

import { VolumeUnavailableError } from "../../errors/index.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
import { succeeded, type Volume } from "../../volume/volume.js";

const WITNESS = /^witness\.(\d{1,15})$/;
/** How often the witnesses are listed before a rollback is reported. A listing may miss one that is being renamed. */
const READS_MAX = 5;

/**
 * The manifest is missing, or other files prove that a newer one has existed. Unlike other damage this is fatal: the
 * service would take outdated revisions for the newest, and apply outdated retention policies (I19).
 */
export class ManifestLostError extends VolumeUnavailableError {
  constructor(why: string) {
    const advice = "delete nothing below .safefile, stop all replicas, and run `safefile-server repair DIR`";
    super(undefined, `The manifest of the history is lost or out of date: ${why}.`, {}, advice);
  }
}

/** `.safefile` is older than the history root, so its files would name outdated revisions as the newest (I19). */
export class OutdatedTreeError extends VolumeUnavailableError {
  constructor() {
    const advice = "stop all replicas and start one, which names the command that brings the volume back";
    super(undefined, "The volume's .safefile is older than its history root.", {}, advice);
  }
}

/**
 * Detects rollbacks. The file `witness.<epoch>` records that a manifest of that epoch was committed. It lies outside
 * `history/`, so it reveals when that directory is lost or restored from a backup. It may lag, but is never ahead.
 *
 * A separate history root has a second witness, raised only after the one in the served tree is durable. That one
 * reveals when `.safefile` is restored from a backup.
 */
export class Witness {
  constructor(private readonly volume: Volume) {}

  /** 0 without a witness. */
  async epoch(): Promise<number> {
    const { volume } = this;
    return Math.max(0, ...(await epochsIn(volume)), ...(volume.roots ? await epochsIn(volume.roots.history) : []));
  }

  async isTreeOutdated(): Promise<boolean> {
    const { roots } = this.volume;
    if (!roots) return false;
    const [least = 0] = await epochsIn(roots.history);
    for (let attempt = 0; attempt < READS_MAX; attempt++) {
      // A missing witness proves nothing: tools that tidy up delete empty files.
      const [epoch = least] = await epochsIn(roots.tree);
      if (epoch >= least) return false;
    }
    return true;
  }

  async assertTreeIsCurrent(): Promise<void> {
    if (await this.isTreeOutdated()) throw new OutdatedTreeError();
  }

  /**
   * Raises the witness to `epoch`, whose manifest must be durable. Ignores a full volume, so that prunes still work.
   */
  async note(epoch: number): Promise<void> {
    const { roots } = this.volume;
    // Raising the witness of a rolled-back tree would hide the rollback.
    if (roots && (await this.isTreeOutdated())) return;
    try {
      await raise(this.volume, epoch);
      if (!roots) return;
      await roots.tree.syncDirectory(roots.tree.control("."));
      await raise(roots.history, epoch);
    } catch (error) {
      if (!isFull(error)) throw error;
    }
  }
}

async function raise(volume: Volume, epoch: number): Promise<void> {
  const nameOf = (each: number) => volume.control(`witness.${each}`);
  const [newest = 0, ...older] = await epochsIn(volume);
  if (newest >= epoch) return;
  const isMoved = newest > 0 && (await succeeded(volume.rename(nameOf(newest), nameOf(epoch)), ["ENOENT"]));
  if (!isMoved) await succeeded(volume.createWith(nameOf(epoch), "", false), ["EEXIST"]);
  for (const each of older) await succeeded(volume.unlink(nameOf(each)), ["ENOENT"]);
}

/**
 * The epochs of all witness files, highest first. There are several if two replicas have raised the witness at once.
 */
async function epochsIn(volume: Volume): Promise<number[]> {
  const names = (await volume.list(volume.control("."))) ?? [];
  return names.flatMap((name) => WITNESS.exec(name)?.slice(1).map(Number) ?? []).sort((left, right) => right - left);
}
