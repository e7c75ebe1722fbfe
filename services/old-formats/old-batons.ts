/**
 * How the upgrade to format 3 disposes of the batons of format 2. A baton is a path's ownership file. Its name has an
 * epoch (a fencing token) and the path's last committed operation.
 */

import type { HistoryDependencies } from "../history/dependencies.js";
import { eachOf } from "../model/async/each.js";
import { NO_OPERATION } from "../model/operation.js";
import { batonName, GONE, shardsAmong } from "../storage/protocol/baton.js";
import { namesIn, removeTree } from "../storage/protocol/names.js";
import { succeeded } from "../volume/volume.js";

const PARALLEL = 16;

/** The highest epoch that any format 2 baton had when this call began. */
export async function highestOldEpoch(dependencies: HistoryDependencies, signal?: AbortSignal): Promise<number> {
  const { volume } = dependencies;
  let highest = 0;
  for (const shard of shardsAmong("batons", await namesIn(volume, "batons")))
    await eachOf(shardsAmong(shard, await volume.list(volume.control(shard))), PARALLEL, async (directory) => {
      signal?.throwIfAborted();
      for (const { epoch } of await dependencies.batons.format2.allIn(directory)) highest = Math.max(highest, epoch);
    });
  return highest;
}

/**
 * Removes the format 2 batons below the directory `shard`, whose listing is `names`. The upgrade must be complete, so
 * that the manifest's `epochFloor` covers their epochs. If a baton's last operation is in no pack, the baton is
 * evidence of a loss: it is reported, and moved to `found/`.
 */
export async function removeOldBatons(
  dependencies: HistoryDependencies,
  shard: string,
  names: readonly string[],
  signal?: AbortSignal,
): Promise<void> {
  const { volume, archive, warn } = dependencies;
  const directories = shardsAmong(shard, names);
  if (directories.length === 0) return;
  await archive.manifests.durable();
  await eachOf(directories, PARALLEL, async (directory) => {
    signal?.throwIfAborted();
    for (const baton of await dependencies.batons.format2.allIn(directory)) {
      if (baton.last === NO_OPERATION || archive.mayHave(baton.last)) continue;
      const kept = `found/baton.${baton.hash}.${baton.epoch}.${baton.last}`;
      await succeeded(volume.makeDirectory(volume.control("found")), ["EEXIST"]);
      if (await succeeded(volume.rename(volume.control(batonName(baton)), volume.control(kept)), GONE))
        warn(
          `an ownership record of format 2 is kept as ${kept}`,
          new Error(`no pack has its operation ${baton.last}`),
        );
    }
    await removeTree(volume, directory);
  });
}
