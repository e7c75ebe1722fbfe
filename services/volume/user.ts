/**
 * The effective user on the volume. A file server may map this process to another user, as an EFS access point does, or
 * NFS with all_squash or root_squash. Ownership and permissions are then those of the mapped user.
 */
import { open, stat, unlink } from "node:fs/promises";
import { ulid } from "ulid";
import type { FileOwner } from "./volume.js";

/** The mapped user, if there is one. It can be global, because a process serves only one volume. */
let mapped: FileOwner | undefined;

/** Undefined where the volume sees the process's own user. */
export const mappedUser = (): FileOwner | undefined => mapped;

/** The owner of the files that this process makes. */
export const volumeUser = (): FileOwner => mapped ?? { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };

/** Detects the mapped user. `control` is the path of `.safefile`. `isPrivileged`: the process has CAP_DAC_OVERRIDE. */
export async function learnUser(control: string, isPrivileged: boolean): Promise<void> {
  const uid = process.geteuid?.() ?? 0;
  const store = await stat(control);
  // If `.safefile` belongs to this process's uid, there is no mapping. Otherwise create a file and see who owns it.
  //
  // If no file can be created, fall back to `guess`, the owner of `.safefile`. An unprivileged process can use a
  // private directory only as its owner. Never guess root, which a stale cache may wrongly show as the owner
  // (late-owners.ts).
  const guess = isPrivileged || store.uid === 0 || store.mode & 0o077 ? undefined : store;
  const seen = store.uid === uid ? store : await ownerOfNewFile(control).catch(() => guess);
  mapped = seen && seen.uid !== uid ? { uid: seen.uid, gid: seen.gid } : undefined;
}

async function ownerOfNewFile(control: string): Promise<FileOwner> {
  // Name the probe like a temporary copy of `.safefile/format`. If a crash leaves it behind, all versions ignore it.
  const probe = `${control}/format.${ulid()}`;
  try {
    await using file = await open(probe, "wx", 0o600);
    return await file.stat();
  } finally {
    await unlink(probe).catch(() => undefined);
  }
}
