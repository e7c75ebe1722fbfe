import { isRefusal } from "../../errors/index.js";
import { isTableDamage } from "../../history/heads/head-tables.js";
import { TableReader } from "../../history/heads/table-reader.js";
import type { ListedTable } from "../../history/manifest/manifest.js";
import { PACKS_DIRECTORY, PackDamagedError, PackMissingError } from "../../history/packs/pack.js";
import { HistoryDamagedError } from "../../storage/journal/packed.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf } from "../../volume/volume.js";
import type { VerifyContext } from "./delta-check.js";
import type { Finding } from "./finding.js";
import { freshPacks } from "./scope.js";

/**
 * Checks the blocks of a head table (an index of each path's newest revision) against their digests. If the table is
 * damaged, all head tables are rebuilt from the packs.
 */
export async function* checkTable(scope: VerifyContext, table: ListedTable): AsyncGenerator<Finding> {
  const error = await new TableReader(freshPacks(scope)).check(table, scope.read).catch((error: unknown) => {
    if (isUnreadable(error)) return new PackDamagedError(table.name, 0, `the volume answers ${codeOf(error)}`);
    if (!isTableDamage(error)) throw error;
    return error;
  });
  yield* scope.blocks.salvageKnown();
  // Report the error only if the manifest still lists the table. A merge may have replaced and deleted it (H6).
  if (!error || !(await scope.manifest()).heads?.some(({ name }) => name === table.name)) return;
  let next = "";
  let repaired = false;
  try {
    if (!scope.dryRun) await scope.history.buildHeads({ signal: scope.signal });
    repaired = !scope.dryRun;
    if (repaired) next = " The head tables were built again from the packs.";
  } catch (failure) {
    if (!(failure instanceof HistoryDamagedError) && !isRefusal(codeOf(failure))) throw failure;
    next = ` The packs answer in its place. It cannot be built again yet: ${(failure as Error).message}.`;
  }
  const storeName = `${PACKS_DIRECTORY}/${table.name}`;
  if (error instanceof PackMissingError)
    return yield { problem: "MISSING", storeName, repaired, message: `${storeName} is missing.${next}` };
  const message = `${storeName} is damaged at byte ${error.offset}: ${error.what}.${next}`;
  yield { problem: "CORRUPT", storeName, offset: error.offset, repaired, message };
}
