/** A replica that is not root restores into directories of other users. */
import assert from "node:assert/strict";
import { chmodSync, chownSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { served } from "../clients/served.js";
import { IS_ROOT } from "../support/ordinary-user.js";

test("a directory whose time it cannot set is named, and fails no restore", { skip: !IS_ROOT }, async (t) => {
  const { volume, run, text } = await served(t);
  mkdirSync(`${volume}/shared`);
  chmodSync(`${volume}/shared`, 0o777);
  writeFileSync(`${volume}/shared/file`, "then", { mode: 0o644 });
  assert.equal((await run("snapshot", "create", "shared", "good")).code, 0);
  rmSync(`${volume}/shared/file`);
  const { code, stderr } = await run("restore", "shared", "--tree", "--snapshot", "good", "--keep-times");
  assert.deepEqual([code, await text("shared/file")], [0, "then"], stderr);
  assert.match(stderr, /1 directory did not get its time: .* \(shared\)/);
});

for (const count of [1, 300])
  test(`a directory whose closing fails gets its ${count} files with narrower modes`, { skip: !IS_ROOT }, async (t) => {
    const { volume, run } = await served(t);
    const { uid, gid } = statSync(`${volume}/.safefile`);
    for (const each of ["app", "app/stuck", "app/fine"]) {
      mkdirSync(`${volume}/${each}`, each === "app" ? 0o755 : 0o700);
      chownSync(`${volume}/${each}`, uid, gid);
    }
    const names = Array.from({ length: count }, (_, at) => at);
    const filesIn = (directory: string) => names.map((name) => `${volume}/app/${directory}/${name}`);
    const all = [...filesIn("stuck"), ...filesIn("fine")];
    for (const file of all) writeFileSync(file, "secret", { mode: 0o644 });
    assert.equal((await run("snapshot", "create", "app", "good")).code, 0);
    for (const file of all) rmSync(file);
    for (const name of ["stuck", "fine"]) chmodSync(`${volume}/app/${name}`, 0o777);
    const planned = await run("restore", "app", "--snapshot", "good", "--dry-run");
    chownSync(`${volume}/app/stuck`, 0, 0);
    const { code } = await run("apply-plan", /apply-plan (\w+)/.exec(planned.stderr)![1]!);
    const modesIn = (directory: string) => [...new Set(filesIn(directory).map((file) => statSync(file).mode & 0o777))];
    assert.deepEqual([code !== 0, modesIn("stuck"), modesIn("fine")], [true, [0o600], [0o644]]);
  });

test("a directory gets back a group of the replica, if only its group differs", { skip: !IS_ROOT }, async (t) => {
  const { volume, run } = await served(t);
  const { uid, gid } = statSync(`${volume}/.safefile`);
  mkdirSync(`${volume}/team`, 0o750);
  chownSync(`${volume}/team`, uid, gid);
  assert.equal((await run("snapshot", "create", "team", "good")).code, 0);
  chownSync(`${volume}/team`, uid, 3000);
  const { code, stderr } = await run("restore", "team", "--tree", "--snapshot", "good");
  assert.deepEqual([code, statSync(`${volume}/team`).gid], [0, gid], stderr);
  assert.doesNotMatch(stderr, /did not keep/);
  chownSync(`${volume}/team`, 3000, gid);
  assert.match((await run("restore", "team", "--tree", "--snapshot", "good")).stderr, /did not keep its owner/);
  assert.doesNotMatch((await run("jobs")).stderr, /did not keep/, "a list repeats no warning of an old job");
});
