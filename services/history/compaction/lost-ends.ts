/**
 * Detects journals whose tail is lost. A journal that is truncated after its checkpoint looks as if its replica had
 * simply died earlier. The content files of the lost records would then be deleted as garbage (I19).
 *
 * The evidence of a loss is a reference to an operation that cannot be found. A path's baton (ownership record) names
 * the path's last operation, and each record names its "base", the previous operation on the path.
 */
import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { gapAt, type HeadEntry } from "../../storage/journal/packed.js";
import { shardsAmong } from "../../storage/protocol/baton.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { namesIn } from "../../storage/protocol/names.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";

/**
 * The journals that should hold the base of one of `records`, but do not. Call this before `records` are packed,
 * because `hasLostEnd` follows only the references of unpacked records.
 */
export async function withLostBases(
  { archive }: HistoryDependencies,
  manifest: Manifest,
  records: readonly OperationRecord[],
  heads: ReadonlyMap<FilePath, HeadEntry>,
): Promise<Set<IncarnationId>> {
  const own = new Set(records.map(({ operation }) => operation));
  const found = new Set<IncarnationId>();
  for (const { changes } of records)
    for (const { path, baseOperation: base, baseRevision } of changes) {
      if (own.has(base) || !isOperationId(base)) continue;
      if (manifest.heads ? (heads.get(path)?.revision ?? 0) >= baseRevision : archive.mayHave(base)) continue;
      const { incarnation } = partsOf(base);
      if (found.has(incarnation) || manifest.journals[incarnation]?.isOver) continue;
      // No change is packed before its base (H12), so only the packs can have it.
      if (!(await archive.find(base).catch(ignoreDamage))) found.add(incarnation);
    }
  return found;
}

/** Whether a fully packed journal has lost its tail. Reads all batons and all unpacked records. */
export async function hasLostEnd(dependencies: HistoryDependencies, incarnation: IncarnationId): Promise<boolean> {
  const { volume, archive, journals, batons } = dependencies;
  const isLost = async (operation: OperationId): Promise<boolean> =>
    operation.startsWith(incarnation) && !(await archive.find(operation).catch(ignoreDamage));
  // Read the batons before the journals. A concurrent change moves the reference from the baton into a new journal
  // record, so the opposite order could miss it in both places.
  for (const shard of shardsAmong("batons", await namesIn(volume, "batons")))
    for await (const { last } of batons.below(shard)) if (await isLost(last)) return true;
  const isBuiltOn = async (other: IncarnationId): Promise<boolean> => {
    // An aborted record may name an old base that retention has removed since. That is no loss, so a missing base
    // counts only if it is not among the path's removed revisions (`gapsOf`).
    for await (const scanned of journals.scan(other))
      for (const { path, baseOperation, baseRevision } of scanned.type === "operation" ? scanned.record.changes : [])
        if ((await isLost(baseOperation)) && !gapAt(await archive.gapsOf(path), baseRevision)) return true;
    return false;
  };
  for (const other of await journals.incarnations()) if (await isBuiltOn(other).catch(ignoreDamage)) return true;
  return false;
}
