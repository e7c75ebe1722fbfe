/** The mistakes that would leave a mirror from which no volume can be rebuilt. */
import type { Plant } from "./plants.js";

export const MIRROR_PLANTS: readonly Plant[] = [
  {
    name: "a state is put while its packs are still on their way",
    file: "services/mirror/shipper.js",
    text: "await this.sendAll(files, signal);",
    planted: "this.sendAll(files, signal).catch(() => undefined);",
    suite: "shipping",
    says: /has gone on without its pack/,
    by: { only: "refuses one of its packs" },
  },
  {
    name: "a copy of the volume may write to the mirror",
    file: "services/mirror/lineage.js",
    text: "await this.isOwn(name)",
    planted: "true",
    suite: "shipping",
    says: /from a copy of this volume/,
    by: { only: "has diverged" },
  },
];
