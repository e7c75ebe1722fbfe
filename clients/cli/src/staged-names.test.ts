import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { Readable } from "node:stream";
import test from "node:test";
import { LocalNames } from "./get/local-names.js";
import { replaceLocal } from "./local-file.js";
import { removeAbandoned, stagedBeside } from "./staged-names.js";

test("a download removes the temporary files of dead commands, and those of other hosts after a day", async (t) => {
  const top = mkdtempSync(`${tmpdir()}/safefile-staged-`);
  t.after(() => rmSync(top, { recursive: true }));
  const dir = mkdtempSync(`${top}/sub`);
  const running = stagedBeside(`${dir}/a`);
  const dead = running.replace(/-\d+(-\w+\.part)$/, `-${spawnSync("true").pid}$1`);
  const foreign = dead.replace(/\.safefile-\w+/, ".safefile-000000000000");
  const files = [dead, running, foreign, `${dir}/.safefile-notes.part`];
  for (const download of [
    () => new LocalNames(dir, false),
    () => new LocalNames(top, false).makeDirectory(dir, 0o700),
    () => replaceLocal(`${dir}/a`, Readable.from([]), { mode: 0o600, onBytes: async () => undefined }),
  ]) {
    for (const file of files) writeFileSync(file, "");
    await download();
    assert.deepEqual(files.map(existsSync), [false, true, true, true]);
  }
  const laterMs = Date.now() + 25 * 3_600_000;
  t.mock.method(Date, "now", () => laterMs);
  removeAbandoned(dir);
  assert.deepEqual(files.map(existsSync), [false, false, false, true]);
});

test("the download of one file examines 1,000 entries of its directory, and that of a tree all", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/safefile-staged-`);
  t.after(() => rmSync(dir, { recursive: true }));
  for (let count = 0; count < 1_005; count++) writeFileSync(stagedBeside(`${dir}/a`), "");
  const laterMs = Date.now() + 25 * 3_600_000;
  t.mock.method(Date, "now", () => laterMs);
  await replaceLocal(`${dir}/a`, Readable.from([]), { mode: 0o600, onBytes: async () => undefined });
  assert.equal(readdirSync(dir).length, 6);
  for (let count = 0; count < 1_000; count++) writeFileSync(stagedBeside(`${dir}/a`), "");
  new LocalNames(dir, false);
  assert.deepEqual(readdirSync(dir), ["a"]);
});
