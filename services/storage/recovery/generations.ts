import type { IncarnationId } from "../../model/operation.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { identityOf } from "../protocol/incarnation.js";
import { namesIn } from "../protocol/names.js";

/**
 * Whether a volume needs a replay of its journals (crash recovery) in this boot of its host:
 *
 *     CURRENT   no: it was recovered for this boot
 *     NEW       no: nothing can have been acknowledged on it before this boot
 *     KEPT      no: the server of a network volume persists acknowledged renames, and contents were synced first
 *     BEHIND    yes: there may have been a power cut since it was last recovered
 */
export type BootState = "CURRENT" | "NEW" | "KEPT" | "BEHIND";

/** Records the host boots for which a volume was recovered, as `generations/<number>.<boot id>`. */
export class Generations {
  constructor(private readonly volume: Volume) {}

  async bootState(): Promise<BootState> {
    const { newest, isCurrent } = await this.read();
    if (isCurrent) return "CURRENT";
    if (this.volume.kind === "network") return "KEPT";
    return newest === 0 && (await this.isNew()) ? "NEW" : "BEHIND";
  }

  /** Records durably that the volume is recovered for this boot. */
  async record(): Promise<void> {
    const { newest, isCurrent } = await this.read();
    const name = this.volume.control(`generations/${newest + 1}.${this.volume.bootId}`);
    if (!isCurrent) await succeeded(this.volume.createWith(name, "", true), ["EEXIST"]);
    // Fsync even if the marker existed, because its creator may have died before the fsync. If a power cut lost the
    // only marker, the next boot could take the volume for a new one and skip the replay.
    await this.volume.syncDirectory(this.volume.control("generations"));
  }

  private async read(): Promise<{ newest: number; isCurrent: boolean }> {
    const generations = (await namesIn(this.volume, "generations")).map(parse);
    const newest = generations.reduce((most, each) => Math.max(most, each.number), 0);
    return {
      newest,
      isCurrent: generations.some(({ number, bootId }) => number === newest && bootId === this.volume.bootId),
    };
  }

  /**
   * Whether all journals belong to processes of the current boot. A process without an identity file is taken to be
   * just starting, and counts as current.
   */
  private async isNew(): Promise<boolean> {
    for (const incarnation of await namesIn(this.volume, "journal")) {
      const identity = await identityOf(this.volume, incarnation as IncarnationId);
      if (identity && identity.bootId !== this.volume.bootId) return false;
    }
    return true;
  }
}

/** `<number>.<boot id>`. */
function parse(name: string): { number: number; bootId: string } {
  const dot = name.indexOf(".");
  return { number: Number(name.slice(0, dot)), bootId: name.slice(dot + 1) };
}
