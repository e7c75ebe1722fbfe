/** A replica that is not root restores into directories of other users. */
import assert from "node:assert/strict";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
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

test("a directory that it cannot close gets no private file", { skip: !IS_ROOT }, async (t) => {
  const { volume, run } = await served(t);
  const { uid, gid } = statSync(`${volume}/.safefile`);
  for (const each of ["from", "from/private", "to", "to/private"]) mkdirSync(`${volume}/${each}`, 0o700);
  writeFileSync(`${volume}/from/private/key`, "secret", { mode: 0o644 });
  for (const each of ["from", "from/private", "to"]) chownSync(`${volume}/${each}`, uid, gid);
  chmodSync(`${volume}/to/private`, 0o777);
  const merged = await run("cp", "-r", "from", "to", "--in-batches", "--merge");
  assert.notEqual(merged.code, 0);
  assert.match(merged.stderr, /to\/private/);
  assert(!existsSync(`${volume}/to/private/key`));
  assert.equal((await run("snapshot", "create", "from", "good")).code, 0);
  const { code, stdout, stderr } = await run("restore", "from", "--snapshot", "good", "--to", "to");
  assert.equal(code, 7);
  assert.match(stdout + stderr, /to\/private\/key: to\/private exists and is open to more users/);
  assert(!existsSync(`${volume}/to/private/key`));
});

test("a dry run does not promise to close a setgid directory of another group", { skip: !IS_ROOT }, async (t) => {
  const { volume, run } = await served(t);
  const { uid, gid } = statSync(`${volume}/.safefile`);
  for (const each of ["from", "from/private", "to", "to/private"]) {
    mkdirSync(`${volume}/${each}`, 0o700);
    chownSync(`${volume}/${each}`, uid, each === "to/private" ? 3000 : gid);
  }
  writeFileSync(`${volume}/from/private/key`, "secret", { mode: 0o644 });
  chmodSync(`${volume}/to/private`, 0o2775);
  assert.equal((await run("snapshot", "create", "from", "good")).code, 0);
  const { stdout, stderr } = await run("restore", "from", "--snapshot", "good", "--to", "to", "--dry-run");
  assert.match(stdout + stderr, /to\/private\/key: .*the job may not close it/);
});

for (const count of [1, 300])
  test(`a directory whose closing fails gets none of its ${count} private files`, { skip: !IS_ROOT }, async (t) => {
    const { volume, run } = await served(t);
    const { uid, gid } = statSync(`${volume}/.safefile`);
    for (const each of ["from", "from/stuck", "from/fine", "to", "to/stuck", "to/fine"]) {
      mkdirSync(`${volume}/${each}`, 0o700);
      chownSync(`${volume}/${each}`, uid, gid);
    }
    for (const name of ["stuck", "fine"]) {
      for (let at = 0; at < count; at++) writeFileSync(`${volume}/from/${name}/${at}`, "secret", { mode: 0o644 });
      chmodSync(`${volume}/to/${name}`, 0o777);
    }
    assert.equal((await run("snapshot", "create", "from", "good")).code, 0);
    const planned = await run("restore", "from", "--snapshot", "good", "--to", "to", "--dry-run");
    chownSync(`${volume}/to/stuck`, 0, 0);
    const { code, stdout, stderr } = await run("apply-plan", /apply-plan (\w+)/.exec(planned.stderr)![1]!);
    assert.notEqual(code, 0);
    assert.deepEqual([readdirSync(`${volume}/to/stuck`).length, readdirSync(`${volume}/to/fine`).length], [0, count]);
    assert.match(stdout + stderr, /to\/stuck is not as closed as its source/);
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
