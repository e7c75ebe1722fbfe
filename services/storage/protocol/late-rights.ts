import type { FilePath } from "../../model/paths/path.js";
import { OWNER_READS_AND_WRITES } from "../../volume/in-place-attributes.js";
import { ignoreNotPlain, unless, type Volume } from "../../volume/volume.js";
import type { Head } from "./heads.js";

/** How many further changes of the path one correction follows. */
const ROUNDS_MAX = 16;

/**
 * Gives a path the rights of its newest revision, after this replica may have set older ones late, with the mode
 * `lateMode`. Nothing can fence the chmod of a directory, and the client of a network volume may still resolve a removed
 * link to a file. So a publisher that finds its step finished by another one calls this.
 *
 * A further change may commit meanwhile, and this call may then be late itself. So it repeats until the newest revision
 * is the same after its calls as before them.
 */
export async function correctLateRights(
  volume: Volume,
  newestOf: (path: FilePath) => Promise<Head | undefined>,
  path: FilePath,
  lateMode: number,
): Promise<void> {
  let mode = lateMode;
  for (let round = 0, applied: Head | undefined; round < ROUNDS_MAX; round++) {
    const newest = await newestOf(path);
    if (!newest || newest.record.operation === applied?.record.operation) return;
    await volume.refresh(path);
    await unless(["ENOENT", "EACCES", "EPERM"], apply(volume, newest, mode)).catch(ignoreNotPlain);
    applied = newest;
    mode = newest.change.content?.mode ?? newest.change.directoryMode;
  }
}

async function apply(volume: Volume, { change }: Head, lateMode: number): Promise<void> {
  const { path, kind, content, directoryMode, directoryRights } = change;
  const found = await volume.find(path);
  await using live = found.live;
  const { stat } = found;
  // Any other mode is that of a later change, or of another program.
  if (!stat || (stat.mode | OWNER_READS_AND_WRITES) !== (lateMode | OWNER_READS_AND_WRITES)) return;
  if (stat.type === "directory" && kind === "MAKE_DIRECTORY" && directoryRights)
    return await volume.giveRights(path, directoryMode, directoryRights);
  if (stat.type !== "file" || !content || content.link || stat.mode === content.mode) return;
  await using file = await volume.openRead(live);
  if ((await file.stat()).inode === change.inode) await file.setMode(content.mode);
}
