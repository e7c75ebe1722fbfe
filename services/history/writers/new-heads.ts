/** How compaction reads and updates the head tables, which map each path to its newest packed change. */
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { entryOf } from "../heads/entry.js";
import type { HeadTables } from "../heads/head-tables.js";
import { dueMsAfter } from "../manifest/due.js";
import type { Manifest } from "../manifest/manifest.js";
import { policyOf } from "../manifest/policy.js";
import { isPackDamage } from "../packs/failures.js";
import type { Throttle } from "../packs/throttle.js";

/**
 * Looks up the entries of `paths`. If both the table and the pack of a path are damaged, the path is omitted, so that
 * compaction can continue.
 */
export async function headsOf(tables: HeadTables, manifest: Manifest, paths: Iterable<FilePath>, throttle: Throttle) {
  const heads = new Map<FilePath, HeadEntry>();
  // Sort the paths, so that each block of a table is read only once.
  for (const path of manifest.heads?.length ? [...paths].sort() : []) {
    await throttle.spend(0);
    try {
      const head = await tables.find(manifest, path);
      if (head) heads.set(path, head);
    } catch (error) {
      // The file may also be missing only because `manifest` is stale. Ignoring that is safe, since the commit of this
      // compaction will then fail.
      if (!isPackDamage(error)) throw error;
    }
  }
  return heads;
}

/** The entry of a path after `changes` are packed. Its revision is never lower than that of `before`. */
export function headAfter(
  { policies }: Manifest,
  before: HeadEntry | undefined,
  changes: readonly { readonly record: OperationRecord }[],
): HeadEntry {
  const added = changes.map(({ record }) => entryOf(record));
  const head = added.reduce((kept, each) => (each.revision > kept.revision ? each : kept), before ?? added[0]!);
  const baseRevision = changes.reduce(
    (least, { record }) => Math.min(least, record.changes[0]!.baseRevision),
    Infinity,
  );
  const follows = baseRevision === (before?.revision ?? 0);
  return { ...head, dueMs: dueMsAfter(policyOf(policies, head.path), head, follows && { before, added }) };
}
