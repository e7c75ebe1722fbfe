/** Excludes that are written as exceptions never make a schedule leave out its whole tree. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { withChecksum } from "../../services/model/checksummed.js";
import { shell } from "../attributes/samples.js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, volume } = await startWorld(cleanup);
const HOUR_MS = 3_600_000;
const FILES = ["a/data", "b/data", "c/data", "c/deep.key", "pub.key", "top.key", "x.tmp"];

/** Makes a tree whose schedule has `exclude` in its file, unchecked. Returns the files that a capture then stores. */
async function storedWith(top: string, exclude: readonly string[]): Promise<string[]> {
  shell(volume, `mkdir ${top}`);
  await client.captures.schedule(top, HOUR_MS, { exclude: ["*"] });
  const file = `${volume}/.safefile/captures/schedules/${hash("sha256", top)}`;
  const text = readFileSync(file, "utf8");
  const schedule = JSON.parse(text.slice(text.indexOf("\n") + 1));
  writeFileSync(file, withChecksum(JSON.stringify({ ...schedule, request: { ...schedule.request, exclude } })));
  shell(volume, `cd ${top}; mkdir a b c; touch ${FILES.join(" ")}`);
  await client.captures.run(top);
  const stored: string[] = [];
  for (const name of FILES) if ((await client.stat(`${top}/${name}`)).revision > 0n) stored.push(name);
  return stored;
}

test("a stored exception is read as one, and keeps the excluded names out at any depth", async () => {
  assert.deepEqual(await storedWith("keys", ["!pub.key", "*.key", "*.{tmp,bak}"]), [...FILES.slice(0, 3), "pub.key"]);
  const { exclude } = (await client.captures.schedule("keys", 2 * HOUR_MS)) ?? {};
  assert.deepEqual(exclude, ["*.{tmp,bak}", "gitignore://*.key\n!pub.key"]);
});

test("stored globs that each leave out all but one directory keep those directories", async () => {
  assert.deepEqual(await storedWith("both", ["!a", "!b"]), ["a/data", "b/data"]);
  assert.deepEqual(await storedWith("one", ["!c", "*.key"]), ["c/data", "c/deep.key"]);
});

test("such excludes are refused, also if they come in two calls", async () => {
  shell(volume, "mkdir new");
  await assert.rejects(client.captures.schedule("new", HOUR_MS, { exclude: ["!a", "!b"] }), /leaves out everything/);
  await client.captures.schedule("new", HOUR_MS, { exclude: ["*.key"] });
  await assert.rejects(client.captures.schedule("new", HOUR_MS, { exclude: ["!pub.key"] }), /needed to drop "\*.key"/);
});
