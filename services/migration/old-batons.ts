/**
 * A baton is a path's ownership record. In formats 1 and 2, every path that was ever changed has one, as
 * `batons/<hh>/<hh>/<path-hash>.<epoch>.<op>.<last>`. Only its place differs from that of a current baton.
 */
import { type Manifest, packsOf } from "../history/manifest/manifest.js";
import { eachOf } from "../model/async/each.js";
import { isOperationId } from "../model/operation.js";
import {
  type Baton,
  batonDirectory,
  batonName,
  GONE,
  isPathHash,
  newestBaton,
  shardsAmong,
} from "../storage/protocol/baton.js";
import { keepFound } from "../storage/protocol/found.js";
import { removeTree } from "../storage/protocol/names.js";
import { succeeded, unless, type Volume } from "../volume/volume.js";

const PARALLEL = 16;
const HASH_CHARS = 40;

const list = async (volume: Volume, directory: string): Promise<string[]> =>
  (await unless(["ENOTDIR"], volume.list(volume.control(directory)))) ?? [];

/** The directories that hold batons of formats 1 and 2. */
export async function oldBatonDirectories(volume: Volume): Promise<string[]> {
  const found: string[] = [];
  await eachOf(shardsAmong("batons", await list(volume, "batons")), PARALLEL, async (shard) => {
    found.push(...shardsAmong(shard, await list(volume, shard)));
  });
  return found;
}

/**
 * Moves each old baton to its current place, durably. It keeps its state, so the recovery treats the path like any
 * other. A rename succeeds once, so several processes may do this at the same time.
 *
 * If `manifest` has an `epochFloor`, an earlier upgrade has already packed all that the old batons name, and they are
 * removed instead. One whose last operation is in no pack is evidence of a loss, and goes to `found/`.
 */
export async function moveOldBatons(
  volume: Volume,
  manifest: Manifest | undefined,
  onProgress: (done: number, total: number) => void,
): Promise<void> {
  const directories = await oldBatonDirectories(volume);
  if (directories.length === 0) return;
  let done = 0;
  await eachOf(directories, PARALLEL, async (directory) => {
    for (const [name, baton] of await batonsOf(volume, directory))
      if (manifest?.epochFloor === undefined) await move(volume, name, baton);
      else if (isOperationId(baton.last) && packsOf(manifest, baton.last).length === 0) await keepFound(volume, name);
    onProgress(++done, directories.length);
  });
  // A file system may persist the removal of a directory before the renames out of it.
  await volume.syncAll();
  await eachOf(directories, PARALLEL, (directory) => removeTree(volume, directory));
  await volume.syncAll();
}

/** The newest baton of each path in `directory`, with the name of its file. */
async function batonsOf(volume: Volume, directory: string): Promise<[name: string, baton: Baton][]> {
  const byHash = Map.groupBy(await list(volume, directory), (name) => name.slice(0, HASH_CHARS));
  return [...byHash].flatMap<[string, Baton]>(([hash, names]) => {
    const states = names.map((name) => name.slice(HASH_CHARS + 1));
    const baton = isPathHash(hash) ? newestBaton({ hash }, states) : undefined;
    return baton ? [[`${directory}/${hash}.${baton.epoch}.${baton.owner}.${baton.last}`, baton]] : [];
  });
}

async function move(volume: Volume, name: string, baton: Baton): Promise<void> {
  const [old, directory] = [volume.control(name), batonDirectory(baton)];
  // ENOENT means that the old name is gone, or that a reader has removed the empty directory.
  do {
    await succeeded(volume.makeDirectory(volume.control(directory)), ["EEXIST"]);
    // A path must never have two batons. A power cut can leave both names, and a lost manifest a superseded baton.
    if (newestBaton(baton, await list(volume, directory))) return;
  } while (
    !(await succeeded(volume.rename(old, volume.control(batonName(baton))), GONE)) &&
    (await volume.isThere(old))
  );
}
