/** The mistakes that would break the staging and the reading of many files at once. */
import type { Plant } from "./plants.js";

export const BULK_PLANTS: readonly Plant[] = [
  {
    name: "the filler digests the bytes that it was given, and does not read them back",
    file: "services/volume/fill/sync-fill.js",
    text: 'hash("sha256", back, "binary")',
    planted: 'hash("sha256", of ? back : bytes.subarray(offset, offset + sizeBytes), "binary")',
    suite: "bulk staging",
    says: /was acknowledged/,
    by: { only: "the volume has spoiled" },
  },
  {
    name: "a batch does not count its files towards the next flush",
    file: "services/trees/batch-staging.js",
    text: "await staging.flushes.add(sizes);",
    planted: "",
    suite: "bulk staging",
    says: /pile up unflushed/,
    by: { only: "while many files" },
  },
  {
    name: "a batch of deletions trusts the cached blocks of the stored copies",
    file: "services/history/store/stored-heads.js",
    text: "return await this.blocks.isSound(file, block, sinceMs);",
    planted: "return true;",
    suite: "bulk staging",
    says: /was not stored again/,
    by: { only: "a cached block" },
  },
  {
    name: "a large transaction commits without a flush of its staged files",
    file: "services/trees/large-attempt.js",
    text: "await volume.syncAll();",
    planted: "",
    suite: "bulk staging",
    says: /no flush precedes the commit/,
    by: { only: "before the commit" },
  },
  {
    name: "the bulk read of a snapshot leaves out the last path of each full batch",
    file: "services/past/past-tree.js",
    text: "return batch.map(",
    planted: "return batch.slice(0, PATHS_MAX - 1).map(",
    suite: "bulk reads",
    says: /deep-equal/,
  },
  {
    name: "a directory counts as unchanged by a ctime that follows the snapshot",
    file: "services/past/unchanged-paths.js",
    text: "return isOlder;",
    planted: "return true;",
    suite: "short plans",
    says: /the new file stays/,
  },
];
