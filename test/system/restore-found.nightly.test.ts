import assert from "node:assert/strict";
import { chmod, mkdir, readdir, readFile, rename, rm, utimes, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { RestoreAction, type RestoreOptions, RestoreState, RevisionKind, SafefileError } from "@safefile/client";
import { now } from "../restore/jobs.js";
import { Cleanup } from "../support/cleanup.js";
import { redisClient } from "../support/redis.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

const at = (name: string) => path.join(world.volume, name);
const write = (name: string, content: string) => world.client.write(name, Buffer.from(content));
const HOUR_MS = 3_600_000;

/** Runs a restore. Returns its items as "ACTION path" and its final state, sorted. */
async function restore(from: string, options: RestoreOptions): Promise<string[]> {
  const { restoreId } = await world.client.startRestore(from, options);
  const items: string[] = [];
  for await (const { event } of world.client.watchRestore(restoreId)) {
    if (event.case === "item") items.push(`${RestoreAction[event.value.action]} ${event.value.path}`);
    if (event.case === "progress" && event.value.state !== RestoreState.RUNNING)
      items.push(RestoreState[event.value.state]);
  }
  return items.sort();
}

/** A file of another program whose modification time is `agoMs` ago. */
async function fileOfBefore(name: string, content: string, agoMs: number): Promise<void> {
  await mkdir(path.dirname(at(name)), { recursive: true });
  await writeFile(at(name), content);
  const time = new Date(Date.now() - agoMs);
  await utimes(at(name), time, time);
}

test("a restore brings back the content from before the service first changed a file, and deletes no file that was there", async () => {
  await fileOfBefore("old/changed.txt", "of before", 3 * HOUR_MS);
  await fileOfBefore("old/untouched.txt", "of before, too", 3 * HOUR_MS);
  const point = timestampDate((await now()).value);
  await fileOfBefore("old/later.txt", "after the point", HOUR_MS);
  await write("old/changed.txt", "bad");
  const items = await restore("old", { asOf: point, tree: true, deleteExtra: true });
  assert.deepEqual(items, ["LEFT old/later.txt", "RESTORED old/changed.txt", "SUCCEEDED"]);
  assert.equal(await readFile(at("old/changed.txt"), "utf8"), "of before");
  assert.equal(await readFile(at("old/untouched.txt"), "utf8"), "of before, too");
  const { revision } = await world.client.readRevision("old/changed.txt", 1);
  assert.equal(RevisionKind[revision.kind], "EXTERNAL");
  assert.equal(Math.round((Date.now() - Number(revision.updateTime?.seconds) * 1_000) / HOUR_MS), 3);
  assert.ok(revision.createTime && timestampDate(revision.createTime) < point);
});

test("a restore undoes outside changes made after the point, even of files with old dates, and repeating it changes nothing", async () => {
  const { operationId } = await write("undo/copied", "good");
  const { operationId: last } = await write("undo/chmod", "good");
  assert.notEqual(operationId, last);
  await fileOfBefore("undo/new", "bad", 3 * HOUR_MS);
  await rename(at("undo/new"), at("undo/copied"));
  await chmod(at("undo/chmod"), 0o600);
  for (const action of ["RESTORED", "UNCHANGED"]) {
    const items = await restore("undo", { asOf: { operation: last }, tree: true });
    assert.deepEqual(items, [`${action} undo/chmod`, `${action} undo/copied`, "SUCCEEDED"].sort());
    assert.equal(await readFile(at("undo/copied"), "utf8"), "good");
  }
});

test("an outside change made before the point stays", async () => {
  for (const name of ["then/edited", "then/made-again"]) await write(name, "of the service");
  await world.client.remove("then/made-again");
  for (const name of ["then/edited", "then/made-again"]) await writeFile(at(name), "of somebody else");
  const point = new Date(Date.now() + 5);
  await new Promise((resolve) => setTimeout(resolve, 20));
  await write("then/later", "x");
  const items = await restore("then", { asOf: point, tree: true, deleteExtra: true });
  assert.deepEqual(items, ["DELETED then/later", "SUCCEEDED", "UNCHANGED then/edited", "UNCHANGED then/made-again"]);
  assert.equal(await readFile(at("then/made-again"), "utf8"), "of somebody else");
});

test("one restore can replace a directory by the earlier file, and a file by the earlier directory", async () => {
  await write("swap/file", "a file");
  await write("swap/tree/deep/in", "in a tree");
  const { operationId } = await write("swap/last", "last");
  for (const name of ["swap/file", "swap/tree/deep/in"]) await world.client.remove(name);
  await rm(at("swap/tree"), { recursive: true, force: true });
  await write("swap/file/now/a", "tree");
  await write("swap/tree", "a file now");
  const items = await restore("swap", { asOf: { operation: operationId }, tree: true, deleteExtra: true });
  assert.deepEqual(items, [
    "DELETED swap/file/now/a",
    "DELETED swap/tree",
    "RESTORED swap/file",
    "RESTORED swap/tree/deep/in",
    "SUCCEEDED",
    "UNCHANGED swap/last",
  ]);
  assert.equal(await readFile(at("swap/file"), "utf8"), "a file");
  assert.deepEqual(await readdir(at("swap/tree")), ["deep"]);
});

test("a directory is not replaced by the earlier file if something in it must stay, and then keeps all its files", async () => {
  await write("stays/x", "a file");
  const { operationId } = await write("stays/last", "last");
  await world.client.remove("stays/x");
  await mkdir(at("stays/x/z/y"), { recursive: true });
  await write("stays/x/kept.log", "excluded");
  const asOf = { operation: operationId };
  const items = await restore("stays", { asOf, tree: true, deleteExtra: true, exclude: ["**/*.log"] });
  assert.deepEqual(items, ["FAILED stays/x", "PARTIALLY_FAILED", "UNCHANGED stays/last"]);
  assert.deepEqual((await readdir(at("stays/x"), { recursive: true })).sort(), ["kept.log", "z", "z/y"]);
});

test("a file that was a directory at the point does not come back", async () => {
  await write("dir/d", "once a file");
  await rm(at("dir/d"));
  const { operationId } = await write("dir/d/a", "in a directory");
  await world.client.remove("dir/d/a");
  const items = await restore("dir", { asOf: { operation: operationId }, tree: true, deleteExtra: true });
  assert.deepEqual(items, ["RESTORED dir/d/a", "SUCCEEDED"]);
});

test("if a path was a file at the point, the older files below it do not come back", async () => {
  await write("newer/d/a", "removed with its directory, unnoticed");
  await rm(at("newer/d"), { recursive: true });
  const { operationId } = await write("newer/d", "a file at the point");
  await write("newer/d", "bad");
  const items = await restore("newer", { asOf: { operation: operationId }, tree: true });
  assert.deepEqual(items, ["RESTORED newer/d", "SUCCEEDED"]);
  assert.equal(await readFile(at("newer/d"), "utf8"), "a file at the point");
});

test("a file that an outside program replaced after the point is restored, even if the new file has an older date", async () => {
  await write("dated/f", "good");
  await new Promise((resolve) => setTimeout(resolve, 10));
  await writeFile(at("dated-f"), "bad");
  await new Promise((resolve) => setTimeout(resolve, 10));
  const { operationId } = await write("dated/point", "x");
  await new Promise((resolve) => setTimeout(resolve, 10));
  await rename(at("dated-f"), at("dated/f"));
  const items = await restore("dated", { asOf: { operation: operationId }, tree: true });
  assert.deepEqual(items, ["RESTORED dated/f", "SUCCEEDED", "UNCHANGED dated/point"]);
});

test("a tree that was a file at the point becomes that file again", async () => {
  await write("was-file", "a file");
  const { operationId } = await write("point", "x");
  await world.client.remove("was-file");
  const items = await restore("was-file", { asOf: { operation: operationId }, tree: true });
  assert.deepEqual(items, ["RESTORED was-file", "SUCCEEDED"]);
});

test('with overwrite "never", a restore keeps a file that was made while the restore waited for its lock', async () => {
  await write("race.txt", "old");
  const { operationId } = await write("race-point", "x");
  await world.client.remove("race.txt");
  const lock = await world.client.locks.acquire("race.txt");
  const restored = restore("race.txt", { asOf: { operation: operationId }, overwrite: "never" });
  for (let waiters = 0; waiters === 0; )
    for await (const each of world.client.locks.list({ path: "race.txt" })) waiters += each.waiters.length;
  await world.client.write("race.txt", Buffer.from("new"), { lockId: lock.lockId });
  await world.client.locks.release(lock.lockId);
  assert.deepEqual(await restored, ["KEPT race.txt", "SUCCEEDED"]);
  assert.equal(await readFile(at("race.txt"), "utf8"), "new");
});

test("a restore that failed for lack of an index starts again with the same request id", async () => {
  await write("again/a", "x");
  const options = { asOf: new Date(), tree: true, dryRun: true, requestId: "the-same" };
  const redis = redisClient(cleanup, world.redis.url);
  // With this key, the replica leaves the rebuild to another one.
  const rebuilder = String((await redis.keys("*}:ready"))[0]).replace(/ready$/, "rebuilder");
  await redis
    .multi()
    .flushall()
    .set(rebuilder, `another ${Date.now() + 600_000}`)
    .exec();
  assert.deepEqual(await restore("again", options), ["FAILED"]);
  await redis.del(rebuilder);
  let items = ["FAILED"];
  for (let attempt = 0; attempt < 200 && items[0] === "FAILED"; attempt++) {
    await new Promise((resolve) => setTimeout(resolve, 50));
    items = await restore("again", options);
  }
  assert.deepEqual(items, ["SUCCEEDED", "UNCHANGED again/a"]);
  const { restoreId } = await world.client.startRestore("again", options);
  assert.equal((await world.client.startRestore("again", options)).restoreId, restoreId);
  await assert.rejects(world.client.startRestore("other", options), SafefileError);
});
