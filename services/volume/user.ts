/**
 * The user as whom the volume sees this process. A file server may act for it under another one: an access point of EFS
 * does, and NFS with all_squash or root_squash. Ownership and rights are then those of that user.
 */
import { open, stat, unlink } from "node:fs/promises";
import { ulid } from "ulid";
import type { FileOwner } from "./volume.js";

/** A process serves one volume. */
let mapped: FileOwner | undefined;

/** Undefined where the volume sees the process's own user. */
export const mappedUser = (): FileOwner | undefined => mapped;

/** The owner of the files that this process makes. */
export const volumeUser = (): FileOwner => mapped ?? { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };

/** Finds that user. `control` leads to `.safefile`. `isPrivileged`: the process may pass by permission bits. */
export async function learnUser(control: string, isPrivileged: boolean): Promise<void> {
  const uid = process.geteuid?.() ?? 0;
  const store = await stat(control);
  // For a full volume: who can use a private store without privileges is its owner. Root may only seem to own it
  // (late-owners.ts).
  const guess = isPrivileged || store.uid === 0 || store.mode & 0o077 ? undefined : store;
  const seen = store.uid === uid ? store : await ownerOfNewFile(control).catch(() => guess);
  mapped = seen && seen.uid !== uid ? { uid: seen.uid, gid: seen.gid } : undefined;
}

async function ownerOfNewFile(control: string): Promise<FileOwner> {
  // It has the name of a draft of the format file, which no version reads if a crash leaves it behind.
  const probe = `${control}/format.${ulid()}`;
  try {
    await using file = await open(probe, "wx", 0o600);
    return await file.stat();
  } finally {
    await unlink(probe).catch(() => undefined);
  }
}
