import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import type { DiffTreeOptions, SafefileClient } from "@safefile/client";
import { snapshotTree } from "../support/volume.js";

/** The kernel dates changes by a clock that lags by up to 10 ms. */
const TICK_MS = 12;

/** A time that is later than every change so far, and earlier than every change from now on. */
export async function moment(): Promise<Date> {
  await sleep(TICK_MS);
  const time = new Date();
  await sleep(TICK_MS);
  return time;
}

export async function diffOf(client: SafefileClient, path: string, options: DiffTreeOptions) {
  const answers = await collect(client.history.diff(path, options));
  return { entries: answers.flatMap(({ entries }) => entries), patch: Buffer.concat(answers.map(({ data }) => data)) };
}

/** Applies a patch to a plain directory, with none of the user's settings. */
export function gitApply(directory: string, patch: Uint8Array, ...flags: string[]): void {
  const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: "1", GIT_CEILING_DIRECTORIES: `${directory}/..` };
  const { status, stderr } = spawnSync("git", ["apply", "--whitespace=nowarn", ...flags], {
    cwd: directory,
    input: patch,
    env,
  });
  assert.equal(status, 0, String(stderr));
}

/** What git keeps of a tree: contents, links and the owner's right to execute. */
export async function asGitSees(directory: string): Promise<string[]> {
  const entries = [...(await snapshotTree(directory))].filter(([, { type }]) => type !== "directory");
  return entries.map(
    ([path, { type, mode, sha256 }]) => `${path} ${type} ${Number.parseInt(mode, 8) & 0o100} ${sha256}`,
  );
}

export async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}
