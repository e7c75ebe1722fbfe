/** Node cannot read ACLs and extended attributes, so the programs `getfacl`, `getfattr` and `ls` do. */

import { spawn } from "node:child_process";
import { modeWithoutAcl } from "../paths/acl-text.js";
import { onDisk } from "../paths/shown-name.js";
import { isForeignAcl } from "../paths/xattrs.js";

/** What xargs exits with when it cannot run its program. */
const NOT_RUN = [126, 127];
/** Every file has a label with SELinux, and an ACL on NFS 4. */
const NAMES = "^(user\\.|trusted\\.|security\\.(NTACL|capability)$)";
const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

interface Entry {
  readonly local: string;
  readonly mode: number;
  readonly hasSpecialBits?: boolean;
}

/**
 * Finds the entries with attributes that no request can carry. Returns for each of their local paths the mode to send,
 * with which nobody gains a right. Only on Linux is the mask of an ACL part of the mode.
 */
export async function plainModesOf(entries: readonly Entry[], signal: AbortSignal): Promise<Map<string, number>> {
  const keys = entries.map(({ local }) => Buffer.from(onDisk(local === "-" ? "./-" : local)).toString("latin1"));
  const run = (...command: string[]) => (process.platform === "linux" ? outputOf(command, keys, signal) : undefined);
  const [acls, xattrs] = await Promise.all([run("getfacl", "-spnE"), run("getfattr", "--absolute-names", "-m", NAMES)]);
  const marked = markedIn(acls === undefined ? await run("ls", "-dnLUQ") : "");
  signal.throwIfAborted();
  const aclOf = blocksIn(acls);
  const namesOf = blocksIn(xattrs);
  const modes = new Map<string, number>();
  for (const [at, { local, mode, hasSpecialBits }] of entries.entries()) {
    const key = keys[at] as string;
    if (namesOf.get(key)?.split("\n").some(isForeignAcl)) modes.set(local, mode & 0o700);
    // The entries of this ACL are not known, so the group gets only what all others have.
    else if (marked.has(key)) modes.set(local, mode & (0o707 | ((mode & 0o7) << 3)));
    else if (hasSpecialBits || aclOf.has(key) || namesOf.has(key))
      modes.set(local, modeWithoutAcl(mode, aclOf.get(key) ?? ""));
  }
  return modes;
}

/** For `count` entries that are copied with their plain modes. */
export const attributesNote = (count: number): string =>
  `the ACLs, extended attributes or special bits of ${count} ${count === 1 ? "entry" : "entries"} are not copied; ` +
  "without its ACL, an entry may get a narrower mode";

/** With one character for each byte. Undefined if the program is missing. A path that has vanished is passed over. */
function outputOf(command: string[], paths: readonly string[], signal: AbortSignal): Promise<string | undefined> {
  return new Promise((resolve) => {
    const env = { PATH: process.env.PATH, LC_ALL: "C" };
    const child = spawn("xargs", ["-0", ...command, "--"], { env, signal, stdio: ["pipe", "pipe", "ignore"] });
    let output = "";
    child.on("error", () => resolve(undefined));
    child.on("close", (code) => resolve(code === null || NOT_RUN.includes(code) ? undefined : output));
    child.stdout?.setEncoding("latin1").on("data", (text: string) => (output += text));
    child.stdin?.on("error", () => undefined).end(paths.join("\0"), "latin1");
  });
}

const unescaped = (name = ""): string =>
  name.replace(/\\([0-7]{3}|.)/g, (_, code: string) =>
    code.length > 1 ? String.fromCharCode(Number.parseInt(code, 8)) : (ESCAPES[code] ?? code),
  );

/** The lines below each "# file:", by its path. */
const blocksIn = (output = ""): Map<string, string> =>
  new Map([...output.matchAll(/^# file: (.*)\n((?:.+\n)*)/gm)].map(([, name, lines = ""]) => [unescaped(name), lines]));

/** The paths that `ls` marks as having an ACL. */
const markedIn = (output = ""): Set<string> =>
  new Set([...output.matchAll(/^\S{10}\+[^"\n]*"(.*)"$/gm)].map(([, name]) => unescaped(name)));
