/**
 * Finds the steps of an undo that other programs hold up, while it plans. Found only when it runs, such a step would
 * leave a move half undone, or a SQLite database apart from its log.
 */
import { BATCH } from "../../model/async/batches.js";
import { batchesOf } from "../../model/async/each.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { databaseFilesOf } from "../../model/sqlite-files.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import { filesInUse } from "../../write/pipeline/files-in-use.js";
import { isDatabaseLog, logsAmong } from "../database-logs.js";
import type { RestoreDependencies } from "../dependencies.js";
import { inUseNote, isFileState, type RestoreStep } from "../step.js";

/** The reason for each path that has to stay. Writers are looked for only if the undo `hasMoves`. */
export async function heldAmong(
  { files, volume }: Pick<RestoreDependencies, "files" | "volume">,
  spill: Spill,
  steps: Items<RestoreStep>,
  hasMoves: boolean,
): Promise<SpillMap<FilePath, string>> {
  const held = spill.map<FilePath, string>();
  const staying = mapped(steps, ({ path, type, action }) => (type === "file" && action === "LEFT" ? path : undefined));
  for await (const batch of batchesOf(staying, BATCH)) {
    const logs = await logsAmong(files, batch.flatMap(databaseFilesOf).filter(isDatabaseLog));
    for (const { path, live } of logs) {
      const all = live ? databaseFilesOf(path) : [];
      // SQLite makes the index of a WAL anew, so a changed one holds nothing up.
      const cause = all.find((each) => batch.includes(each) && !each.endsWith("-shm"));
      for (const each of cause ? all : [])
        await held.set(each, `it belongs to the same SQLite database as ${cause}, which stays`);
    }
  }
  if (!hasMoves) return held;
  const taken = mapped(steps, ({ path, type, change, seen }) =>
    change && type === "file" && isFileState(seen) ? { path, exists: true } : undefined,
  );
  for await (const batch of batchesOf(taken, BATCH))
    for (const use of await filesInUse(volume, batch)) await held.set(use.path as FilePath, inUseNote(use));
  return held;
}
