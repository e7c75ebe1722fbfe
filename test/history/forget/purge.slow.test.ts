/** A purge, judged by every byte below `.safefile/`. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import type { Purged } from "../../../services/history/purge/purge.js";
import { type Core, ioError, type Tamper, toWrite, USUAL, World } from "../../support/core.js";
import { put } from "../cold/fixture.js";
import { at, contentOf, Edits, readOf } from "../deltas/edits.js";
import { assertHeads, keptOf, read, upTo } from "../kept.js";
import { Quota } from "../quota.js";
import { snap, textIn } from "../snapshots/fixture.js";
import { beside, FAST, filesWith, numbersOf, purge } from "./fixture.js";

const SECRET = "password=correct-horse-battery";
const noise = (seed: string, sizeBytes: number): Buffer =>
  createHash("shake128", { outputLength: sizeBytes }).update(seed).digest();
const large = (seed: string): Buffer => Buffer.concat([noise(seed, 50_000), Buffer.from(SECRET)]);

const leftOf = ({ remaining, unreached }: Purged): string[] => [
  ...remaining.map(({ path, revision, reason }) => `${path} ${revision} ${reason}`),
  ...unreached,
];
const textAt = async (core: Core, file: string, revision: number) => read(core, await contentOf(core, file, revision));

test("a purge that finds its path forgotten speaks of a live file only if there is one", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await core.write("secret", SECRET);
  await core.remove("secret");
  await purge(core, "secret");
  await assert.rejects(purge(core, "secret"), /no file at secret.*nothing to purge/);
  await writeFile(`${world.root}/secret`, SECRET);
  await assert.rejects(purge(core, "secret"), /changes no live file/);
});

test("a purge forgets a deleted path while two replicas change another one in turn", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  await core.write("secret", SECRET);
  await core.remove("secret");
  const { barrier } = core.history;
  const begin = barrier.begin.bind(barrier);
  let revision = 0;
  t.mock.method(barrier, "begin", async (...given: Parameters<typeof begin>) => {
    await put(other, "busy", ++revision);
    await put(core, "busy", ++revision);
    await barrier.seal();
    return await begin(...given);
  });
  const done = await beside([other], purge(core, "secret"));
  assert.deepEqual([leftOf(done), done.removed.paths], [[], 1]);
  assert.deepEqual(await keptOf(core, "busy"), upTo(revision));
});

test("a purge leaves no byte in the journals of live and dead replicas, in objects or in packs", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  await put(core, "stays", 1);
  await core.write("secrets/a", `${SECRET} 1`);
  await core.write("secrets/a", large("packed"));
  await core.history.compact();
  const dead = await world.core(FAST);
  await dead.write("secrets/b", `${SECRET} 2`);
  await dead.write("secrets/b", large("dead"));
  await dead.batons.kept.passAllOn();
  await core.survivor.end(dead.incarnation.id);
  await other.write("secrets/a", `${SECRET} 3`);
  await other.write("secrets/a", large("object"));
  await writeFile(`${world.root}/secrets/c`, `${SECRET} from outside`);
  for (const name of ["a", "b", "c"]) await other.remove(`secrets/${name}`);
  await put(other, "stays", 2);
  assert.equal(await textAt(other, "secrets/a", 3), `${SECRET} 3`);
  const places = new Set((await filesWith(core, world.root, SECRET)).map((name) => name.split("/")[0]));
  assert.deepEqual([...places].sort(), ["history", "journal", "objects"]);

  await assert.rejects(beside([other], purge(core, "secrets")), /recursive/);
  const planned = await beside([other], purge(core, "secrets", { isRecursive: true, dryRun: true }));
  assert.equal(await textAt(other, "secrets/a", 3), `${SECRET} 3`);
  const done = await beside([other], purge(core, "secrets", { isRecursive: true }));
  assert.deepEqual([leftOf(done), done.removed.revisions, done.removed.paths], [[], 10, 3]);
  assert.deepEqual(done.removed.list(), planned.removed.list());
  assert.deepEqual(await filesWith(core, world.root, SECRET), []);
  for (const each of [core, other]) {
    assert.deepEqual(await numbersOf(each, "secrets/a"), []);
    assert.deepEqual(await keptOf(each, "stays"), [1, 2]);
  }
  assert.deepEqual([core.logged, other.logged, existsSync(`${world.root}/.safefile/found`)], [[], [], false]);
});

test("the revision right before the newest goes, also where it shares its change with one from outside", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  for (const text of ["first", SECRET, "last"]) await other.write("plain", text);
  await writeFile(`${world.root}/found`, `${SECRET} from outside`);
  await other.write("found", "last");
  await writeFile(`${world.root}/finder`, "first");
  for (const text of [`${SECRET} over a file from outside`, "last"]) await other.write("finder", text);
  for (const [file, revision, kept] of [
    ["plain", 2, [1, 3]],
    ["found", 1, [2]],
    ["finder", 2, [1, 3]],
  ] as const) {
    const done = await beside([other], purge(core, file, { revision }));
    assert.deepEqual([leftOf(done), done.removed.revisions], [[], 1]);
    for (const each of [core, other]) {
      assert.deepEqual(await numbersOf(each, file), kept);
      await assert.rejects(each.revisions.find(at(file), revision), { reason: "BACKUP_VERSION" });
      assert.equal(await textAt(each, file, kept.at(-1) ?? 0), "last");
      if (kept[0] === 1) assert.equal(await textAt(each, file, 1), "first");
    }
    assert.equal(await readFile(`${world.root}/${file}`, "utf8"), "last");
    await other.write(file, "later");
  }
  assert.deepEqual(await filesWith(core, world.root, SECRET), []);
  assert.equal((await beside([other], purge(core, "plain", { revision: 2 }))).removed.revisions, 0);
  await core.rebuild.run();
  assert.deepEqual(await numbersOf(core, "finder"), [1, 3, 4]);
  await assertHeads(core.history);
  assert.deepEqual([core.logged, other.logged], [[], []]);
});

test("a purge names the pins, holds, copies, borrowers and files that still hold the content", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const edits = new Edits(core);
  await edits.write("tree/log", large("log"));
  await edits.move("tree/log", "moved");
  await edits.append("moved", "more");
  for (const file of ["tree/pinned", "tree/held", "tree/live"])
    for (const text of [`${file} 1`, `${file} 2`]) await core.write(file, text);
  await core.write("copy", "tree/live 1");
  await core.remove("tree/pinned");
  await core.history.pin(at("tree/pinned"), 1, true);
  await core.history.hold("restore", at("tree/held"), 0);
  await mkdir(`${world.root}/.safefile/found`);
  await writeFile(`${world.root}/.safefile/found/segment`, "");
  const left = [
    ...["copy 1 SAME_CONTENT", "moved 1 SAME_CONTENT", "moved 2 SHARED_BYTES", "tree/held 1 HELD"],
    ...["tree/held 2 NEWEST", "tree/live 2 NEWEST", "tree/pinned 1 PINNED", "found"],
  ];
  assert.deepEqual(leftOf(await purge(core, "tree", { isRecursive: true, dryRun: true })), left);
  assert.deepEqual(leftOf(await purge(core, "tree", { isRecursive: true })), left);
  assert.deepEqual(await numbersOf(core, "tree/pinned"), [1, 3]);
  assert.deepEqual(await numbersOf(core, "tree/log"), []);
  assert.deepEqual(await readOf(core, await contentOf(core, "moved", 2)), edits.live.get("moved"));
});

test("a purge does not succeed while a replica has not noted its barrier", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ config: { incarnationDeadMs: 50, heartbeatMs: 50 } });
  const frozen = await world.core(FAST);
  for (const text of [SECRET, "last"]) await frozen.write("a", text);
  await assert.rejects(purge(core, "a", { revision: 1 }), new RegExp(frozen.incarnation.id));
});

test("a purge that fails after a removal says so, and the next one ends it", async (t) => {
  const world = await World.start(t);
  let isFailing = false;
  const tamper: Tamper = {
    syncAll: (real) =>
      isFailing && core.history.manifests.known.manifest.offer ? Promise.reject(ioError("EIO")) : real.syncAll(),
  };
  const core: Core = await world.core({ ...FAST, tamper });
  await core.write("a", SECRET);
  await core.remove("a");
  isFailing = true;
  await assert.rejects(purge(core, "a"), /has removed some revisions, and is not finished.*To go on/);
  isFailing = false;
  assert.equal((await purge(core, "a")).removed.paths, 1);
});

test("I20: a purge works without a free byte or inode, and removes contents that were left in objects", async (t) => {
  const world = await World.start(t);
  const quota = new Quota(world.root, 12 * 1024 * 1024);
  const core = await world.core({ ...FAST, tamper: quota.tamper });
  await core.reserve.fill();
  for (const revision of upTo(3)) await put(core, "stays", revision);
  await core.write("gone", Buffer.concat([noise("large", 3 * 1024 * 1024), Buffer.from(SECRET)]));
  await core.remove("gone");
  for (const text of [SECRET, "last"]) await core.write("live", text);
  quota.fill("bytes", "inodes");
  assert.deepEqual(leftOf(await purge(core, "live", { revision: 1 })), []);
  quota.fill("bytes", "inodes");
  const done = await purge(core, "gone");
  assert.deepEqual([leftOf(done), done.removed.paths], [[], 1]);
  assert.deepEqual(await filesWith(core, world.root, SECRET), []);
  assert.deepEqual(await keptOf(core, "stays"), [1, 2, 3]);
});

test("a forgotten name leaves the receipt that it shares with other paths, once that answers no retry", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await mkdir(`${world.root}/tree`);
  for (const name of ["diagnosis", "other"]) await writeFile(`${world.root}/tree/${name}`, large(name));
  await core.captures.capture({ tree: at("tree") });
  const { record } = (await core.revisions.head(at("tree/other")))!;
  await core.remove("tree/diagnosis");
  await purge(core, "tree/diagnosis");
  const pathsNow = async () => (await core.journals.packed.find(record.operation))?.changes.map(({ path }) => path);
  assert.deepEqual(await pathsNow(), ["tree", "tree/other"]);
  assert.deepEqual(await readOf(core, await contentOf(core, "tree/other", 1)), large("other"));
});

test("a receipt that still answers retries loses a forgotten name when it expires", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const intents = ["diagnosis", "other"].map((name) => toWrite(name, large(name)));
  await core.submit({ ...USUAL, intents, requestId: "both", signal: t.signal });
  await core.remove("diagnosis");
  assert.deepEqual(
    (await purge(core, "diagnosis")).keptNames.map(({ place }) => place),
    ["history/packs"],
  );
  assert.notDeepEqual(await filesWith(core, world.root, "diagnosis"), []);
  const later = await world.core({ config: { ...FAST.config, requestIdKeepMs: 1 } });
  await later.history.compact();
  assert.deepEqual(await filesWith(later, world.root, "diagnosis"), []);
  assert.deepEqual(await readOf(later, await contentOf(later, "other", 1)), large("other"));
});

test("a hold is refused to a reader whose copy of the snapshot does not know its gap", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await core.write("secret", SECRET);
  const snapshot = await snap(core, "before");
  await core.remove("secret");
  await core.history.hold("running", "", snapshot);
  assert.deepEqual(leftOf(await purge(core, "secret", { permitEdit: () => undefined })), ["secret 1 HELD"]);
  assert.equal(await textIn(core, snapshot, "secret"), SECRET);
  await assert.rejects(core.history.hold("late", "", snapshot), /A purge has edited the snapshot/);
  await core.history.release("running");
  assert.deepEqual(leftOf(await purge(core, "secret")), []);
});
