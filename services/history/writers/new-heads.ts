/** What a compaction reads from the head tables, and what it adds to them. */
import type { FilePath } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { entryOf } from "../heads/entry.js";
import type { HeadTables } from "../heads/head-tables.js";
import { dueMsAfter } from "../manifest/due.js";
import type { Manifest } from "../manifest/manifest.js";
import { policyOf } from "../manifest/policy.js";
import { isPackDamage } from "../packs/failures.js";
import type { Throttle } from "../packs/throttle.js";

/** The entries of `paths`. One that is lost with its table and its pack is left out, so that compaction goes on. */
export async function headsOf(tables: HeadTables, manifest: Manifest, paths: Iterable<FilePath>, throttle: Throttle) {
  const heads = new Map<FilePath, HeadEntry>();
  // In order, so that each leaf is read once.
  for (const path of manifest.heads?.length ? [...paths].sort() : []) {
    await throttle.spend(0);
    try {
      const head = await tables.find(manifest, path);
      if (head) heads.set(path, head);
    } catch (error) {
      // If the manifest is merely out of date, the manifest update of this compaction fails.
      if (!isPackDamage(error)) throw error;
    }
  }
  return heads;
}

/** The entry of a path after these changes are packed. It never goes backwards. */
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
