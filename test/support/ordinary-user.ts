import { execFileSync } from "node:child_process";
import { chownSync, mkdtempSync } from "node:fs";

export const IS_ROOT = process.geteuid!() === 0;

/** The user of tests and replicas: `nobody` when this process is root, and otherwise its own user. */
export const ORDINARY_USER: { readonly uid: number; readonly gid: number } = IS_ROOT
  ? { uid: 65_534, gid: 65_534 }
  : { uid: process.geteuid!(), gid: process.getegid!() };

/** Gives the ordinary user all that root owns in these trees. It follows no link, and other owners keep their files. */
export function giveToOrdinaryUser(...trees: string[]): void {
  if (IS_ROOT) execFileSync("chown", ["-Rh", "--from=0", `${ORDINARY_USER.uid}:${ORDINARY_USER.gid}`, ...trees]);
}

/** As `mkdtemp`, for a directory that a replica must enter. */
export function ordinaryTemp(prefix: string): string {
  const directory = mkdtempSync(prefix);
  if (IS_ROOT) chownSync(directory, ORDINARY_USER.uid, ORDINARY_USER.gid);
  return directory;
}

/** The beginning of a command that runs a program as this user, in the group of the same number. */
export const asUser = (uid = ORDINARY_USER.uid): string[] =>
  // A change of user would clear the signal by which `unshare --kill-child` ends the program.
  uid === process.geteuid!()
    ? []
    : ["setpriv", `--reuid=${uid}`, `--regid=${uid}`, "--clear-groups", "--pdeathsig=keep"];
