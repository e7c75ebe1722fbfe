import { lutimes, rename, rm, symlink } from "node:fs/promises";
import path from "node:path";
import { secondsOf } from "../local-file.js";
import { onDisk } from "../names.js";
import { stagedBeside } from "../staged-names.js";
import type { WithLocalPath } from "./entry.js";
import { foundAt, type LocalNames, NameTaken } from "./local-names.js";

/**
 * Creates a symbolic link atomically, replacing any file or link of that name. Throws NameTaken if something else is in
 * the way.
 */
export async function makeLink(
  { into, link = new Uint8Array(), mtimeNs }: WithLocalPath,
  names: LocalNames,
  keepTimes: boolean,
) {
  // Check that no parent is a symbolic link. Bypass the cache of known directories, because this command may just have
  // created such a link.
  const other = names.linkAt(path.dirname(into), true);
  if (other) throw new NameTaken(`${other} is a symbolic link`);
  const found = foundAt(into);
  if (found && !found.isFile() && !found.isSymbolicLink())
    throw new NameTaken(`${into} is neither a file nor a link; remove it`);
  names.checkCollisions(into);
  names.makeParent(into);
  const staged = onDisk(stagedBeside(into));
  await symlink(Buffer.from(link), staged);
  try {
    if (keepTimes && mtimeNs !== undefined) await lutimes(staged, secondsOf(mtimeNs), secondsOf(mtimeNs));
    await rename(staged, onDisk(into));
  } catch (failure) {
    await rm(staged, { force: true });
    throw failure;
  }
  names.add(into);
}
