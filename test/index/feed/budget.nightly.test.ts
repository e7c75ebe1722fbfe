import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { Config } from "../../../services/config/config.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ManagedPaths } from "../../../services/past/managed-paths.js";
import { Outcomes } from "../../../services/read/query/outcomes.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import { isCold, retire } from "../../history/cold/fixture.js";
import { beside, forgetAtOnce } from "../../history/forget/fixture.js";
import { policy, prune, upTo } from "../../history/kept.js";
import { type Core, type CoreOptions, toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { redisClient } from "../../support/redis.js";

const A = "a" as FilePath;

/** Two replicas that cache no record, and refuse a search through more than five. */
async function start(t: TestContext, more: Partial<Config> = {}, options: CoreOptions = {}) {
  const world = await World.start(t);
  const config = { indexBytesMax: 0, indexGatherMs: 0, notIndexedMax: 5, recordsCachedBytesMax: 1, ...more };
  const one = await world.core({ ...options, config });
  const other = await world.core({ config });
  const redis = redisClient(world.cleanup, world.redis.url);
  const key = (name: string): string => `safefile:{${one.volumeId}}:${name}`;
  return { world, one, other, redis, key, inRedis: () => redis.zrange(key("paths"), "0", "-1") };
}

async function write(core: Core, path: string, revisions: readonly number[]): Promise<void> {
  for (const revision of revisions) {
    await core.write(path, String(revision), `${path}-${revision}`);
    await core.announced();
  }
}

const writeAll = (core: Core, paths: readonly string[]) => core.changeAll(paths.map((path) => toWrite(path, "x")));

async function packAndTrim(core: Core): Promise<void> {
  await core.announced();
  await core.history.compact();
  await core.budget.maintain();
}

async function managed({ index, tails, revisions }: Core, tree = ""): Promise<string[]> {
  const found: string[] = [];
  for await (const path of new ManagedPaths(index, tails, revisions).within(tree as FilePath)) found.push(path);
  return found;
}

test("I5, I8: packed paths leave Redis, and readers, writers and repeated requests do not notice", async (t) => {
  const { one, other, redis, key, inRedis } = await start(t);
  await write(one, A, upTo(12));
  const names = ["d.old", "d/gone", "d/\uffee", "d/\u{1f600}"];
  await writeAll(one, names);
  await one.remove("d/gone");
  await one.announced();
  await retire(one, other);
  assert(await isCold(other, A));
  await write(one, "d/young", [1]);
  await one.budget.maintain();
  assert.deepEqual(await inRedis(), ["d/young"]);
  assert.equal((await redis.keys(key("f:*"))).length, 1);
  assert.equal(await one.index.isReady(), true);

  assert.deepEqual(await managed(other, "d"), ["d/gone", "d/young", "d/\uffee", "d/\u{1f600}"]);
  assert.deepEqual(await other.index.paths("", "d.old", 2), ["d/gone", "d/young"]);
  const { revisions } = await other.revisions.page(A, 0, 100);
  assert.deepEqual(revisions.map(({ revision }) => revision).reverse(), upTo(12));
  assert.equal((await other.revisions.find(A, 3)).record.requestId, "a-3");
  const outcomes = new Outcomes(other.index, other.journals, other.heads, other.revisions);
  assert.equal((await outcomes.find({ identity: "", requestId: "a-2" }, A))?.changes[0]?.revision, 2);
  assert.equal(await outcomes.find({ identity: "", requestId: "never" }, A), undefined);
  assert((await other.write(A, "2", "a-2")).replayed);

  const before = await other.index.changes.end();
  await write(other, A, upTo(20, 13));
  assert.equal(await other.index.indexedRevision(A), 20);
  const reported = await other.index.changes.after(before!, 100);
  assert.deepEqual(
    reported?.hints.map(({ revision }) => revision),
    upTo(20, 13),
    "watchers hear of new revisions only",
  );
  assert.deepEqual([...one.logged, ...other.logged], []);

  await redis.del(key("ages"));
  assert.equal(await one.index.isReady(), false, "a lost key still shows");
});

test("I5: a request that was packed before Redis heard of it is made once, and watchers hear of it once", async (t) => {
  const { one, other, inRedis } = await start(t);
  const before = await other.index.changes.end();
  const held = Promise.withResolvers<void>();
  const apply = one.index.apply.bind(one.index);
  t.mock.method(one.index, "apply", (...reported: Parameters<typeof apply>) =>
    held.promise.then(() => apply(...reported)),
  );
  try {
    for (const revision of upTo(3)) await one.write(A, String(revision), `a-${revision}`);
    await one.history.compact();
    assert((await other.write(A, "1", "a-1")).replayed);
    await other.budget.maintain();
    assert.deepEqual(await inRedis(), [A]);
  } finally {
    held.resolve();
  }
  await one.announced();
  await other.budget.maintain();
  assert.deepEqual(await inRedis(), []);
  assert.deepEqual(
    (await other.index.changes.after(before!, 100))?.hints.map(({ revision }) => revision),
    upTo(3),
  );
});

test("the oldest go first, the budget is what Redis really uses, and the newest come back after a loss", async (t) => {
  const indexBytesMax = 60_000;
  const { one, redis, key, inRedis } = await start(t, { indexBytesMax });
  const named = (group: string) => upTo(100).map((at) => `${group}/some/directory/file-${at}.txt`);
  for (const group of ["old", "middle", "new"]) {
    await writeAll(one, named(group));
    await packAndTrim(one);
  }
  const assertNewestAreIn = async (): Promise<void> => {
    const paths = new Set(await inRedis());
    assert(named("new").filter((each) => paths.has(each)).length >= 50, [...paths].join());
    assert(!named("old").some((each) => paths.has(each)));
  };
  await assertNewestAreIn();
  const keys = [key("paths"), key("ages"), ...(await redis.keys(key("f:*")))];
  const sizes = await Promise.all(keys.map((each) => redis.memory("USAGE", each, "SAMPLES", 0)));
  const usedBytes = sizes.reduce((sum: number, each) => sum + Number(each), 0);
  assert(indexBytesMax / 3 < usedBytes && usedBytes <= indexBytesMax, `${usedBytes} bytes`);

  await redis.flushall();
  await one.rebuild.runIfMissing();
  assert.deepEqual(await inRedis(), []);
  assert.equal((await managed(one)).length, 300);
  for (const _refillThenTrim of [1, 2]) await one.budget.maintain();
  await assertNewestAreIn();
});

test("I5: after a loss of Redis, changes go on once the journals and the recent receipts are read", async (t) => {
  const { world, one, other, redis } = await start(t);
  const past = await world.core({ config: { requestIdKeepMs: -60_000 } });
  await writeAll(
    past,
    upTo(20).map((at) => `cold/${at}`),
  );
  await past.announced();
  await past.history.compact();
  await write(one, A, upTo(8));
  await one.history.compact();
  await write(one, A, [9]);
  // The lock table stays, which spares the test the term of a lease.
  await redis.del((await redis.keys("*")).filter((key) => !key.includes(":lock:")));

  const { packs } = other.history;
  const paths = t.mock.method(packs, "paths");
  const receipts = t.mock.method(packs, "receipts");
  await other.rebuild.runIfMissing();
  assert.equal((await managed(other)).length, 21);
  for (const revision of [1, 8, 9]) assert((await other.write(A, String(revision), `a-${revision}`)).replayed);
  await write(other, "cold/1", [2]);
  assert.deepEqual([paths.mock.callCount(), receipts.mock.callCount()], [0, 1]);
});

test("expired request ids and dropped paths leave Redis, and a log at rest shrinks", async (t) => {
  const { one, redis, key } = await start(t, { requestIdKeepMs: 200, indexBytesMax: 2 ** 30 });
  await write(one, A, [1]);
  const { record } = await one.write("b", "x");
  await one.announced();
  const heads = upTo(5_000).map((at) => ({ path: `temporary/${at}` as FilePath, revision: 1 }));
  await one.index.apply(heads.map(({ path }) => ({ ...record!, changes: [{ ...record!.changes[0]!, path }] })));
  await one.index.drop(heads);
  await until("the request ids have gone", async () => {
    await one.budget.maintain();
    return (await redis.keys(key("requests:*"))).length === 0;
  });
  await one.budget.maintain();
  assert.deepEqual([await redis.zcard(key("paths")), await redis.zcard(key("ages"))], [2, 2]);
  assert.equal((await redis.keys(key("f:*"))).length, 2);
  for (const name of ["paths", "ages"]) assert(Number(await redis.memory("USAGE", key(name))) < 2_000, name);
  assert.equal(await redis.xlen(key("changes")), 4_000);
  assert((await one.index.bounds.state()).sizeBytes! < 2_000);
  assert.equal(await one.index.isReady(), true);
});

test("forgotten paths that have come back to Redis go, and do not keep younger entries there", async (t) => {
  const { one, other, inRedis } = await start(t);
  const { record } = await one.write("forgotten", "x");
  await one.remove("forgotten");
  await one.announced();
  await retire(one, other);
  await forgetAtOnce(one);
  await beside([other], prune(one));
  assert.deepEqual([await inRedis(), await one.batons.probe("forgotten" as FilePath)], [[], undefined]);
  await write(one, A, [1]);
  await one.history.compact();
  await write(one, "young", [1]);
  await one.index.reapply([record!]); // as a refill does that has begun to read the old pack
  await one.budget.maintain();
  assert.deepEqual(await inRedis(), ["young"]);

  await one.index.reapply([record!]);
  const [chunk] = await one.index.bounds.oldest(0, 1);
  await one.index.bounds.releaseIf(chunk!, () => write(one, "forgotten", [1]).then(() => true));
  assert.deepEqual(await inRedis(), ["forgotten", "young"], "a new file of that name stays");
  assert.equal(await one.index.isReady(), true);
});

for (const hasCounts of [false, true])
  test(`a report counts paths and revisions, and reads ${hasCounts ? "no pack" : "a pack without counts once"}`, async (t) => {
    const { world, one, other } = await start(t);
    await one.history.setPolicies(() => [policy({ last: 2 })]);
    await write(one, A, upTo(4));
    await writeFile(join(world.root, "b"), "from outside");
    await write(one, "b", [2]);
    await prune(one);
    await write(one, A, [5]);
    await write(one, "c", [1]);
    await one.history.compact();
    await write(one, "c", [2]);
    await write(one, "d", [1]);
    if (!hasCounts)
      await one.history.manifests.update((now) => ({ ...now, packs: now.packs.map(({ counts, ...rest }) => rest) }));
    const paths = t.mock.method(other.history.packs, "paths");
    for (const _ of [1, 2]) assert.partialDeepStrictEqual(await other.history.usage(), { paths: 4, revisions: 8 });
    assert.equal(paths.mock.callCount(), hasCounts ? 0 : other.history.manifests.known.manifest.packs.length);
  });

test("I5: an index without a size, as format 2 has left it, is built anew", async (t) => {
  const { one, other, redis, key } = await start(t);
  await write(one, A, upTo(8));
  await redis.hdel(key("counts"), "bytes");
  assert.equal(await one.index.isReady(), false);
  await one.rebuild.runIfMissing();
  assert.notEqual((await one.index.bounds.state()).sizeBytes, undefined);
  assert((await other.write(A, "1", "a-1")).replayed);
  await write(other, A, upTo(16, 9));
});

test("a search by time passes over the packed revisions that are all too new", async (t) => {
  const { one, other } = await start(t, { notIndexedMax: 1_000 });
  const times: number[] = [];
  for (const revision of upTo(300)) times.push((await one.write(A, String(revision))).record!.timeMs);
  await packAndTrim(one);
  const finds = t.mock.method(other.history.packs, "find");
  const timeline = new Timeline(other.revisions);
  for (const revision of [1, 100, 128, 129, 260]) {
    finds.mock.resetCalls();
    const timeMs = times[revision - 1]!;
    const then = await timeline.at(A, { timeMs, askedMs: Date.now() });
    const due = times.findLastIndex((each) => each <= timeMs) + 1;
    assert.deepEqual([then.revision?.revision, then.next?.revision], [due, due + 1]);
    assert(finds.mock.callCount() < 200, `${finds.mock.callCount()} records were read for revision ${revision}`);
  }
  assert.equal((await timeline.at(A, { timeMs: times[0]! - 1, askedMs: Date.now() })).next?.revision, 1);
});

test("I5, I8: a rebuild does not look up the records that a compaction packs meanwhile", async (t) => {
  const { one } = await start(t);
  await write(one, A, upTo(12));
  const clear = one.index.clear.bind(one.index);
  t.mock.method(one.index, "clear", async (claim: string) => {
    await one.history.compact();
    finds.mock.resetCalls();
    return await clear(claim);
  });
  const finds = t.mock.method(one.journals.packed, "find");
  await one.rebuild.run();
  assert.equal(finds.mock.callCount(), 0);
  await write(one, A, upTo(13));
  assert.equal((await one.revisions.head(A))?.change.revision, 13);
});
