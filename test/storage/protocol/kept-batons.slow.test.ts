import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import { isFinished } from "../../../services/storage/protocol/batons.js";
import { fastPathCounts } from "../../../services/storage/protocol/fast-path/counts.js";
import { ioError, type Tamper, toRemove, toWrite, World } from "../../support/core.js";

const FILE = "f" as FilePath;
const HASH = pathHash(FILE);
const config = { volumeKind: "network", batonKeepMs: 600_000 } as const;

/** Two replicas, of which `one` has written the same bytes twice and keeps the baton. */
async function keeping(t: TestContext) {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const one = await world.core({ config, tamper });
  const other = await world.core({ config });
  await one.write(FILE, "same");
  const { operation } = await one.write(FILE, "same");
  const baton = await other.batons.probe(FILE);
  assert(baton && !isFinished(baton), "the baton is not kept");
  return { world, tamper, one, other, operation };
}

test("the next change of the same replica takes two renames, and builds on the kept one", async (t) => {
  const { one, tamper, operation } = await keeping(t);
  let renames = 0;
  tamper.rename = (real, source, target) => {
    renames += 1;
    return real.rename(source, target);
  };
  const change = (await one.write(FILE, "third")).record?.changes[0];
  assert.deepEqual([renames, change?.baseOperation, change?.revision], [2, operation, 3]);
});

test("I3: another replica reads the change whose baton is kept, and builds on it", async (t) => {
  const { one, other } = await keeping(t);
  assert.equal((await other.files.stat(FILE)).revision, 2);
  assert.equal((await other.revisions.head(FILE))?.change.revision, 2);
  await other.write(FILE, "third", "", { ifRevision: 2 });
  await one.write(FILE, "fourth", "", { ifRevision: 3 });
  assert.equal(one.batons.kept.get(HASH), undefined, "replicas that take turns keep no baton");
  await one.batons.kept.late.all();
  await one.checkpointer.run();
  assert.equal(one.checkpointer.replayBytes, 0);
});

test("a cache that shows the file before a kept change is not believed", async (t) => {
  const { world, one } = await keeping(t);
  const tamper: Tamper = {};
  const reader = await world.core({ config, tamper });
  assert.equal((await reader.files.stat(FILE)).revision, 2);
  let cached = await reader.volume.peek(FILE);
  tamper.stat = async (real, name) => (name.at.endsWith("/f") && cached) || real.stat(name);
  tamper.refresh = async () => {
    cached = undefined;
  };
  await one.write(FILE, "third");
  assert.equal((await reader.files.stat(FILE)).revision, 3);
});

test("I1: a survivor passes on the kept baton of a replica that died after a checkpoint", async (t) => {
  const { one, other, operation } = await keeping(t);
  await one.announced();
  await one.checkpointer.run();
  await other.survivor.end(one.incarnation.id);
  assert.equal(
    (await other.batons.probe(FILE))?.last,
    operation,
    "I1: the baton does not name the acknowledged change",
  );
});

test("I1: an incarnation closes only when its kept batons are passed on", async (t) => {
  const { one, other, tamper, operation } = await keeping(t);
  tamper.rename = () => Promise.reject(ioError("EIO"));
  await assert.rejects(one.survivor.closeOwn(), { code: "EIO" });
  assert.equal((await one.files.stat(FILE)).revision, 2, "reads go on");
  delete tamper.rename;
  assert(await one.survivor.closeOwn());
  assert.equal((await other.batons.probe(FILE))?.last, operation);
});

test("a baton is passed on after batonKeepMs, and again if that fails", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const one = await world.core({ config: { ...config, batonKeepMs: 20 }, tamper });
  await one.write(FILE, "first");
  await one.batons.kept.late.all();
  const passed = Promise.withResolvers<void>();
  let attempts = 0;
  tamper.rename = async (real, source, target) => {
    const isPassing = /(\.\w{26}\.\d+)\1$/.test(target.at);
    if (isPassing && ++attempts === 1) throw ioError("EIO");
    await real.rename(source, target);
    if (isPassing) passed.resolve();
  };
  await one.write(FILE, "second");
  await passed.promise;
  assert.deepEqual([attempts, one.logged], [2, []]);
});

test("I1/I3: on a local volume the lane keeps batons only under load, and their changes count for every replica", async (t) => {
  const world = await World.start(t);
  const one = await world.core({ config: { batonKeepMs: config.batonKeepMs }, isUnwrapped: true });
  const other = await world.core();
  const paths = Array.from({ length: 64 }, (_, at) => `f${at}` as FilePath);
  const kept = () => paths.filter((path) => one.batons.kept.get(pathHash(path)));
  const writeAll = () => Promise.all(paths.map((path) => one.write(path, "same")));
  await writeAll();
  for (const path of paths) await one.write(path, "same");
  assert.deepEqual(kept(), []);
  const before = fastPathCounts.onThread;
  await writeAll();
  await writeAll();
  assert.equal(fastPathCounts.onThread - before, 2 * paths.length);
  const [read, taken, left] = kept();
  assert(read && taken && left, "no batons are kept");
  assert.deepEqual(await other.batons.probe(left), one.batons.kept.get(pathHash(left)));
  for (const core of [other, one]) assert.equal((await core.files.stat(read)).revision, 4);
  assert(!kept().includes(read));
  await other.write(taken, "fifth", "", { ifRevision: 4 });
  await one.write(taken, "sixth", "", { ifRevision: 5 });
  await one.announced();
  await one.checkpointer.run();
  await other.survivor.end(one.incarnation.id);
  await other.write(left, "fifth", "", { ifRevision: 4 });
});

test("I1: a change that is answered before its batons are released counts for readers and survivors", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const one = await world.core({ config, tamper });
  const other = await world.core({ config });
  await other.write(FILE, "first");
  tamper.rename = (real, source, target) =>
    /(\.\w{26}\.\d+)\1$/.test(target.at) ? Promise.reject(ioError("EIO")) : real.rename(source, target);
  const { operation } = await one.changeAll([toRemove(FILE), toWrite("g", "new")]);
  assert.equal((await other.revisions.head(FILE))?.record.operation, operation);
  assert.equal((await other.files.stat("g" as FilePath)).revision, 1);
  await assert.rejects(one.survivor.closeOwn(), { code: "EIO" });
  await one.announced();
  await one.checkpointer.run();
  await other.survivor.end(one.incarnation.id);
  delete tamper.rename;
  assert.equal((await other.batons.probe(FILE))?.last, operation);
});
