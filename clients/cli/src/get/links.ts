import { lutimes, rename, rm, symlink } from "node:fs/promises";
import path from "node:path";
import { secondsOf } from "../local-file.js";
import { onDisk } from "../names.js";
import { stagedBeside } from "../staged-names.js";
import type { Placed } from "./entry.js";
import { foundAt, type LocalNames, NameTaken } from "./local-names.js";

/** Makes a symbolic link atomically, in the place of nothing, a file or another link. Throws NameTaken. */
export async function makeLink(
  { into, link = new Uint8Array(), mtimeNs }: Placed,
  names: LocalNames,
  keepTimes: boolean,
) {
  // Bypass the cache: a link that was just created may be one of the parents.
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
