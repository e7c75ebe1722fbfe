/**
 * A "baton" is a path's ownership file, and its "epoch" is a fencing token that grows with each owner. Format 3 drops
 * the batons of idle paths. So the upgrade pauses writes, packs all journals, and stores `epochFloor` in the manifest:
 * an upper bound on all old epochs, above which new batons start.
 */

import { VolumeUnavailableError } from "../errors/index.js";
import { type Barrier, endPause } from "../history/coordination/barrier.js";
import { PAUSE_MS_MAX } from "../history/coordination/cold-heads.js";
import type { HistoryDependencies } from "../history/dependencies.js";
import { buildHeads } from "../history/writers/build.js";
import type { IncarnationId } from "../model/operation.js";
import { MEMBER_DIRECTORIES, membersOf } from "../storage/journal/members.js";
import { succeeded, unless, type Volume } from "../volume/volume.js";
import { highestOldEpoch } from "./old-batons.js";
import { refuseOlder, upgradeFormat } from "./older-versions.js";

/** An upper bound on how fast an epoch can grow. Each increment takes a rename and a turn of the event loop. */
const EPOCHS_PER_MS = 50;
/** Compaction repeats until a round is this short, so that little remains to pack while writes are paused. */
const CATCH_UP_MS = PAUSE_MS_MAX / 5;
const CATCH_UPS_MAX = 5;

/**
 * Takes a volume from format 2 to format 3, unless it has that. Idempotent: any replica may rerun it after a crash
 * (docs/internals/cold-paths.md). `compact` packs all resolved records.
 */
export async function upgradeTo3(
  dependencies: HistoryDependencies,
  barrier: Barrier,
  compact: () => Promise<void>,
  signal?: AbortSignal,
): Promise<void> {
  const { manifests } = dependencies.archive;
  if ((await manifests.current()).manifest.epochFloor !== undefined) return;
  await shutOutOlder(dependencies);
  await manifests.update((now) => (now.format === 3 ? undefined : { ...now, format: 3 }));
  // Do the slow work before pausing writes. That includes finding the highest epoch, although writers keep raising
  // epochs meanwhile. `epochFloor` below makes up for that by adding EPOCHS_PER_MS for each elapsed millisecond.
  if (!(await manifests.current()).manifest.heads) await buildHeads(dependencies);
  const startMs = performance.now();
  const highest = await highestOldEpoch(dependencies, signal);
  for (let round = 0; round < CATCH_UPS_MAX; round++) {
    const roundMs = performance.now();
    await barrier.seal();
    await compact();
    if (performance.now() - roundMs < CATCH_UP_MS) break;
  }
  const paused = await barrier.begin((now, paused) => (now.epochFloor === undefined ? { ...now, paused } : now));
  try {
    await barrier.pass(paused, compact, PAUSE_MS_MAX, signal);
    const epochFloor = highest + EPOCHS_PER_MS * Math.ceil(performance.now() - startMs);
    const isDone = await manifests.update(({ paused: standing, ...rest }) =>
      standing === paused ? { ...rest, epochFloor } : undefined,
    );
    if (isDone) dependencies.upgraded();
  } finally {
    await endPause(manifests, paused);
  }
  if ((await manifests.current()).manifest.epochFloor === undefined)
    throw new VolumeUnavailableError(
      undefined,
      "The upgrade to format 3 was interrupted, and lost nothing.",
      {},
      "try again",
    );
}

/**
 * Ensures that no older version runs or can start. Raising `format` is not enough: an older replica may have read that
 * file already, and register in `incarnations/` only later, on a full volume much later. So that directory is removed.
 * The removal fails if the replica has registered, and after the removal it cannot register.
 */
async function shutOutOlder({ volume, incarnation }: HistoryDependencies): Promise<void> {
  await refuseOlder(volume, 3);
  await upgradeFormat(volume, incarnation.nextOperation(), 3);
  for (let attempt = 0; attempt < 3; attempt++) {
    const members = await membersOf(volume);
    await refuseOlder(volume, 3, members);
    if (await moveMembers(volume, members)) return;
  }
  const what = "The upgrade to format 3 waits, because .safefile/incarnations does not become empty.";
  throw new VolumeUnavailableError(undefined, what, {}, "remove what is no replica's file from it, then try again");
}

/**
 * Moves the registration files of `members` to the new directory, and removes `incarnations/`. Versions of format 2
 * cannot begin a change without that directory. Returns false if it still has the file of another replica.
 */
async function moveMembers(volume: Volume, members: readonly IncarnationId[]): Promise<boolean> {
  const [first, moved] = MEMBER_DIRECTORIES;
  await succeeded(volume.makeDirectory(volume.control(moved)), ["EEXIST"]);
  await volume.syncDirectory(volume.control("."));
  for (const id of members)
    await succeeded(volume.rename(volume.control(`${first}/${id}`), volume.control(`${moved}/${id}`)), ["ENOENT"]);
  await volume.syncDirectory(volume.control(moved));
  const removing = unless(["ENOENT"], volume.removeDirectory(volume.control(first)));
  if (!(await succeeded(removing, ["ENOTEMPTY", "EEXIST"]))) return false;
  await volume.syncDirectory(volume.control("."));
  return true;
}
