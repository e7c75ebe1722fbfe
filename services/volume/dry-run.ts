import { readFileSync } from "node:fs";
import type { FilePath } from "../model/path.js";
import { assertWritable, type ExtendedStat, isWritableSync, statusOf, statusSync } from "./native.js";
import { NotPlainError } from "./volume.js";

/** CAP_FOWNER: the right to do with any file what otherwise only its owner may do. */
const FOWNER = 1n << 3n;
const capabilities = /^CapEff:\s*(\w+)$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0";
const isOwnerOfAll = (BigInt(`0x${capabilities}`) & FOWNER) !== 0n;

const refused = (code: string, why: string): Error => Object.assign(new Error(`${code}: ${why}`), { code });

/**
 * `Volume.dryRun` for `name` in the open directory `directory`; `control` is `.safefile`, open as well. It looks, and
 * applies the rules of rename(2) by itself: to try a rename could do harm if another program changes a name.
 */
export async function dryRun(path: FilePath, directory: number, name: string, control: number): Promise<void> {
  const [own, parent, found] = await Promise.all([
    statusOf(control, ""),
    statusOf(directory, ""),
    statusOf(directory, name),
  ]);
  // If their attributes cannot be read, the change is not refused beforehand.
  if (!own || !parent) return;
  assertSameMount(path, own, parent, found);
  await assertWritable(`/proc/self/fd/${directory}`);
  if (found) assertMovable(found, parent);
}

/** Whether `dryRun` would throw nothing, found out on this thread. */
export function isChangeableSync(path: FilePath, directory: number, name: string, control: number): boolean {
  const [own, parent, found] = [statusSync(control, ""), statusSync(directory, ""), statusSync(directory, name)];
  if (!own || !parent) return true;
  try {
    assertSameMount(path, own, parent, found);
    if (found) assertMovable(found, parent);
  } catch {
    return false;
  }
  return isWritableSync(directory);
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
  const isOwner = isOwnerOfAll || [found.uid, parent.uid].includes(process.geteuid?.() ?? 0);
  if (parent.isSticky && !isOwner) throw refused("EPERM", "another user's file, in a directory with the sticky bit");
}
