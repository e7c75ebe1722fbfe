import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import type { Content } from "../../services/model/content.js";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { Timeline } from "../../services/read/query/timeline.js";
import { ChangeChains } from "../../services/read/watch/chains.js";
import { objectNameOf } from "../../services/storage/objects/store.js";
import { MissingRecordError } from "../../services/storage/protocol/heads.js";
import { stored } from "../integrity/verify/store.js";
import { type Core, type CoreOptions, toWrite, World } from "../support/core.js";
import { redisClient } from "../support/redis.js";
import { pruneWhileBusy } from "./busy.js";
import { assertTidy, INLINE, keptOf, policy, prune, read, textOf, upTo } from "./kept.js";

const A = "a" as FilePath;

async function write(core: Core, revisions: readonly number[], path: string = A) {
  const records = [];
  for (const revision of revisions)
    records.push((await core.write(path, textOf(path, revision), `${path}-${revision}`)).record ?? assert.fail());
  await core.announced();
  return records;
}

/** Two replicas that cache no record, on a volume that keeps the last two revisions. */
async function start(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const config = { ...INLINE, recordsCachedBytesMax: 1, ...options.config };
  const one = await world.core({ ...options, config });
  const other = await world.core({ config });
  await one.history.setPolicies(() => [policy({ last: 2 })]);
  const redis = redisClient(world.cleanup, world.redis.url);
  return { world, one, other, redis, key: (name: string) => `safefile:{${one.volumeId}}:${name}` };
}

for (const volumeKind of ["local", "network"] as const)
  test(`H6: a replica finds records and contents that another has packed (${volumeKind})`, async (t) => {
    const { one, other } = await start(t, { config: { volumeKind } });
    await write(one, upTo(3));
    const { content } = await other.revisions.find(A, 1);
    // The segment that the other replica follows goes, and so does the one after it.
    for (const revision of [4, 5]) {
      await write(one, [revision]);
      await one.history.compact();
    }
    const [young] = await write(one, [6]);
    assert(young && (await other.journals.find(young.operation)));
    assert.equal(await read(other, content), textOf(A, 1));
    assert.deepEqual(await keptOf(other, A), upTo(6));
    await one.history.compact({ mergeAll: true });
    await write(other, [7]);
    assert.deepEqual(await keptOf(other, A), upTo(7));
    assert.deepEqual([...one.logged, ...other.logged], []);
  });

test("a dry run names exactly what goes, and readers pass over it or say that it was removed", async (t) => {
  const { one, other, redis, key } = await start(t);
  const records = await write(one, upTo(9));
  await write(one, upTo(4), "b/c");
  await one.history.setPolicies((now) => [...now, policy({ path: "b", keepAll: true })]);
  assert(await other.history.pin(A, 4, true));
  const planned = await prune(one, true);
  assert.deepEqual(
    planned.removed.map(({ path, first, last }) => `${path} ${first}-${last}`),
    ["a 1-3", "a 5-7"],
  );
  assert.deepEqual(await keptOf(other, A), upTo(9));
  assert.deepEqual({ ...(await prune(one)), bytesFreed: 0 }, planned);
  for (const isRebuilt of [false, true]) {
    if (isRebuilt) assert.equal((await other.rebuild.run()).revisions, 7);
    assert.deepEqual(await keptOf(other, A), [4, 8, 9]);
    assert.deepEqual(await keptOf(other, "b/c"), upTo(4));
    assert.deepEqual((await redis.hkeys(key(`f:${pathHash(A)}`))).sort(), ["4", "8", "9", "h", "p"]);
    assert((await other.write(A, textOf(A, 2), "a-2")).replayed, "I5: the request id outlives its revision");
  }
  await assert.rejects(other.revisions.find(A, 6), { reason: "BACKUP_VERSION", before: 4, after: 8 });
  await assert.rejects(other.history.pin(A, 2, true), { before: 0, after: 4 });
  const record = (revision: number) => records[revision - 1] ?? assert.fail();
  const at = (timeMs: number) => new Timeline(other.revisions).at(A, { timeMs, askedMs: Date.now() });
  assert.equal((await at(record(5).timeMs - 1)).revision?.revision, 4);
  await assert.rejects(at(record(5).timeMs), { before: 4, after: 8 });
  await assert.rejects(at(record(1).timeMs), { before: 0, after: 4 });
  assert.equal((await at(record(1).timeMs - 1)).revision, undefined);
  const chains = new ChangeChains(other.revisions, other.heads);
  assert(await chains.find(A, record(8).operation, 8));
  await assert.rejects(chains.find(A, record(6).operation, 6), MissingRecordError, "a watch reports a gap");
  assert.partialDeepStrictEqual(await other.history.usage(), { paths: 2, revisions: 7 });
});

test("a walk that skips revisions finds a gap that has come behind the skipped ones", async (t) => {
  const { one } = await start(t);
  const records = await write(one, upTo(9));
  for (const revision of [1, 7]) await one.history.pin(A, revision, true);
  await prune(one);
  const { revisions } = one;
  const skipping = Object.assign(Object.create(revisions), {
    async *back() {
      for (const revision of [9, 8, 1]) yield await revisions.find(A, revision);
    },
  });
  const point = { timeMs: 0, askedMs: Date.now(), operation: records[3] };
  await assert.rejects(new Timeline(skipping).at(A, point), { before: 1, after: 7 });
});

test("H11: nothing goes behind a revision that is not packed, and the two before that stay", async (t) => {
  const { one, other } = await start(t);
  await write(one, upTo(4));
  await write(other, [5]);
  await write(one, upTo(9, 6));
  await prune(one);
  assert.deepEqual(await keptOf(one, A), upTo(9, 3));
  await prune(other);
  assert.deepEqual(await keptOf(one, A), [8, 9]);
});

test("H10: a rollback keeps its content when the revision that it took goes", async (t) => {
  const { one, other } = await start(t);
  await write(one, upTo(5));
  for (const revision of [1, 5]) {
    const find = async () => (await other.revisions.find(A, revision)).content as Content;
    await other.changeAll([
      { ...toWrite(A, ""), kind: "ROLLBACK", source: { from: "revision", path: A, revision, find, sizeBytes: 604 } },
    ]);
    await prune(one);
    assert.equal(await read(one, (await one.revisions.find(A, 0)).content), textOf(A, revision));
  }
});

test("a hold keeps what a tree has held since its time, and a change from outside can be pinned", async (t) => {
  const { world, one, other } = await start(t);
  await write(one, upTo(2));
  await writeFile(join(world.root, A), textOf(A, 3));
  const records = await write(one, upTo(9, 4));
  await other.history.pin(A, 3, true);
  await other.history.hold("job", "", (records[3]?.timeMs ?? 0) - 0.5);
  await prune(one);
  assert.deepEqual(await keptOf(one, A), [3, 4, 6, 7, 8, 9]);
  await other.history.release("job");
  await other.history.pin(A, 3, false);
  await prune(one);
  assert.deepEqual(await keptOf(one, A), [8, 9]);
});

test("an expired request id that Redis still names is a new request", async (t) => {
  const { world, one, other } = await start(t);
  const records = await write(one, upTo(3));
  await one.checkpointer.run();
  await prune(await world.core({ config: { requestIdKeepMs: -60_000 } }));
  await one.history.compact();
  const outline = await other.journals.find(records[2]?.operation ?? assert.fail());
  assert.partialDeepStrictEqual(outline, {
    requestId: "",
    timeMs: records[2]?.timeMs,
    changes: [{ path: A, revision: 3 }],
  });
  assert(!(await other.write(A, textOf(A, 4), "a-1")).replayed);
  assert(!(await other.write(A, textOf(A, 5), "a-3")).replayed);
});

test("I8: an index that went back in time is completed from packs, across removed revisions", async (t) => {
  const { one, other, redis, key } = await start(t);
  await write(one, [1]);
  const saved = await Promise.all(
    (await redis.keys(key("*"))).map(async (name) => [name, await redis.dumpBuffer(name)] as const),
  );
  await write(one, upTo(6, 2));
  await other.survivor.end(one.incarnation.id);
  await prune(other);
  await assertTidy(other);
  for (const [name, value] of saved)
    if (/:(f:|requests|watermarks|counts)/.test(name)) await redis.restore(name, 0, value, "REPLACE");
  assert.equal(await other.index.indexedRevision(A), 1);
  await other.tails.indexAll();
  assert.equal(await other.index.indexedRevision(A), 6);
  assert((await other.write(A, textOf(A, 3), "a-3")).replayed);
});

async function flip(file: string, at: (bytes: Buffer) => number): Promise<() => Promise<void>> {
  const sound = await readFile(file);
  const offset = at(sound);
  await writeFile(
    file,
    sound.map((byte, index) => (index === offset ? byte ^ 1 : byte)),
  );
  return () => writeFile(file, sound);
}

test("I9: a damaged object is reported and kept, and a copy repairs its revision", async (t) => {
  const { world, one } = await start(t);
  const [first] = await write(one, upTo(3));
  const file = join(world.root, ".safefile", objectNameOf(`${first?.operation}.0`));
  await flip(file, () => 9);
  await one.history.compact();
  assert.match(String(one.logged), /revision 1 of a is damaged/);
  assert.equal((await readFile(file)).length, textOf(A, 1).length);
  await assert.rejects(keptOf(one, A), { name: "ContentCorruptError" });
  const [pack] = (await one.history.manifests.current()).manifest.packs;
  const copy = async () => () => Readable.from([Buffer.from(textOf(A, 1))]);
  assert.deepEqual(await one.history.repack(pack?.name ?? "", copy), { repaired: 1, lost: 0 });
  assert.deepEqual(await keptOf(one, A), upTo(3));
});

test("I9: damage to a segment, a pack or a manifest removes nothing", async (t) => {
  const { world, one, other } = await start(t);
  const control = join(world.root, ".safefile");
  await write(one, upTo(6));
  await write(other, upTo(3), "b");
  const segment = join(control, `journal/${one.incarnation.id}/00000001.log`);
  await other.checkpointer.run();
  await flip(segment, (bytes) => bytes.indexOf(textOf(A, 6)));
  await prune(one);
  assert.match(String(one.logged), /segment/);
  assert.deepEqual(await keptOf(one, "b"), [2, 3], "other journals go on");
  const [kept] = stored(world.root, "found/*.log");
  assert(readFileSync(kept ?? "").includes(textOf(A, 6).slice(1)), "what is left of the record is kept");
  await one.history.compact({ mergeAll: true });
  const { name, manifest } = await one.history.manifests.current();
  const repairPack = await flip(join(control, `history/packs/${manifest.packs[0]?.name}`), () => 90);
  await flip(join(control, `history/manifests/${name}`), () => 100);
  assert.deepEqual(await other.history.manifests.check(), [`history/manifests/${name}`]);
  await prune(other);
  await repairPack();
  assert.deepEqual(await keptOf(other, "b"), [2, 3]);
});

test("H6: readers meet no damage while two replicas write, pin and prune at once", async (t) => {
  const { one, other } = await start(t);
  await pruneWhileBusy([one, other], process.env.SAFEFILE_TEST_HISTORY_STEPS === "all" ? 300 : 40);
});

for (const look of ["stat", "peek"] as const)
  test(`H6: a ${look} that stalls until its revision is removed reports the newest one`, async (t) => {
    const { one, other } = await start(t);
    await write(one, [1]);
    const see = other.batons.see.bind(other.batons);
    const stalling: typeof see = async (hash) => {
      const baton = await see(hash);
      await write(one, [2, 3, 4]);
      await prune(one);
      return baton;
    };
    t.mock.method(other.batons, "see", stalling, { times: 1 });
    assert.equal((await other.files[look](A))?.revision, 4);
  });
