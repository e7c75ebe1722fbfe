import { readFileSync } from "node:fs";
import type { FilePath } from "../model/path.js";
import { assertWritable, isWritableNow, type Status, statusNow, statusOf } from "./native.js";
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
  const [own, around, found] = await Promise.all([
    statusOf(control, ""),
    statusOf(directory, ""),
    statusOf(directory, name),
  ]);
  // If their attributes cannot be read, the change is not refused beforehand.
  if (!own || !around) return;
  assertSameMount(path, own, around, found);
  await assertWritable(`/proc/self/fd/${directory}`);
  if (found) assertMovable(found, around);
}

/** Whether `dryRun` would throw nothing, found out on this thread. */
export function isChangeableNow(path: FilePath, directory: number, name: string, control: number): boolean {
  const [own, around, found] = [statusNow(control, ""), statusNow(directory, ""), statusNow(directory, name)];
  if (!own || !around) return true;
  try {
    assertSameMount(path, own, around, found);
    if (found) assertMovable(found, around);
  } catch {
    return false;
  }
  return isWritableNow(directory);
}

function assertSameMount(path: FilePath, own: Status, around: Status, found: Status | undefined): void {
  if (around.mount !== own.mount || (found && found.mount !== around.mount)) throw new NotPlainError(path, "mount");
  // A subvolume of btrfs is no mount, and yet no file can be renamed into it or out of it.
  if (around.device !== own.device) throw refused("EXDEV", "another subvolume");
}

function assertMovable(found: Status, around: Status): void {
  if (found.isFrozen || around.isFrozen) throw refused("EPERM", "immutable, or append-only");
  const isOwner = isOwnerOfAll || [found.uid, around.uid].includes(process.geteuid?.() ?? 0);
  if (around.isSticky && !isOwner) throw refused("EPERM", "another user's file, in a directory with the sticky bit");
}
