/** A job does all of a move or none of it, acts under its caller's lock, and never more than its arguments say. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";
import { now, planOf, type Request, run, start, undoOf, watch } from "./jobs.js";

const cleanup = Cleanup.of({ after });
const { client, volume, replica } = await startWorld(cleanup);
const labels = { agent: "bot" };
const at = (name: string) => path.join(volume, name);
const texts = (...names: string[]) => names.map((name) => (existsSync(at(name)) ? readFileSync(at(name), "utf8") : ""));
const write = (name: string, text: string) => client.write(name, Buffer.from(text));
const move = (from: string, to: string) => client.move(from, to, { labels, overwrite: true });
const undo = (top: string): Request => ({ path: top, tree: true, point: { case: "undo", value: { labels } } });
const command = (args: string[], env = {}) => safefile(args, { address: replica.address, env });

test("a chain of moves stays whole when one of its names is excluded, taken again, or changed", async () => {
  for (const [top, interfere, more] of [
    ["excluded", async () => undefined, { exclude: ["a"] }],
    ["taken", () => write("taken/a", "theirs"), {}],
    ["changed", () => write("changed/c", "file"), {}],
    ["blocked", () => mkdir(at("blocked/a/in"), { recursive: true }).then(() => write("blocked/a/in/x", "")), {}],
  ] as [string, () => Promise<unknown>, Request][]) {
    await write(`${top}/a`, "file");
    await move(`${top}/a`, `${top}/b`);
    await move(`${top}/b`, `${top}/c`);
    await interfere();
    for (const dryRun of [true, false]) {
      const { lines } = await run(client, { ...undo(top), ...more, dryRun } as Request);
      assert.ok(lines.includes(`LEFT ${top}/c`) && lines.every((line) => line.startsWith("LEFT")), lines.join());
    }
    assert.deepEqual(texts(`${top}/c`), ["file"]);
  }
});

test("rotated and swapped names go back, and a file written under a passing name needs only its last one", async () => {
  for (const name of ["1", "2", "x", "y", "final"]) await write(`names/${name}`, name);
  await client.write("passing/file", Buffer.from("new"), { labels });
  await move("passing/file", "names/final");
  for (const [from, to] of ["23", "12", "xt", "yx", "ty"]) await move(`names/${from}`, `names/${to}`);
  const { lines } = await run(client, undo("names"));
  const names = ["1", "2", "x", "y", "final", "3", "t"].map((name) => `names/${name}`);
  assert.deepEqual(texts(...names), ["1", "2", "x", "y", "final", "", ""], lines.join());
});

test("a new name stays when the old one is taken after the plan, for each file of a moved directory", async () => {
  for (const name of ["a", "b"]) await write(`late/old/${name}`, name);
  await move("late/old", "late/new");
  const plan = await run(client, { ...undo("late"), dryRun: true });
  await write("late/old/a", "theirs");
  const { lines } = await run(client, planOf(plan.id));
  assert.deepEqual(
    texts("late/old/a", "late/new/a", "late/old/b", "late/new/b"),
    ["theirs", "a", "b", ""],
    lines.join(),
  );
});

test("the undo of the last change of one file takes back both ends of its move, and no other file", async () => {
  for (const name of ["a", "b"]) await write(`last/old/${name}`, name);
  await move("last/old", "last/new");
  const { lines } = await run(client, {
    path: "last/new/a",
    point: { case: "undo", value: { labels, lastOnly: true } },
  });
  assert.deepEqual(
    [lines, texts("last/old/a", "last/new/b")],
    [
      ["DELETED last/new/a", "RESTORED last/old/a"],
      ["a", "b"],
    ],
  );
});

test("the undo of an undo treats the move as one change, too", async () => {
  await write("again/a", "file");
  await move("again/a", "again/b");
  const { id } = await run(client, undo("again"));
  await write("again/b", "theirs");
  assert.deepEqual((await run(client, undoOf(id))).lines, ["LEFT again/a", "LEFT again/b"]);
  assert.deepEqual(texts("again/a"), ["file"]);
});

test("a plan, a single file, an import and an undo pass the lock of their caller, and only while it lasts", async () => {
  await write("locked/a", "old");
  const point = await now();
  await write("locked/a", "new");
  const archive = await buffer(await client.exportTree("locked"));
  const plan = await run(client, { path: "locked", tree: true, point, dryRun: true });
  const { lockId } = await client.locks.acquire({ path: "locked", subtree: true });
  assert.equal((await command(["apply-plan", plan.id], { SAFEFILE_LOCK_ID: lockId })).code, 0);
  const { restoreId } = await client.importTree("locked/in", archive, { lockId });
  assert.equal((await watch(client, restoreId)).state, "SUCCEEDED");
  assert.deepEqual(texts("locked/a", "locked/in/locked/a"), ["old", "new"]);
  assert.equal((await command(["undo", "--restore", restoreId, "--lock-id", lockId])).code, 0);
  assert.equal(existsSync(at("locked/in")), false);
  assert.deepEqual((await run(client, { path: "locked/a", point, targetPath: "locked/b", lockId })).lines, [
    "RESTORED locked/b",
  ]);
  await client.locks.release(lockId);
  await assert.rejects(start(client, { path: "locked/a", point, lockId }), { reason: "LOCK_LOST" });
});

test("a job fails when the lock of its caller ends, and changes nothing more", async () => {
  for (const allowWriters of [true, false]) {
    await write("ending/a", "old");
    const point = await now();
    await write("ending/a", "new");
    const own = await client.locks.acquire("ending/own");
    const gate = await client.locks.acquire("ending/a");
    const id = await start(client, { path: "ending", tree: true, point, allowWriters, lockId: own.lockId });
    await until(async () => (await client.locks.waitGraph()).edges.length > 0);
    for (const { lockId } of [own, gate]) await client.locks.release(lockId);
    assert.deepEqual([(await watch(client, id)).state, texts("ending/a")], ["FAILED", ["new"]]);
    assert.match((await client.getRestore(id)).error?.message ?? "", /has ended|ended while/);
  }
});

test("a target that is empty or the root is refused, and does not stand for the original", async () => {
  await client.write("empty/a", Buffer.from("stays"), { labels });
  const refused = [
    ["restore", "empty", "--tree", "--as-of", "1h", "--to", "/"],
    ["restore", "empty/a", "--as-of", "1h", "--to", ""],
  ];
  const runs = await Promise.all(refused.map((args) => command(args)));
  assert.deepEqual([runs.map(({ code }) => code), texts("empty/a")], [refused.map(() => 2), ["stays"]]);
});

test("retention refuses a glob in place of a path, and a path that it does not know", async () => {
  await write("logs/[id]/a", "");
  const invalid = { reason: "ARGUMENT_INVALID", message: /looks like a glob/ };
  await assert.rejects(client.setRetention([{ path: "logs/*.gz", keepAll: true }]), invalid);
  await assert.rejects(client.setRetention([], { removePaths: ["{logs,tmp}"] }), invalid);
  await assert.rejects(client.applyRetention({ dryRun: true, policies: [{ path: "*.log", keepLast: 2 }] }), invalid);
  for (const path of ["logs/*", "lgos"])
    await assert.rejects(client.applyRetention({ path }), { reason: "PATH_NOT_FOUND" });
  const set = await client.setRetention(["logs/[id]", "to-come"].map((path) => ({ path, keepAll: true })));
  assert.deepEqual(
    set.map(({ path }) => path),
    ["", "logs/[id]", "to-come"],
  );
});

test("an include that may be meant for deeper files is refused where there are some", async () => {
  for (const name of ["a.txt", "css/a.css", "css/old/b.css", "sub/b.txt"]) await write(`deep/${name}`, "old");
  const { operationId } = await write("deep/c.md", "old");
  for (const name of ["a.txt", "css/a.css", "sub/b.txt"]) await client.write(`deep/${name}`, "new", { labels });
  const asOf = { operation: operationId };
  const exported = async (include: string[], exclude: string[] = []) => {
    const archive = await buffer(await client.exportTree("deep", { include, exclude }));
    return ["a.txt", "b.txt", "c.md", "a.css", "b.css"].filter((name) => archive.includes(name));
  };
  for (const [glob, advice] of [
    ["*.txt", /"\*\*\/\*\.txt".*"\/\*\.txt"/],
    ["css/*", /"css\/\*\*".*"shallow:\/\/css\/\*"/],
  ] as const) {
    const include = [glob];
    await assert.rejects(exported(include), advice);
    await assert.rejects(client.runRestore("deep", { tree: true, asOf, include, deleteExtra: true }), advice);
  }
  await assert.rejects(client.runUndo("deep", { labels }, { include: ["*.txt"] }), /ARGUMENT_INVALID|any depth/);
  assert.deepEqual(texts("deep/a.txt", "deep/css/a.css", "deep/sub/b.txt"), ["new", "new", "new"]);

  assert.deepEqual(await exported(["**/*.txt", "css/**"]), ["a.txt", "b.txt", "a.css", "b.css"]);
  assert.deepEqual(await exported(["/*.txt", "shallow://css/*"]), ["a.txt", "a.css"]);
  assert.deepEqual(await exported(["*.md", "b.txt"]), ["c.md"], "both readings agree, and a plain name is a path");
  assert.deepEqual(await exported(["*.txt"], ["sub"]), ["a.txt"]);
  assert.deepEqual(await exported(["*.txt", "sub"]), ["a.txt", "b.txt"]);
});

test("an export whose patterns select nothing blames them, unless its path is missing", async () => {
  await write("unmatched/a.txt", "a");
  const include = ["**/*.nope"];
  const message = /^The patterns select nothing in unmatched\./;
  await assert.rejects(client.exportTree("unmatched", { include }), { reason: "PATH_NOT_FOUND", message });
  await assert.rejects(client.exportTree("unmatched/no", { include }), /There is no file at unmatched\/no/);
});
