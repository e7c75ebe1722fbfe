import { baseNameOf, type FilePath, parentOf } from "../model/path.js";
import { hasCapability } from "./capabilities.js";
import { canOverrideMode } from "./mode-overrides.js";
import { assertWritable, type ExtendedStat, extendedStatOf, isWritableSync, statusSync } from "./native.js";
import { assertQuota, maySetProjects } from "./project-move.js";
import { crossesCephQuota, crossesProjects, projectOf, projectSync } from "./rename-boundary.js";
import { volumeUser } from "./user.js";
import { codeOf, type Direction, type DryRunCache, NotPlainError, type RestoredEntry } from "./volume.js";

const refused = (code: string, why: string): Error => Object.assign(new Error(`${code}: ${why}`), { code });

/** A rename between `path`, in the open directory `directory`, and `.safefile`, which is open as `control`. */
export interface PlannedRename {
  readonly path: FilePath;
  readonly direction: Direction;
  readonly directory: number;
  readonly control: number;
  readonly isGuarded?: boolean | undefined;
  readonly restoredEntry?: RestoredEntry | undefined;
}

/**
 * Implements `Volume.dryRun`. `boundaries` names the quota boundaries that the file system may have. It stats the
 * entries and applies the rules of rename(2) itself, because a trial rename could race with another program.
 */
export async function dryRun(planned: PlannedRename, boundaries?: "projects" | "CephFS quotas"): Promise<void> {
  const { path, direction, directory, control } = planned;
  const [own, parent, found] = await Promise.all([
    extendedStatOf(control, ""),
    extendedStatOf(directory, ""),
    extendedStatOf(directory, baseNameOf(path)),
  ]);
  // If their attributes cannot be read, the change is not refused beforehand.
  if (!own || !parent) return;
  assertSameMount(path, own, parent, found);
  assertSameEncryption(direction, own, parent);
  await assertWritable(`/proc/self/fd/${directory}`).catch(async (error: unknown) => {
    const mayOverrideMode = codeOf(error) === "EACCES" && !planned.isGuarded && !parent.isFrozen;
    if (!mayOverrideMode || !(await canOverrideMode(directory))) throw error;
  });
  if (found) assertMovable(found, parent);
  if (boundaries === "CephFS quotas" && (await crossesCephQuota(control, directory, path.split("/").length - 1)))
    throw refused("EXDEV", "another quota");
  const live = boundaries === "projects" && projectHolder(planned, found);
  if (!live || !crossesProjects(direction, await projectOf(`/proc/self/fd/${control}/.`), await projectOf(live)))
    return;
  if (direction === "out" || !planned.restoredEntry || !maySetProjects())
    throw refused("EXDEV", "another quota project");
  await assertQuota(directory, planned.restoredEntry);
}

/** The cache key of a `dryRun` result within one directory: all inputs from the entry, except its quota project. */
export const verdictKeyOf = (direction: Direction, found: ExtendedStat | undefined): string =>
  found ? `${direction} ${found.mount} ${found.isFrozen} ${found.uid}` : direction;

/** Runs `judge` once per directory and cache key. Further entries cost one stat instead of six or more calls. */
export async function oncePerVerdictKey(
  verdicts: DryRunCache,
  root: number,
  path: FilePath,
  direction: Direction,
  judge: () => Promise<void>,
): Promise<void> {
  const key = `${verdictKeyOf(direction, await extendedStatOf(root, path))} ${parentOf(path)}`;
  const known = verdicts.get(key);
  // Do not reuse a cached failure: the error must name this path, and may have come from a stale cache entry.
  if (known) return await known.catch(judge);
  verdicts.set(key, judge());
  await verdicts.get(key);
}

/** Whether `dryRun` would throw nothing on a local volume, found out on this thread. */
export function isChangeableSync(planned: PlannedRename): boolean {
  const { path, direction, directory, control } = planned;
  const own = statusSync(control, "");
  const parent = statusSync(directory, "");
  const found = statusSync(directory, baseNameOf(path));
  if (!own || !parent) return true;
  try {
    assertSameMount(path, own, parent, found);
    assertSameEncryption(direction, own, parent);
    if (found) assertMovable(found, parent);
  } catch {
    return false;
  }
  const live = projectHolder(planned, found);
  if (live && crossesProjects(direction, projectSync(`/proc/self/fd/${control}/.`), projectSync(live))) return false;
  return isWritableSync(directory);
}

/** The live entry whose quota project is checked. None for the removal of a directory, which can be done in place. */
function projectHolder({ path, direction, directory }: PlannedRename, found?: ExtendedStat): string | undefined {
  if (direction === "in") return `/proc/self/fd/${directory}/.`;
  return found?.isFile ? `/proc/self/fd/${directory}/${baseNameOf(path)}` : undefined;
}

/** An encrypted directory (fscrypt) takes no file that is not encrypted. */
function assertSameEncryption(direction: Direction, own: ExtendedStat, parent: ExtendedStat): void {
  if (direction === "in" && parent.isEncrypted && !own.isEncrypted) throw refused("EXDEV", "an encrypted directory");
}

function assertSameMount(
  path: FilePath,
  own: ExtendedStat,
  parent: ExtendedStat,
  found: ExtendedStat | undefined,
): void {
  if (parent.mount !== own.mount || (found && found.mount !== parent.mount)) throw new NotPlainError(path, "mount");
  // A subvolume of btrfs is no mount, and yet no file can be renamed into it or out of it.
  if (parent.device !== own.device) throw refused("EXDEV", "another subvolume");
}

function assertMovable(found: ExtendedStat, parent: ExtendedStat): void {
  if (found.isFrozen || parent.isFrozen) throw refused("EPERM", "immutable, or append-only");
  const isOwner = hasCapability("FOWNER") || [found.uid, parent.uid].includes(volumeUser().uid);
  if (parent.isSticky && !isOwner) throw refused("EPERM", "another user's file, in a directory with the sticky bit");
}
