/** The user to whom `.safefile` belongs. Replicas run as that user, and cannot use what root leaves there. */
import { execFile, spawnSync } from "node:child_process";
import { constants, existsSync } from "node:fs";
import { access, lstat, readdir, realpath, stat } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { CONTROL } from "./root.js";
import { codeOf } from "./volume.js";

const SETPRIV = ["/usr/bin/setpriv", "/bin/setpriv"];
/** The capabilities to read any settings file, bypass permission bits, and restore a file's owner. */
const POWERS = "+chown,+dac_override,+fowner,+fsetid";
/** A search among more entries would delay the report of a failed start. */
const ENTRIES_MAX = 50_000;

/**
 * For root, the beginning of a command that runs a program as the owner of `.safefile`, with root's powers over files.
 * All that the program makes then belongs to that user, also if it is killed. Undefined if that is needless or
 * impossible.
 */
export async function asControlOwner(directory: string): Promise<[string, ...string[]] | undefined> {
  if (process.geteuid?.() !== 0) return undefined;
  const owner = await stat(path.join(directory, CONTROL)).catch(() => undefined);
  const setpriv = SETPRIV.find(existsSync);
  if (!owner || owner.uid === 0 || !setpriv) return undefined;
  const user = [`--reuid=${owner.uid}`, `--regid=${owner.gid}`];
  // Without the secure bit, access(2) ignores the capabilities.
  const powers = ["--securebits=+no_setuid_fixup", `--inh-caps=${POWERS}`, `--ambient-caps=${POWERS}`];
  // A user without a name has no groups to look up, and a container may withhold a capability.
  const words = ["--init-groups", "--keep-groups"]
    .map((groups) => [...user, groups, ...powers])
    .find((each) => spawnSync(setpriv, [...each, setpriv, "--version"], { stdio: "ignore" }).status === 0);
  return words && [setpriv, ...words];
}

/**
 * Recursively chowns `.safefile` and the history root to their non-root owner, or else to the owner of `directory`.
 * Returns that uid; undefined if it is root, or if this process is not root.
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
    // `found/` holds entries moved away from live paths. They keep their owners, and no replica reads them.
    if (!found.isDirectory() || file === `${CONTROL}/found`) continue;
    const names = await readdir(at).catch(() => []);
    for (const name of names.slice(0, ENTRIES_MAX - files.length)) files.push(`${file}/${name}`);
  }
  return undefined;
}
