/** Content packs that go too early, or never. */
import type { Plant } from "./plants.js";

export const LARGE_CONTENT_PLANTS: readonly Plant[] = [
  {
    name: "the sweep removes the content packs of a pack that is being written",
    file: "services/history/compaction/content-sweep.js",
    text: "undecided.has(operation) || ",
    planted: "",
    suite: "content packs",
    says: /ContentCorruptError: .*the pack history\/contents\/\S+ is missing/,
  },
  {
    name: "a rewrite does not note the content packs that it gives up",
    file: "services/history/compaction/rewrite.js",
    text: "await pack.release(released);",
    planted: "await pack.release([]);",
    suite: "content packs",
    says: /^ *\+ +'history\/contents\//m,
  },
  {
    name: "the mirror's expiry does not ask which content packs a state needs",
    file: "services/mirror/expiry.js",
    text: "await lists.of(packs);",
    planted: "await lists.of([]);",
    suite: "mirrored contents",
    says: /is missing in the mirror/,
  },
];
