/**
 * Keeps the files in `.safefile` owned by one user, even when root runs a command on the volume. Replicas run as that
 * user, and could not use files that belong to root.
 */
import { execFile, spawnSync } from "node:child_process";
import { constants, existsSync } from "node:fs";
import { access, lstat, readdir, realpath, stat } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { CONTROL } from "../root.js";
import { codeOf } from "../volume.js";

const SETPRIV = ["/usr/bin/setpriv", "/bin/setpriv"];
/** The capabilities to read any settings file, bypass permission bits, and restore a file's owner. */
const POWERS = "+chown,+dac_override,+fowner,+fsetid";
/** The most entries that `findForeignControl` examines. It runs after a failed start, and must not delay the error. */
const ENTRIES_MAX = 50_000;

/**
 * Returns a setpriv(1) command prefix that runs a program as the owner of `.safefile`, with root's capabilities over
 * files. Every file that the program creates then belongs to that owner, even if the program is killed. Undefined if
 * this process is not root, if root owns `.safefile`, or if setpriv does not work.
 */
export async function asControlOwner(directory: string): Promise<[string, ...string[]] | undefined> {
  if (process.geteuid?.() !== 0) return undefined;
  const owner = await stat(path.join(directory, CONTROL)).catch(() => undefined);
  const setpriv = SETPRIV.find(existsSync);
  if (!owner || owner.uid === 0 || !setpriv) return undefined;
  const user = [`--reuid=${owner.uid}`, `--regid=${owner.gid}`];
  // Set the securebit `no_setuid_fixup`. Without it, access(2) ignores the capabilities of a user other than root.
  const powers = ["--securebits=+no_setuid_fixup", `--inh-caps=${POWERS}`, `--ambient-caps=${POWERS}`];
  // Try each variant, and use the first that works. `--init-groups` fails for a user without a name. Both variants fail
  // in a container that withholds one of the capabilities.
  const words = ["--init-groups", "--keep-groups"]
    .map((groups) => [...user, groups, ...powers])
    .find((each) => spawnSync(setpriv, [...each, setpriv, "--version"], { stdio: "ignore" }).status === 0);
  return words && [setpriv, ...words];
}

/**
 * Recursively chowns `.safefile` and `historyRoot` (the history on a second file system), and returns the new uid. If
 * either already belongs to a user other than root, that user becomes the owner. Otherwise the owner of `directory`
 * does. Does nothing and returns undefined if the new owner would be root, or if this process is not root.
 */
export async function giveControlAway(directory: string, historyRoot?: string): Promise<number | undefined> {
  const roots = [path.resolve(directory, CONTROL), ...(historyRoot ? [await realpath(historyRoot)] : [])];
  const owners = await Promise.all(roots.map((root) => stat(root)));
  const { uid, gid } = owners.find((each) => each.uid !== 0) ?? (await stat(directory));
  if (process.geteuid?.() !== 0 || uid === 0) return undefined;
  await promisify(execFile)("chown", ["-Rh", `${uid}:${gid}`, ...roots]);
  return uid;
}

/** Searches `.safefile` breadth-first for an entry that belongs to another user and is inaccessible to this process. */
export async function findForeignControl(directory: string): Promise<{ file: string; uid: number } | undefined> {
  const files = [CONTROL];
  for (const file of files) {
    const at = path.join(directory, file);
    const found = await lstat(at).catch(() => undefined);
    if (!found || found.isSymbolicLink()) continue;
    const needed = found.isDirectory() ? constants.R_OK | constants.W_OK | constants.X_OK : constants.R_OK;
    if (found.uid !== process.geteuid?.() && (await access(at, needed).catch(codeOf)) === "EACCES")
      return { file, uid: found.uid };
    // Skip `found/`, which holds users' entries that were moved out of the tree. They keep their owners, and no replica
    // reads them.
    if (!found.isDirectory() || file === `${CONTROL}/found`) continue;
    const names = await readdir(at).catch(() => []);
    for (const name of names.slice(0, ENTRIES_MAX - files.length)) files.push(`${file}/${name}`);
  }
  return undefined;
}
