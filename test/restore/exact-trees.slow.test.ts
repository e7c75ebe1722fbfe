/** Hard links and the times of files and directories come back on each way out of the history. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { RestoreAction, type SafefileClient } from "@safefile/client";
import { plant } from "../capture/engine/fixture.js";
import { listOf } from "../history/packs/fixture.js";
import { mirrored, Origin } from "../mirror/rebuild/origin.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith } from "../support/cli.js";
import { tempVolume } from "../support/volume.js";
import { asOf, planOf, type Request, run, undoOf, watch } from "./jobs.js";

const cleanup = Cleanup.of({ after });

let origin: Origin;
let client: SafefileClient;
let address: string;
let good: Record<string, string>;
const at = (name: string): string => path.join(origin.root, name);
const GOOD = { path: "t", tree: true, point: { case: "asOfSnapshot", value: "good" }, keepTimes: true } as const;

/** Mode, time and bytes of each entry, and for a file the first of its names. */
function described(top: string): Record<string, string> {
  const firstNames = new Map<bigint, string>();
  const names = [".", ...fs.readdirSync(top, { recursive: true, encoding: "utf8" }).sort()];
  const lineOf = (name: string): string => {
    const stat = fs.lstatSync(path.join(top, name), { bigint: true });
    if (!firstNames.has(stat.ino)) firstNames.set(stat.ino, name);
    const digest = stat.isFile() && hash("sha1", fs.readFileSync(path.join(top, name)));
    return `${stat.mode.toString(8)} ${stat.mtimeNs} ${digest ? `${digest} ${stat.nlink} ${firstNames.get(stat.ino)}` : ""}`;
  };
  return Object.fromEntries(names.map((name) => [name, lineOf(name)]));
}

/** Rewrites a linked file in place, replaces and deletes single names, and splits a link. */
function damage(): void {
  fs.writeFileSync(at("t/a/film"), "encrypted");
  fs.rmSync(at("t/a/kept"));
  fs.copyFileSync(at("t/split"), at("t/new"));
  fs.renameSync(at("t/new"), at("t/split"));
  fs.rmSync(at("t/many"), { recursive: true });
  fs.writeFileSync(at("t/calm/inner"), "encrypted");
  fs.utimesSync(at("t/twin"), 5, 5);
}

async function restored(request: Request): Promise<void> {
  const { state, items, seen } = await run(client, request);
  assert.deepEqual(
    [state, items.flatMap(({ note, error }) => note || error?.message || []), seen.at(-1)?.hardLinksNotKept],
    ["SUCCEEDED", [], 0n],
  );
}

before(async () => {
  origin = await Origin.make(cleanup);
  const many = Object.fromEntries(Array.from({ length: 12 }, (_, n) => [`many/${n}`, `${n}`]));
  plant(at("t"), {
    "a/film": randomBytes(100_000),
    "a/kept": "same",
    twin: "same",
    "calm/inner": "",
    split: "s",
    ...many,
  });
  fs.mkdirSync(at("t/b/empty"), { recursive: true });
  const links = { "b/film": "a/film", film: "a/film", "b/kept": "a/kept", "b/split": "split", "many/z": "many/0" };
  for (const [name, of] of Object.entries(links)) fs.linkSync(at(`t/${of}`), at(`t/${name}`));
  const served = await origin.serve(origin.root, { restoreGroupMin: 4 });
  cleanup.defer(async () => await served[Symbol.asyncDispose]());
  ({ client, address } = served);
  await client.captures.run("t");
  // After the first capture, so that only minor revisions have these times.
  execFileSync("find", [at("t"), "-exec", "touch", "-d", "2021-03-04 05:06:07.123456789", "{}", "+"]);
  await client.snapshots.create("t", "good");
  good = described(at("t"));
});

test("from the mirror, whose volume gets the feature of the format", async () => {
  await mirrored(client);
  const { root, losses } = await origin.rebuild();
  assert.deepEqual([described(`${root}/t`), losses], [good, []]);
});

test("by a restore to another place, by an export, and by its import", async () => {
  await restored({ ...GOOD, targetPath: "copy" });
  assert.deepEqual(described(at("copy")), good);
  for (const [name, asOf] of [
    ["past", { snapshot: "good" }],
    ["live", undefined],
  ] as const) {
    const input = Buffer.concat(await listOf(await client.exportTree("t", { asOf })));
    const local = await tempVolume(cleanup);
    execFileSync("tar", ["-xp", "-C", local], { input });
    assert.deepEqual(described(`${local}/t`), good);
    await watch(client, (await client.importTree(name, [input])).restoreId);
    assert.deepEqual(described(at(`${name}/t`)), good);
  }
});

test("by a restore in place, also from a preview, and a second one finds nothing to do", async () => {
  damage();
  await restored(planOf((await run(client, { ...GOOD, deleteExtra: true, dryRun: true })).id));
  assert.deepEqual(described(at("t")), good);
  const { items } = await run(client, GOOD);
  assert.deepEqual(new Set(items.map(({ action }) => action)), new Set([RestoreAction.UNCHANGED]));
});

test("by the undo of a capture, and by a restore as of a capture", async () => {
  const newest = async () => (await listOf(client.history.operations("t")))[0]!.operationId;
  await client.captures.run("t");
  const calmMs = Date.now();
  damage();
  await client.captures.run("t");
  await restored({ tree: true, point: { case: "undo", value: { operationId: await newest() } } });
  assert.deepEqual(described(at("t")), good);

  damage();
  await client.captures.run("t");
  await restored({ ...GOOD, point: asOf(calmMs), deleteExtra: true });
  assert.deepEqual(described(at("t")), good);
});

test("by the undo of a deletion, which no later minor revision holds up", async () => {
  const { operationId } = await client.remove("t", { recursive: true });
  const undo = await run(client, { tree: true, keepTimes: true, point: { case: "undo", value: { operationId } } });
  assert.deepEqual(described(at("t")), good);
  await client.captures.run("");
  await restored(undoOf(undo.id));
  assert.equal(fs.existsSync(at("t")), false);
});

test("by a second restore, although no capture has seen the directories that the first has made", async () => {
  const comesBack = async (top: string): Promise<void> => {
    const before = described(at(top));
    fs.rmSync(at(top), { recursive: true });
    await exitsWith(0, ["restore", top, "--keep-times"], { address });
    assert.deepEqual(described(at(top)), before);
  };
  // A large transaction makes these directories, and a single change the next.
  await restored({ ...GOOD, targetPath: "twice", exclude: ["**/{film,kept,split,z}"] });
  await comesBack("twice");
  await restored({ ...GOOD, path: "t/calm", targetPath: "small" });
  await comesBack("small");
  const { operationId } = await client.remove("small", { recursive: true });
  await restored({ tree: true, keepTimes: true, point: { case: "undo", value: { operationId } } });
  await comesBack("small");
});

test("a name whose file has changed since the plan comes back as a copy, and says so", async () => {
  await restored(GOOD);
  fs.rmSync(at("t/b/kept"));
  const { id } = await run(client, { ...GOOD, dryRun: true });
  fs.writeFileSync(at("t/a/kept"), "else");
  const { id: restoreId, items, seen } = await run(client, planOf(id));
  assert.match(items.find(({ path }) => path === "t/b/kept")?.note ?? "", /hard link of t\/a\/kept, and is a copy/);
  assert.deepEqual([fs.readFileSync(at("t/b/kept"), "utf8"), seen.at(-1)?.hardLinksNotKept], ["same", 1n]);
  const { stderr } = await exitsWith(7, ["jobs", "watch", restoreId], { address });
  assert.match(stderr, /t\/b\/kept.*is a copy now/);
});

test("hard links share the transaction of their tree, whether their file is staged, live or changed", async () => {
  const files = ["changed", "live", "lost"];
  plant(at("l/a"), Object.fromEntries(files.map((name) => [name, name])));
  plant(at("l/b"), { one: "1", two: "2" });
  for (const name of files) fs.linkSync(at(`l/a/${name}`), at(`l/b/${name}`));
  await client.snapshots.create("l", "links");
  fs.rmSync(at("l/b"), { recursive: true });
  fs.rmSync(at("l/a/lost"));
  const point = { case: "asOfSnapshot", value: "links" } as const;
  const { id } = await run(client, { path: "l", tree: true, point, dryRun: true });
  fs.writeFileSync(at("l/a/changed"), "CHANGED");
  const { items, seen } = await run(client, planOf(id));
  const stats = await Promise.all(["one", ...files].map((name) => client.stat(`l/b/${name}`)));
  assert.equal(new Set(stats.map(({ operationId }) => operationId)).size, 1);
  const isLinked = (name: string) => fs.statSync(at(`l/a/${name}`)).ino === fs.statSync(at(`l/b/${name}`)).ino;
  assert.deepEqual(files.map(isLinked), [false, true, true]);
  assert.deepEqual(
    files.map((name) => fs.readFileSync(at(`l/b/${name}`), "utf8")),
    files,
  );
  assert.match(items.find(({ path }) => path === "l/b/changed")?.note ?? "", /is a copy now/);
  assert.equal(seen.at(-1)?.hardLinksNotKept, 1n);
  assert.equal(fs.statSync(at("l/a/changed")).nlink, 1);
});

/** Gives each of `count` files in `top` a second name. */
function linkAll(top: string, count: number): void {
  for (let n = 0; n < count; n++) fs.linkSync(at(`${top}/${n}`), at(`${top}/${n}.link`));
}

const numbered = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, n) => [`${n}`, `file ${n}`]));
const undone = (operationId: string) =>
  restored({ tree: true, keepTimes: true, point: { case: "undo", value: { operationId } } });

test("a deletion keeps the hard links that files have got since their revisions", async () => {
  plant(at("later"), numbered(2));
  await client.captures.run("later");
  await client.write("later/2", "written");
  linkAll("later", 3);
  const before = described(at("later"));
  await client.remove("later", { recursive: true });
  await exitsWith(0, ["restore", "later", "--keep-times"], { address });
  assert.deepEqual(described(at("later")), before);
});

test("a write of one path stores no second copy of a file that has got a hard link", async () => {
  await client.write("single/0", "first");
  linkAll("single", 1);
  await client.write("single/0", "second");
  assert.equal(Number((await client.stat("single/0")).revision), 2);
});

test("a revision that only adds a hard link holds up no undo", async () => {
  await client.write("passed/0", "first");
  const second = await client.write("passed/0", "second");
  linkAll("passed", 1);
  await undone((await client.remove("passed", { recursive: true })).operationId);
  await undone(second.operationId);
  assert.equal(fs.readFileSync(at("passed/0"), "utf8"), "first");
});

for (const [way, count] of [
  ["single steps", 1],
  ["transactions", 40],
] as const)
  test(`the undo of a restore in ${way} brings back the hard links that no capture has seen`, async () => {
    const top = `unseen-${count}`;
    plant(at(`${top}/edited`), numbered(count));
    linkAll(`${top}/edited`, count);
    plant(at(`${top}/retyped/0`), { inner: "" });
    await client.snapshots.create(top, top);
    for (let n = 0; n < count; n++) fs.appendFileSync(at(`${top}/edited/${n}`), " and more");
    fs.rmSync(at(`${top}/retyped/0`), { recursive: true });
    plant(at(`${top}/retyped`), numbered(1));
    linkAll(`${top}/retyped`, 1);
    plant(at(`${top}/new`), numbered(count));
    linkAll(`${top}/new`, count);
    for (let n = 0; n < count; n++) await client.write(`${top}/written/${n}`, `written ${n}`);
    linkAll(`${top}/written`, count);
    const files = () =>
      Object.entries(described(at(top))).filter(([name]) => fs.statSync(at(`${top}/${name}`)).isFile());
    const before = files();
    const { id } = await run(client, { ...GOOD, path: top, point: { ...GOOD.point, value: top }, deleteExtra: true });
    assert.equal(fs.existsSync(at(`${top}/written`)), false);
    await restored({ ...undoOf(id), keepTimes: true });
    assert.deepEqual(files(), before);
  });
