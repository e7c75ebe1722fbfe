import assert from "node:assert/strict";
import { appendFile, chmod, chown, lstat, mkdir, readdir, readFile, rename, utimes, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, RestoreAction, type RestoreOptions, RestoreState } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

const at = (name: string) => path.join(world.volume, name);
const write = (name: string, content: string) => world.client.write(name, Buffer.from(content));

/** A time with a pause of some milliseconds before and after it, so that no change has the same time. */
async function now(): Promise<Date> {
  await sleep(15);
  const time = new Date();
  await sleep(15);
  return time;
}

/** Runs a restore. Returns its items as "ACTION path" and its final state, sorted. */
async function restore(from: string, options: RestoreOptions): Promise<string[]> {
  const { restoreId } = await world.client.startRestore(from, options);
  const items: string[] = [];
  let state = RestoreState.UNSPECIFIED;
  for await (const { event } of world.client.watchRestore(restoreId)) {
    if (event.case === "item") items.push(`${RestoreAction[event.value.action]} ${event.value.path}`);
    if (event.case === "progress") state = event.value.state;
  }
  assert.equal(state, RestoreState.SUCCEEDED, items.join());
  return items.sort();
}

/** The type, the permission bits and, for files, the content of everything in a directory. */
async function treeOf(directory: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const name of ["", ...(await readdir(at(directory), { recursive: true }))]) {
    const stats = await lstat(at(path.join(directory, name)));
    const what = stats.isDirectory() ? "directory" : await readFile(at(path.join(directory, name)), "utf8");
    found[name] = `${(stats.mode & 0o777).toString(8)} ${what}`;
  }
  return found;
}

test("a removed tree comes back with all directories and their modes, also empty ones and those made by hand", async () => {
  await write("tree/deep/er/file", "x");
  await world.client.makeDirectory("tree/made", { mode: 0o711 });
  await mkdir(at("tree/by-hand/empty"), { recursive: true });
  for (const [name, mode] of [
    ["tree", 0o750],
    ["tree/deep", 0o700],
    ["tree/by-hand/empty", 0o770],
  ] as const)
    await chmod(at(name), mode);
  const then = await treeOf("tree");
  const asOf = await now();
  await world.client.remove("tree", { recursive: true });
  await restore("tree", { asOf, tree: true });
  assert.deepEqual(await treeOf("tree"), then);
  // Restoring a single file brings back its directories, too.
  await world.client.remove("tree", { recursive: true });
  assert.deepEqual(await restore("tree/deep/er/file", { asOf }), ["RESTORED tree/deep/er/file"]);
  const { "": top, deep, "deep/er": deeper, "deep/er/file": file } = then;
  assert.deepEqual(await treeOf("tree"), { "": top, deep, "deep/er": deeper, "deep/er/file": file });
});

test("the parent directory of many restored files is made once, although the files are restored in parallel", async () => {
  for (let number = 0; number < 8; number++) await write(`many/in/${number}/file`, "x");
  await chmod(at("many/in"), 0o710);
  const asOf = await now();
  await write("many/later", "changes the directory after the point");
  await write("many/in/later", "and this one");
  await world.client.remove("many", { recursive: true });
  await restore("many", { asOf, tree: true });
  assert.equal((await lstat(at("many/in"))).mode & 0o777, 0o710);
  let revisions = 0;
  for await (const { kind } of world.client.revisions("many/in")) revisions += Number(kind !== 0);
  assert.equal(revisions, 2, "it was removed, and made again");
  for await (const { path: about, message } of world.client.incidents()) assert.ok(!about.startsWith("many"), message);
});

test("a restore undoes changes of the mode, extended attributes and owner and, on request, of the modification time", async () => {
  const names = ["attr/mode", "attr/xattr", "attr/by-hand", "attr/time"];
  for (const name of names) await write(name, "x");
  await world.client.setAttributes("attr/xattr", { setXattrs: { a: Buffer.from("1") } });
  const time = new Date(1_600_000_000_123);
  await world.client.setAttributes("attr/time", { modifiedTime: time });
  const asOf = await now();
  await world.client.setAttributes("attr/mode", { mode: 0o600 });
  await world.client.setAttributes("attr/xattr", { setXattrs: { a: Buffer.from("2") } });
  await world.client.setAttributes("attr/time", { modifiedTime: new Date(1_500_000_000_000) });
  if (process.geteuid?.() === 0) await chown(at("attr/by-hand"), 12, 34);
  else await chmod(at("attr/by-hand"), 0o600);
  const restored = ["attr/by-hand", "attr/mode", "attr/xattr"].map((name) => `RESTORED ${name}`);
  assert.deepEqual(await restore("attr", { asOf, tree: true }), [...restored, "UNCHANGED attr/time"]);
  assert.equal((await lstat(at("attr/mode"))).mode & 0o777, 0o644);
  assert.deepEqual(Buffer.from((await world.client.stat("attr/xattr")).xattrs.a ?? []).toString(), "1");
  assert.equal((await lstat(at("attr/by-hand"))).uid, process.geteuid?.());
  await restore("attr", { asOf, tree: true, keepTimes: true });
  assert.equal((await lstat(at("attr/time"))).mtimeMs, time.getTime());
  const again = await restore("attr", { asOf, tree: true, keepTimes: true });
  assert.deepEqual(again, names.map((name) => `UNCHANGED ${name}`).sort());
});

test("delete_extra keeps files that may have existed at the point: a growing log, an edited file, a photo with a wrong date", async () => {
  await write("left/managed", "x");
  for (const name of ["log", "edited", "photo", "old"]) await writeFile(at(`left/${name}`), "then");
  await utimes(at("left/photo"), new Date("2038-01-01"), new Date("2038-01-01"));
  const asOf = await now();
  await appendFile(at("left/log"), " and more");
  await writeFile(at("left/edited.tmp"), "now");
  await rename(at("left/edited.tmp"), at("left/edited"));
  await write("left/new", "x");
  const left = ["LEFT left/edited", "LEFT left/log", "UNCHANGED left/managed"];
  assert.deepEqual(await restore("left", { asOf, tree: true, deleteExtra: true }), ["DELETED left/new", ...left]);
  assert.deepEqual((await readdir(at("left"))).sort(), ["edited", "log", "managed", "old", "photo"]);
  // After a change by the service, it is still not known whether the file existed at the point.
  await write("left/log", "by the service");
  const again = await restore("left", { asOf, tree: true, deleteExtra: true });
  assert.deepEqual(again, left);
  assert.equal(await readFile(at("left/log"), "utf8"), "by the service");
});

test("`restore` names the files that it left alone, with the reason, and has its own exit code for that", async () => {
  await write("told/managed", "x");
  await writeFile(at("told/log"), "then");
  const asOf = (await now()).toISOString();
  await appendFile(at("told/log"), " and more");
  const args = ["restore", "told", "--tree", "--as-of", asOf, "--delete-extra"];
  const shown = await exitsWith(7, args, { address: world.replica.address });
  assert.match(shown.stdout, /^left alone told\/log$/m);
  assert.match(shown.stderr, /^safefile: told\/log: It was written by another program later/m);
  assert.match(shown.stderr, /1 file was left alone/);
  const reported = await exitsWith(7, ["--json", ...args], { address: world.replica.address });
  const lines = jsonLines(reported.stdout);
  const left = lines.find(({ action }) => action === "left");
  assert.equal(left?.path, "told/log");
  assert.match(String(left?.note), /whether it existed then is not known/);
  assert.equal(lines.at(-1)?.filesLeft, 1);
});

test("a restore of a directory without `tree`, or of an unknown name, is refused", async () => {
  await write("asked/css/a.css", "a");
  const asOf = await now();
  for (const isThere of [true, false]) {
    if (!isThere) await world.client.remove("asked", { recursive: true });
    const refused = world.client.startRestore("asked", { asOf });
    await assert.rejects(
      refused,
      (error) => isReason(error, "ARGUMENT_INVALID") && /tree is needed/.test(error.message),
    );
    for (const tree of [true, false])
      await assert.rejects(world.client.startRestore("askd", { asOf, tree }), (error) =>
        isReason(error, "PATH_NOT_FOUND"),
      );
  }
  assert.deepEqual(await restore("asked", { asOf, tree: true, exclude: ["css/"] }), ["RESTORED asked"]);
  const items = await restore("asked", { asOf, tree: true, include: ["css"] });
  assert.deepEqual(items, ["RESTORED asked/css", "RESTORED asked/css/a.css"]);
});
