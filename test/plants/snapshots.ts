/** The mistakes that would break a snapshot. */
import type { Plant } from "./plants.js";

export const SNAPSHOT_PLANTS: readonly Plant[] = [
  {
    name: "a snapshot rests on barriers alone",
    file: "services/storage/journal/journals.js",
    text: "if (this.packed.isCutPending)",
    planted: "if (false)",
    suite: "instants",
    says: /the index is ahead of its data/,
    by: { only: "another replica acknowledged before" },
  },
  {
    name: "a snapshot is made from a manifest that has passed its instant",
    file: "services/history/snapshots/consistent-cuts.js",
    text: "!hasPassed(now, struck, ends)",
    planted: "true",
    suite: "instants",
    says: /the index is ahead of its data/,
    by: { only: "passes the instant" },
  },
];
