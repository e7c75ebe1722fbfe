/** A tree with one file and one directory for each attribute. */

import { execFileSync } from "node:child_process";
import { lstatSync } from "node:fs";
import { outputOf } from "../support/cli.js";
import { readXattrs } from "../support/rights.js";

/** Runs a script of bash in `cwd`. */
export const shell = (cwd: string, script: string): string =>
  execFileSync("bash", ["--norc", "-euc", script], { cwd, encoding: "utf8" });

/** Runs a command of `safefile`, and returns all that it has printed. */
export const succeeds = ({ address }: { readonly address: string }, words: string) => outputOf(0, words, { address });

/** CAP_NET_BIND_SERVICE, permitted and effective. */
export const SET_CAPABILITY = "setfattr -n security.capability -v 0x0100000200040000000000000000000000000000";
export const SET_NTACL = "setfattr -n security.NTACL -v 0x0400";

/** By column of the manual's table: the script that gives it to `file` and `directory`, which have mode 750. */
export const ATTRIBUTES = {
  mode: "chmod 710 file directory",
  owner: "chown 12:34 file directory",
  "`user.`": "setfattr -n user.tag -v blue file directory",
  "POSIX ACL": "setfacl -m g::-,u:1234:rwx,u:1235:-,o::r file directory; setfacl -dm u:1234:rx directory",
  "Windows ACL": `${SET_NTACL} file directory`,
  "`trusted.`": "setfattr -n trusted.tag -v red file directory",
  "SELinux label": "setfattr -n security.selinux -v system_u:object_r:samba_share_t:s0 file directory",
  setuid: "chmod u+s file",
  capability: `${SET_CAPABILITY} file`,
};

export const COLUMNS = Object.keys(ATTRIBUTES);
export const FILES = COLUMNS.map((_, at) => `${at}/file`);
export const DIRECTORIES = COLUMNS.map((_, at) => `${at}/directory`);

export function plantSamples(root: string): void {
  const scripts = Object.values(ATTRIBUTES).map(
    (script, at) => `(mkdir -p ${root}/${at}/directory; cd ${root}/${at}; echo good | tee file >directory/inner
      chmod 750 file directory; ${script})`,
  );
  shell("/", scripts.join("\n"));
}

/** All attributes of an entry, as the kernel shows them. */
export async function attributesAt(path: string) {
  const { mode, uid, gid } = lstatSync(path);
  const all = (await readXattrs(path, "")).map(([name, value]) => [name, Buffer.from(value).toString("hex")] as const);
  return { mode: mode & 0o7777, uid, gid, xattrs: Object.fromEntries(all) };
}
