/**
 * Detects journals whose tail is lost. Past its checkpoint, a truncated journal looks as if its replica had died
 * earlier, and the objects of the lost records look like crash garbage (I19). The evidence is a dangling reference: the
 * path's baton, or later the next record of the path, names an operation that cannot be found.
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

/** The journals that have lost a base of `records`. `hasLostEnd` cannot detect that once `records` are packed. */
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

/** Whether a fully packed journal has lost its tail. Reads all batons and all unpacked records. */
export async function hasLostEnd(dependencies: HistoryDependencies, incarnation: IncarnationId): Promise<boolean> {
  const { volume, archive, journals, batons } = dependencies;
  const isLost = async (operation: OperationId): Promise<boolean> =>
    operation.startsWith(incarnation) && !(await archive.find(operation).catch(ignoreDamage));
  // Batons first: a baton stops naming an operation only after a journal record names it as its base.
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
