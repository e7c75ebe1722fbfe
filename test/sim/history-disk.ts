import { ManifestLostError, OutdatedTreeError } from "../../services/history/manifest/witness.js";
import { withoutStaleNames } from "../../services/volume/network/stale-names.js";
import { joinRoots } from "../../services/volume/store/two-roots.js";
import { codeOf, type Volume } from "../../services/volume/volume.js";
import type { Simulation } from "./cluster.js";
import { FakeDisk } from "./fake-disk.js";
import { FakeVolume } from "./fake-volume.js";
import { type Interference, UNDISTURBED } from "./interference.js";

const VICTIMS = ["tree", "history", "both"] as const;
export const CUTS_OF_TWO = VICTIMS.map((victim) => `power cut of two disks: ${victim}`);

/** The second disk of a simulation. No flush of one disk orders anything on the other. */
export class HistoryDisk {
  disk: FakeDisk;
  private readonly kind: "local" | "network";

  constructor(private readonly world: Simulation) {
    this.kind = world.chance(world.kind === "network" ? 0.8 : 0.25) ? "network" : "local";
    this.disk = new FakeDisk(world.flavour, () => world.scheduler.nowMs);
  }

  join(tree: Volume, interference: Interference = UNDISTURBED): Volume {
    const isNetwork = this.kind === "network";
    const losesReply = (call: string): boolean =>
      isNetwork &&
      interference !== UNDISTURBED &&
      ["rename", "link"].includes(call) &&
      !this.world.isCalm &&
      this.world.chance(0.02);
    const fake = new FakeVolume(this.disk, this.kind, tree.bootId, { ...interference, losesReply }, "second:/");
    const history = isNetwork ? withoutStaleNames(fake) : fake;
    return joinRoots({ tree, history, historyPath: "second:", isOneFileSystem: false });
  }

  /** Draws which disks lose power, and cuts this one. If it is the only one, the hosts run on, so no replay follows. */
  cut(): (typeof VICTIMS)[number] {
    const { world } = this;
    const victim = world.pick(VICTIMS);
    world.count(`power cut of two disks: ${victim}`);
    world.note(`*** power cut: ${victim}`);
    if (victim === "history") for (const replica of world.alive) world.kill(replica);
    if (victim !== "tree") this.disk = this.disk.powerCut(world.random, this.kind === "network");
    return victim;
  }

  /** No fault may leave the two disks out of step, and no rename may cross them. */
  judge(error: unknown): void {
    if (error instanceof OutdatedTreeError || error instanceof ManifestLostError || codeOf(error) === "EXDEV")
      this.world.fail(error);
  }
}
