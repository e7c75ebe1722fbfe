/**
 * Finds the journals that have lost their last records. Behind its checkpoint, such a journal looks like one whose
 * replica died earlier, and the objects of those records look like the garbage of a crash (I19). But a baton names the
 * last lost change of each path, and then the record that builds on it does.
 */
import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import { allows } from "../../old-formats/capabilities.js";
import { gapAt, type HeadEntry } from "../../storage/journal/packed.js";
import { shardsAmong } from "../../storage/protocol/baton.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { namesIn } from "../../storage/protocol/names.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";

/** Those that have lost a base of `records`. Once these are packed, `hasLostEnd` no longer sees that. */
export async function withLostBases(
  { archive, journals }: HistoryDependencies,
  manifest: Manifest,
  records: readonly OperationRecord[],
  heads: ReadonlyMap<FilePath, HeadEntry>,
): Promise<Set<IncarnationId>> {
  const own = new Set(records.map(({ operation }) => operation));
  // Only a closed cut has all its bases in packs (H12).
  const holder = allows(manifest, "closedCuts") ? archive : journals;
  const found = new Set<IncarnationId>();
  for (const { changes } of records)
    for (const { path, baseOperation: base, baseRevision } of changes) {
      if (own.has(base) || !isOperationId(base)) continue;
      if (manifest.heads ? (heads.get(path)?.revision ?? 0) >= baseRevision : archive.mayHave(base)) continue;
      const { incarnation } = partsOf(base);
      if (found.has(incarnation) || manifest.journals[incarnation]?.isOver) continue;
      if (!(await holder.find(base).catch(ignoreDamage))) found.add(incarnation);
    }
  return found;
}

/** For an incarnation that is wholly packed. It reads all batons, and all records that are not packed. */
export async function hasLostEnd(dependencies: HistoryDependencies, incarnation: IncarnationId): Promise<boolean> {
  const { volume, archive, journals, batons } = dependencies;
  const isLost = async (operation: OperationId): Promise<boolean> =>
    operation.startsWith(incarnation) && !(await archive.find(operation).catch(ignoreDamage));
  // The batons come first: one gives up its last operation only after a record has that as its base.
  const { layout } = batons;
  for (const shard of shardsAmong("batons", await namesIn(volume, "batons")))
    for await (const { last } of layout.below(shard)) if (await isLost(last)) return true;
  const isBuiltOn = async (other: IncarnationId): Promise<boolean> => {
    // Retention may have removed the base of a change that was stopped.
    for await (const scanned of journals.scan(other))
      for (const { path, baseOperation, baseRevision } of scanned.type === "operation" ? scanned.record.changes : [])
        if ((await isLost(baseOperation)) && !gapAt(await archive.gapsOf(path), baseRevision)) return true;
    return false;
  };
  for (const other of await journals.incarnations()) if (await isBuiltOn(other).catch(ignoreDamage)) return true;
  return false;
}
