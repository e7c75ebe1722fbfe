import { seenOf, toPlanned } from "../history/claims/work-dir.js";
import { linkMoved } from "../storage/protocol/moved-files.js";
import type { Volume } from "../volume/volume.js";
import { needsTrial, obstacleOf, REFUSES_LINK, tryOut, withAttributes } from "../write/pipeline/in-place/attributes.js";
import { assertClosed } from "../write/pipeline/writers.js";
import type { CurrentFile } from "./bases.js";
import type { Unit } from "./survey.js";
import type { WorkDir } from "./target-directories.js";

/**
 * Stages a change of attributes as a hard link to its live file (storage/protocol/attribute-change.ts), and returns the
 * file as it will be. Undefined if the file has to be replaced. Throws OpenForWritingError if that is not safe either.
 */
export async function stageAttributes(volume: Volume, workDir: WorkDir, { intent, base }: Unit, holding: CurrentFile) {
  const { path, mtimeNs: asked } = intent;
  const { stat } = base;
  if (stat?.type !== "file") return undefined;
  const obstacle = await obstacleOf(volume, path, stat, holding.content);
  if (obstacle) return void (await assertClosed(volume, path, obstacle));
  const content = withAttributes(holding.content, intent);
  const number = workDir.nextName();
  const name = volume.control(`${workDir.home}/put/${number}`);
  const isDated = typeof asked === "bigint";
  let { mtimeNs } = stat;
  if (needsTrial(intent)) {
    {
      await using trial = await volume.create(name);
      const kept = await tryOut(trial, content, isDated ? asked : 0n);
      if (isDated) mtimeNs = kept;
    }
    await volume.unlink(name);
  }
  if (!(await linkMoved(volume, { path, inode: stat.inode }, name)))
    return void (await assertClosed(volume, path, REFUSES_LINK));
  const attributes = toPlanned({ ...content, mtimeNs: isDated ? mtimeNs : undefined });
  // A new time would hide a write that has kept the size, so the last check then demands an unchanged file.
  workDir.plan.add("put", [path, number, seenOf(stat, !isDated), null, attributes]);
  return { content, inode: stat.inode, mtimeNs };
}
