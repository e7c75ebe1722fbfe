import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { lstat, readFile, readlink } from "node:fs/promises";
import { spelled } from "../../services/model/paths/spelling.js";
import { onDisk, spelledNames } from "../../services/volume/on-disk.js";

/**
 * What a user sees of each entry, by the spelling of its path below the top. "." is the top itself, which may be a file
 * or a link.
 */
export type Tree = Readonly<Record<string, string>>;

export const NOTHING: Tree = {};

const octal = (mode: number): string => (mode & 0o7777).toString(8);
const SHOWN_BYTES_MAX = 60;

export function file(content: string | Uint8Array, mode = 0o644): string {
  const bytes = Buffer.from(content);
  const digest = () => `${bytes.length} bytes, ${createHash("sha256").update(bytes).digest("hex")}`;
  return `file ${octal(mode)} ${bytes.length > SHOWN_BYTES_MAX ? digest() : JSON.stringify(bytes.toString("latin1"))}`;
}
export const directory = (mode = 0o755): string => `directory ${octal(mode)}`;
export const link = (target: string): string => `link to ${target}`;

/** Reads a tree directly, as another program does. It does not look at the entries that `ignored` names. */
export async function treeAt(top: string, ignored: readonly string[] = []): Promise<Tree> {
  const tree: Record<string, string> = {};
  const read = async (name: string): Promise<void> => {
    if (ignored.includes(name)) return;
    const whole = name === "." ? top : `${top}/${name}`;
    const stat = await lstat(onDisk(whole)).catch((error: NodeJS.ErrnoException) => {
      if (name !== "." || error.code !== "ENOENT") throw error;
    });
    if (stat === undefined) return;
    if (stat.isSymbolicLink()) tree[name] = link(spelled(await readlink(onDisk(whole), "buffer")));
    else if (stat.isFile()) tree[name] = file(await readFile(onDisk(whole)), stat.mode);
    else {
      tree[name] = directory(stat.mode);
      for (const each of await spelledNames(whole)) await read(name === "." ? each : `${name}/${each}`);
    }
  };
  await read(".");
  return tree;
}

/** The tree as `put -r` leaves it: the owner of a directory keeps all rights to it. */
export const transferred = (tree: Tree): Tree =>
  Object.fromEntries(
    Object.entries(tree).map(([name, entry]) => [name, entry.replace(/^directory \d/, "directory 7")]),
  );

/** Fails with only the entries that differ. */
export function assertSameTree(actual: Tree, expected: Tree, where: string): void {
  const names = [...new Set([...Object.keys(actual), ...Object.keys(expected)])].sort();
  const wrong = names.filter((name) => actual[name] !== expected[name]);
  const lines = wrong.map((name) => `  ${name}: ${actual[name] ?? "nothing"}; expected ${expected[name] ?? "nothing"}`);
  assert.ok(wrong.length === 0, `${where} differs in ${wrong.length} entries:\n${lines.slice(0, 20).join("\n")}`);
}
