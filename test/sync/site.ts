/** One replica for the tests of a file, and the command in the test's process. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after } from "node:test";
import { runHere } from "../clients/in-process.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { snapshotTree } from "../support/volume.js";
import { startWorld } from "../support/world.js";

export type Line = Record<string, unknown>;

export async function startSite() {
  const cleanup = Cleanup.of({ after });
  const [world, dir] = await Promise.all([startWorld(cleanup), tempDir(cleanup)]);
  const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: world.replica.address });
  /** The lines of a command that must succeed. */
  const json = async (...args: string[]): Promise<Line[]> => {
    const { code, stdout, stderr } = await run("--json", ...args);
    assert.equal(code, 0, stderr + stdout);
    return stdout.split("\n").flatMap((line) => (line ? JSON.parse(line) : []));
  };
  /** The message of a command that must end with `code`. */
  const fails = async (code: number, ...args: string[]): Promise<string> => {
    const ended = await run(...args);
    assert.equal(ended.code, code, ended.stderr + ended.stdout);
    return ended.stderr;
  };
  return { ...world, dir, run, json, fails };
}

/** A name that ends in "/" is a directory, and a text that begins with "-> " a link. Returns `root`. */
export function plant(root: string, entries: Readonly<Record<string, string>>): string {
  mkdirSync(root, { recursive: true });
  for (const [name, text] of Object.entries(entries)) {
    const at = path.join(root, name);
    mkdirSync(name.endsWith("/") ? at : path.dirname(at), { recursive: true });
    if (text.startsWith("-> ")) symlinkSync(text.slice(3), at);
    else if (!name.endsWith("/")) writeFileSync(at, text);
  }
  chmodSync(root, 0o755);
  return root;
}

/** Types, modes, contents and times of a tree. Times are sent to within microseconds, and not for directories. */
export async function stateOf(root: string) {
  const entries = [...(await snapshotTree(root))].map(
    ([name, { mtimeNs, ...entry }]) =>
      [name, { ...entry, seconds: entry.type === "directory" ? 0n : mtimeNs / 10n ** 9n }] as const,
  );
  return new Map(entries);
}

export const changesIn = (lines: readonly Line[]): string[] =>
  lines.flatMap(({ event, action, path }) => (event === "change" ? `${action} ${path}` : []));
