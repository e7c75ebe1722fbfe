import { VolumeUnavailableError } from "../../errors/index.js";
import { isFull } from "../../volume/spending.js";
import { succeeded, type Volume } from "../../volume/volume.js";

const WITNESS = /^witness\.(\d{1,15})$/;

/**
 * The manifest is missing, or older than other files prove it to be. That is no damage to pass over: it would give paths
 * wrong heads and the volume a wrong policy (I19).
 */
export class ManifestLostError extends VolumeUnavailableError {
  constructor(why: string) {
    const advice = "delete nothing below .safefile, stop all replicas, and run `safefile-server repair DIR`";
    super(undefined, `The manifest of the history is lost or out of date: ${why}.`, {}, advice);
  }
}

/**
 * `witness.<epoch>` says that a manifest of that epoch has counted. It lies outside `history/`, so it shows when that
 * directory is lost or comes back from a backup. It may lag, and is never ahead.
 */
export class Witness {
  constructor(private readonly volume: Volume) {}

  /** 0 without a witness. */
  async epoch(): Promise<number> {
    return (await this.epochs())[0] ?? 0;
  }

  /** The manifest of `epoch` must be durable. Without room the witness lags, so that a full volume can be pruned. */
  async note(epoch: number): Promise<void> {
    try {
      await this.raise(epoch);
    } catch (error) {
      if (!isFull(error)) throw error;
    }
  }

  private async raise(epoch: number): Promise<void> {
    const { volume } = this;
    const nameOf = (each: number) => volume.control(`witness.${each}`);
    const [newest = 0, ...older] = await this.epochs();
    if (newest >= epoch) return;
    const isMoved = newest > 0 && (await succeeded(volume.rename(nameOf(newest), nameOf(epoch)), ["ENOENT"]));
    if (!isMoved) await succeeded(volume.createWith(nameOf(epoch), "", false), ["EEXIST"]);
    for (const each of older) await succeeded(volume.unlink(nameOf(each)), ["ENOENT"]);
  }

  /** Highest first. There are several after two replicas have raised it at once. */
  private async epochs(): Promise<number[]> {
    const names = (await this.volume.list(this.volume.control("."))) ?? [];
    return names.flatMap((name) => WITNESS.exec(name)?.slice(1).map(Number) ?? []).sort((left, right) => right - left);
  }
}
