/** Flushes that one file system makes needless, because it keeps its names in order. */
import type { Plant } from "./plants.js";

export const HISTORY_ROOT_PLANTS: readonly Plant[] = [
  {
    name: "the witness of the history root is raised before that of the tree is durable",
    file: "services/history/manifest/witness.js",
    text: 'await roots.tree.syncDirectory(roots.tree.control("."));',
    planted: "",
    suite: "two disks",
    says: /older than its history root/,
  },
  {
    name: "a swap of the manifest flushes the tree, and not the history root",
    file: "services/history/manifest/manifests.js",
    text: 'await volume.syncDirectory(volume.control(each === "." ? inHistory(volume, ".") : each));',
    planted: "await volume.roots.tree.syncAll();",
    suite: "two disks",
    says: /manifest of the history is lost/,
  },
];
