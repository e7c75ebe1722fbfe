import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { mkdir, rm, utimes, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { served } from "../clients/served.js";
import { jsonLines } from "../support/cli.js";

const { client, volume, run } = await served({ after });

test("the undo of a large transaction does not keep a directory that another program had removed", async () => {
  const names = ["made", "written"];
  for (const name of names) await mkdir(`${volume}/top/${name}/inner`, { recursive: true });
  await writeFile(`${volume}/top/made/inner/file`, "old");
  await client.snapshots.create("top", "whole");
  for (const name of names) await rm(`${volume}/top/${name}`, { recursive: true });

  const { result } = await client.changeTree([
    { action: "directory", path: "top/made" },
    { action: "directory", path: "top/made/inner" },
    { action: "write", path: "top/made/inner/file", data: "new" },
    { action: "write", path: "top/written", data: "a file" },
  ]);
  const undo = await run("undo", "--operation", result.operationId, "--json");
  assert.equal(undo.code, 0, undo.stderr);
  for (const name of names) assert.equal(existsSync(`${volume}/top/${name}`), false, name);

  const again = await run("undo", "--restore", String(jsonLines(undo.stdout).at(-1)?.restoreId));
  assert.equal(again.code, 0, again.stderr);
  assert.equal((await client.readText("top/made/inner/file")).text, "new");
  assert.equal((await client.readText("top/written")).text, "a file");
});

test("an undo takes back the time of a directory in which the restore has changed nothing else", async () => {
  const directory = `${volume}/dated/idle`;
  await mkdir(directory, { recursive: true });
  await utimes(directory, 1, 1);
  await client.snapshots.create("dated", "early");
  await utimes(directory, 2, 2);
  const restore = await run("restore", "dated", "--snapshot", "early", "--keep-times", "--json");
  assert.equal(statSync(directory).mtimeMs, 1_000, restore.stderr);
  const undo = await run("undo", "--restore", String(jsonLines(restore.stdout).at(-1)?.restoreId));
  assert.equal(statSync(directory).mtimeMs, 2_000, undo.stderr);
});
