import { baseNameOf, type FilePath, parentOf } from "../model/paths/path.js";
import { hasCapability } from "./capabilities.js";
import { canOverrideMode } from "./mode-overrides.js";
import { assertWritable, type ExtendedStat, extendedStatOf, isWritableSync, statusSync } from "./native.js";
import { assertQuota, maySetProjects } from "./project-move.js";
import { crossesCephQuota, crossesProjects, projectOf, projectSync } from "./rename-boundary.js";
import { volumeUser } from "./user.js";
import { codeOf, type Direction, type DryRunCache, NotPlainError, type RestoredEntry } from "./volume.js";

const refused = (code: string, why: string): Error => Object.assign(new Error(`${code}: ${why}`), { code });

/**
 * A rename that a change is going to make: from `.safefile` to `path` (direction "in"), or the reverse ("out").
 * `directory` is a descriptor of the parent of `path`, and `control` is a descriptor of `.safefile`.
 */
export interface PlannedRename {
  readonly path: FilePath;
  readonly direction: Direction;
  readonly directory: number;
  readonly control: number;
  readonly isGuarded?: boolean | undefined;
  readonly restoredEntry?: RestoredEntry | undefined;
  readonly keepsEntry?: boolean | undefined;
}

/**
 * Throws the error that the planned rename would get, and changes nothing (`Volume.dryRun`). A trial rename could race
 * with another program, so this function stats the entries and applies the rules of rename(2) itself. `boundaries` is
 * the kind of directory quota that the file system may have, which can also forbid a rename.
 */
export async function dryRun(planned: PlannedRename, boundaries?: "projects" | "CephFS quotas"): Promise<void> {
  const { path, direction, directory, control } = planned;
  const [own, parent, found] = await Promise.all([
    extendedStatOf(control, ""),
    extendedStatOf(directory, ""),
    extendedStatOf(directory, baseNameOf(path)),
  ]);
  // If either directory cannot be statted, skip the checks. The real rename will report any problem.
  if (!own || !parent) return;
  assertSameMount(path, own, parent, found);
  assertSameEncryption(direction, own, parent);
  await assertWritable(`/proc/self/fd/${directory}`).catch(async (error: unknown) => {
    const mayOverrideMode = codeOf(error) === "EACCES" && !planned.isGuarded && !parent.isFrozen;
    if (!mayOverrideMode || !(await canOverrideMode(directory))) throw error;
  });
  if (found && !planned.keepsEntry) assertMovable(found, parent);
  if (boundaries === "CephFS quotas" && (await crossesCephQuota(control, directory, path.split("/").length - 1)))
    throw refused("EXDEV", "another quota");
  const live = boundaries === "projects" && projectHolder(planned, found);
  if (!live || !crossesProjects(direction, await projectOf(`/proc/self/fd/${control}/.`), await projectOf(live)))
    return;
  if (direction === "out" || !planned.restoredEntry || !maySetProjects())
    throw refused("EXDEV", "another quota project");
  await assertQuota(directory, planned.restoredEntry);
}

/**
 * The cache key of a `dryRun` result within one directory. It has every property of the entry `found` that affects the
 * result, except the entry's quota project.
 */
export const verdictKeyOf = (direction: Direction, found: ExtendedStat | undefined): string =>
  found ? `${direction} ${found.mount} ${found.isFrozen} ${found.uid}` : direction;

/**
 * Runs the dry run `judge` once per directory and cache key, and stores the result in `verdicts`. Each further entry
 * with that key costs one stat instead of six or more calls.
 */
export async function oncePerVerdictKey(
  verdicts: DryRunCache,
  root: number,
  path: FilePath,
  direction: Direction,
  judge: () => Promise<void>,
): Promise<void> {
  const key = `${verdictKeyOf(direction, await extendedStatOf(root, path))} ${parentOf(path)}`;
  const known = verdicts.get(key);
  // Reuse only a success. After a cached failure, run the check again: the error must name this path, and its cause may
  // have been temporary.
  if (known) return await known.catch(judge);
  verdicts.set(key, judge());
  await verdicts.get(key);
}

/** The synchronous form of `dryRun`, for a local volume. Returns true if `dryRun` would not throw. */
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

/**
 * The path whose quota project decides whether the rename is allowed: the target directory for "in", and the file
 * itself for "out". Undefined for the removal of a directory, which can be done without a rename.
 */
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
