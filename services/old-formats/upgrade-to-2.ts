import type { HistoryDependencies } from "../history/dependencies.js";
import { assertCurrent } from "../history/manifest/evidence.js";
import { beginHistory } from "../history/manifest/first-manifest.js";
import { EMPTY } from "../history/manifest/manifest.js";
import { DEFAULT_POLICY, type Policy } from "../history/manifest/policy.js";
import { isIncarnationId } from "../model/operation.js";
import { openFormat, UPGRADED } from "../storage/protocol/format.js";
import { DoubtError } from "../storage/protocol/found.js";
import { formatKnownTo } from "../storage/protocol/incarnation.js";
import { namesIn, removeTree } from "../storage/protocol/names.js";
import { MOVED } from "../storage/recovery/generations.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { refuseOlder, upgradeFormat } from "./older-versions.js";

/** Whether the volume was made with format 1. */
export async function isFromFormat1(volume: Volume): Promise<boolean> {
  const { version, features } = await openFormat(volume);
  return version === 1 || features.includes(UPGRADED);
}

/**
 * The retention policies for the first manifest of a volume before format 3. Only a new volume gets the default policy.
 * A volume that comes from format 1 or was served before gets none, which keeps everything.
 *
 * A volume that was served may have lost its manifest, which format 2 cannot detect. The default policy could then
 * remove revisions that the lost policies kept (I19).
 */
export const firstPolicies = async (volume: Volume): Promise<Policy[]> =>
  (await isFromFormat1(volume)) || (await namesIn(volume, "closed")).length > 0 ? [] : [DEFAULT_POLICY];

/**
 * Gives the volume format 2 and its first manifest. Idempotent: any replica may rerun it after a crash.
 *
 * In format 2, compaction deletes journal segments. Older versions would read a deleted segment as empty, so no such
 * version may run afterwards. At startup, an older replica reads `format`, registers in `incarnations/`, and then needs
 * the directory `generations/`. The upgrade replaces `format`, removes `generations/`, and then rechecks
 * `incarnations/`. So a replica that starts concurrently rejects the format, fails on the missing directory, or is
 * detected.
 */
export async function upgradeTo2({
  volume,
  incarnation,
  archive: { manifests },
  warn,
}: HistoryDependencies): Promise<void> {
  await beginHistory(volume, manifests);
  if ((await manifests.current()).name) return;
  await assertCurrent(volume, manifests);
  const sharing: string[] = [];
  if (await isFromFormat1(volume)) {
    await refuseOlder(volume, 2);
    await upgradeFormat(volume, incarnation.nextOperation(), 2);
    await moveGenerations(volume);
    await refuseOlder(volume, 2);
    for (const journal of (await namesIn(volume, "journal")).filter(isIncarnationId))
      if ((await formatKnownTo(volume, journal)) < 2) sharing.push(journal);
  }
  const policies = await firstPolicies(volume);
  await manifests.create({ ...EMPTY, sharing, policies });
  if (policies.length > 0 || (await isFromFormat1(volume))) return;
  const message =
    "The volume was served before and has no manifest, so its retention policy is not known. It keeps every revision until you set one with `safefile retention`.";
  warn("the volume has no retention policy", new DoubtError(message));
}

/**
 * Moves the entries of `generations/` to a new directory, and removes `generations/`. The only purpose is to shut out
 * versions that know only format 1, which cannot start without that directory. Renaming it would not be enough: a
 * network client that has it cached would go on using it.
 */
async function moveGenerations(volume: Volume): Promise<void> {
  await succeeded(volume.makeDirectory(volume.control(MOVED)), ["EEXIST"]);
  for (const name of (await volume.list(volume.control("generations"))) ?? [])
    await succeeded(volume.createWith(volume.control(`${MOVED}/${name}`), "", true), ["EEXIST"]);
  for (const directory of [MOVED, "."]) await volume.syncDirectory(volume.control(directory));
  await removeTree(volume, "generations");
  // Throws if an older replica has added an entry meanwhile.
  await succeeded(volume.removeDirectory(volume.control("generations")), ["ENOENT"]);
  await volume.syncDirectory(volume.control("."));
}
