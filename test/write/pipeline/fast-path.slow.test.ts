import assert from "node:assert/strict";
import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { chmod, chown, mkdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { Intent } from "../../../services/model/operation-request.js";
import { fastPathCounts } from "../../../services/storage/protocol/fast-path/counts.js";
import { retire } from "../../history/cold/fixture.js";
import { refusal, toAppend, toRemove, toWrite, World } from "../../support/core.js";

/** The live files and directories that this process has open. */
const openBelow = (directory: string): string[] =>
  readdirSync("/proc/self/fd")
    .map((fd) => `/proc/self/fd/${fd}`)
    .filter((link) => statSync(link, { throwIfNoEntry: false }) && readlinkSync(link).startsWith(directory));

test("overwrites, creates, appends, deletes and small transactions are finished on the volume's thread", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const tree = path.join(world.root, "d");
  await mkdir(tree);
  const changes: [Intent[], Record<string, string>][] = [
    [[toWrite("d/a", "new")], { a: "new" }],
    [[toWrite("d/a", "over")], { a: "over" }],
    [[toAppend("d/a", "+")], { a: "over+" }],
    [[toWrite("d/b", "only", { ifRevision: 0 })], { a: "over+", b: "only" }],
    [[toRemove("d/a"), toWrite("d/b", "1"), toWrite("d/c", "2")], { b: "1", c: "2" }],
    [[toRemove("d/b")], { c: "2" }],
    [[toWrite("d/c", "")], { c: "" }],
  ];
  for (const [intents, files] of changes) {
    const before = fastPathCounts.onThread;
    await core.changeAll(intents);
    assert.equal(fastPathCounts.onThread, before + 1);
    const found = readdirSync(tree).map((name) => [name, readFileSync(path.join(tree, name), "utf8")]);
    assert.deepEqual(Object.fromEntries(found), files);
  }
  // The subdirectories of births/ stay.
  const shards = readdirSync(path.join(world.root, ".safefile/births")).map((shard) => `births/${shard}`);
  for (const name of [...shards, "committed", "fenced"])
    assert.deepEqual(readdirSync(path.join(world.root, ".safefile", name)), []);
  assert.deepEqual(openBelow(tree), []);
});

test("more prefills at once than the thread has slots all reach their own files", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const names = Array.from({ length: 20 }, (_, one) => Array.from({ length: 16 }, (_, other) => `${one}-${other}`));
  await Promise.all(names.map((some) => core.changeAll(some.map((name) => toWrite(name, name.repeat(100))))));
  for (const name of names.flat()) assert.equal(readFileSync(path.join(world.root, name), "utf8"), name.repeat(100));
});

test("an overwrite of a cold path, or of a file without history, is written once", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  await core.changeAll([{ ...toWrite("cold", "old"), mode: 0o640 }]);
  await retire(core);
  // The first change after a swap has to make the manifest durable, and so gets no prefill.
  await core.write("other", "new");
  await writeFile(path.join(world.root, "found"), "old");
  await chmod(path.join(world.root, "found"), 0o644);
  for (const name of ["cold", "found"]) {
    const before = fastPathCounts.wrongPrefills;
    await core.write(name, "new");
    assert.equal(fastPathCounts.wrongPrefills, before, name);
  }
  assert.equal(statSync(path.join(world.root, "cold")).mode & 0o777, 0o640);
});

test("I2: nothing of a wrong prefill is published", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const rival = await world.core({ isUnwrapped: true });
  const file = path.join(world.root, "f");
  const sparse = "\0".repeat(100_000);
  const others: [change: () => Promise<unknown>, content: string, mode: number][] = [
    [() => rival.write("f", "short"), "short", 0o640],
    [() => rival.write("f", "y".repeat(9_000)), "y".repeat(9_000), 0o640],
    // Blocks of zeros are not written, so the prefill would show through.
    [() => writeFile(file, sparse), sparse, 0o640],
    [() => chmod(file, 0o604), "x".repeat(9_000), 0o604],
    [() => rm(file), "", 0o640],
  ];
  for (const [change, content, mode] of others) {
    await core.changeAll([{ ...toWrite("f", "x".repeat(9_000)), mode: 0o640 }]);
    await change();
    await core.changeAll([toAppend("f", "+")]);
    assert.ok(readFileSync(file, "utf8") === `${content}+`, "the file holds a part of the prefill");
    assert.equal(statSync(file).mode & 0o777, mode);
  }
  assert.equal((await refusal(core.write("f", "refused", "", { ifRevision: 1 }))).outcome, "NOT_COMMITTED");
  assert.equal(readFileSync(file, "utf8"), "+");
});

test("each path of a transaction gets the rights of its own directory, and no directory stays open", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const at = (name: string) => path.join(world.root, "d", name);
  await mkdir(at("m"), { recursive: true });
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) await chown(at("m"), 0, 34);
  await chmod(at("m"), 0o2755);
  const names = ["a", "b", "m/a", "m/b", "z"];
  const before = fastPathCounts.onThread;
  await core.changeAll(names.map((name) => toWrite(`d/${name}`, name)));
  assert.equal(fastPathCounts.onThread, before + 1);
  for (const name of names) {
    assert.equal(readFileSync(at(name), "utf8"), name);
    assert.equal(statSync(at(name)).gid, isRoot && name.startsWith("m/") ? 34 : process.getegid?.());
  }
  assert.deepEqual(openBelow(at("")), []);
});
