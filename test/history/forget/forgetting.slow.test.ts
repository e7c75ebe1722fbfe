/** The rule for deleted paths, and the optimistic reservations under which they are forgotten. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { Redis } from "ioredis";
import { bytesIn } from "../../../bench/contenders/job.js";
import { Maintenance } from "../../../services/history/compaction/maintenance.js";
import { eachOf } from "../../../services/model/async/each.js";
import { pathHash } from "../../../services/model/paths/path.js";
import { repairVolume } from "../../../services/replica/offline/repair-volume.js";
import { Site } from "../../integrity/repair/site.js";
import { type Core, ioError, type Tamper, World } from "../../support/core.js";
import { put, retire, Stop } from "../cold/fixture.js";
import { at, contentOf, Edits, readOf } from "../deltas/edits.js";
import { assertHeads, assertTidy, keptOf, policy, prune, read, textOf, upTo } from "../kept.js";
import { FAST, forgetAtOnce, numbersOf } from "./fixture.js";

/** Gives a path revisions 1 to 3 in two packs, the last of them its deletion. */
async function makeDeleted(core: Core, file: string, ...others: Core[]): Promise<void> {
  await put(core, file, 1);
  await core.history.compact();
  await put(core, file, 2);
  await core.remove(file);
  await core.announced();
  await retire(core, ...others);
  // With other replicas, the round that the first compaction has begun ends first.
  if (others.length > 0) await retire(core, ...others);
}

test("a deleted path goes as its dry run says, and begins again with revision 1 at every replica", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  for (const revision of upTo(3)) await put(core, "stays", revision);
  await makeDeleted(core, "gone", other);
  for (const file of ["pinned", "held"]) {
    await put(core, file, 1);
    await core.remove(file);
  }
  await retire(core, other);
  await retire(core, other);
  await core.history.pin(at("pinned"), 1, true);
  await core.history.hold("restore", at("held"), 0);
  assert.deepEqual(await numbersOf(other, "gone"), [1, 2, 3]);
  assert.equal((await prune(core)).revisionsRemoved, 0, "the default policy keeps a deleted path");
  await core.history.setPolicies(() => [policy({ keepAll: true, deletedMs: 3_600_000 })]);
  assert.equal((await prune(core)).revisionsRemoved, 0);

  await forgetAtOnce(core);
  const planned = await prune(core, true);
  assert.deepEqual(await numbersOf(core, "gone"), [1, 2, 3]);
  const done = await prune(core);
  assert.deepEqual(done.removed, planned.removed);
  assert.deepEqual(
    done.removed.map(({ path, first, last, forgotten }) => [path, first, last, forgotten]),
    [["gone", 1, 3, true]],
  );
  const redis = new Redis(world.redis.url);
  t.after(() => redis.disconnect());
  assert.deepEqual(await redis.keys(`*${pathHash(at("gone"))}`), []);
  assert.deepEqual(await numbersOf(other, "gone"), []);
  await assert.rejects(core.history.pin(at("gone"), 1, true), { reason: "BACKUP_VERSION" });
  for (const revision of upTo(2)) await put(other, "gone", revision);
  await other.checkpointer.run();
  await retire(core, other);
  for (const each of [core, other]) assert.deepEqual(await keptOf(each, "gone"), [1, 2]);
  assert.deepEqual(await keptOf(core, "stays"), [1, 2, 3]);

  await core.history.pin(at("pinned"), 1, false);
  await core.history.release("restore");
  await core.history.runPeriodic();
  for (const file of ["pinned", "held"]) assert.deepEqual(await numbersOf(core, file), []);
  await assertHeads(core.history);
  assert.deepEqual([core.logged, other.logged, existsSync(`${world.root}/.safefile/found`)], [[], [], false]);
});

test("the gaps of a forgotten path go with it, and its heir at another path keeps the bytes", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const edits = new Edits(core);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  for (const revision of upTo(4)) await edits.write("log", Buffer.alloc(2000, `${revision}`));
  await prune(core);
  await edits.copy("log", "log.1");
  await core.remove("log");
  await forgetAtOnce(core);
  await core.history.runPeriodic();
  assert.deepEqual(await numbersOf(core, "log"), []);
  assert.deepEqual(await readOf(core, await contentOf(core, "log.1", 1)), Buffer.alloc(2000, "4"));
  for (const revision of upTo(3)) await put(core, "log", revision);
  await core.history.compact();
  assert.deepEqual(await keptOf(core, "log"), [1, 2, 3]);
  await assertTidy(core);
});

for (const isUnwrapped of [undefined, true] as const)
  test(`a writer ${isUnwrapped ? "on the lane " : ""}that comes after the look for batons ends the offer`, async (t) => {
    const world = await World.start(t);
    const stop = new Stop();
    const tamper: Tamper = {
      create: async (real, name, ...rest) => {
        if (name.at.includes(".heads")) await stop.pass();
        return await real.create(name, ...rest);
      },
    };
    const core = await world.core({ ...FAST, tamper });
    const writer = await world.core({ ...FAST, ...(isUnwrapped && { isUnwrapped }) });
    await makeDeleted(core, "gone", writer);
    await forgetAtOnce(core);
    stop.isArmed = true;
    const forgetting = new Maintenance(
      Reflect.get(core.history, "dependencies"),
      Date.now(),
      new Set(),
      undefined,
    ).forget("");
    await Promise.race([stop.untilReached(), forgetting.then(() => assert.fail("no table was written"))]);
    // This makes the fast path base its guess on the manifest that has the reservation.
    await put(writer, "another", 1);
    await put(writer, "gone", 4);
    stop.release();
    await forgetting;
    // A lost revision is listed, too, so one is read.
    assert.equal(await read(core, await contentOf(core, "gone", 2)), textOf("gone", 2));
    await retire(core, writer);
    assert.deepEqual(await numbersOf(writer, "gone"), [1, 2, 3, 4]);
    assert.equal((await core.history.manifests.current()).manifest.offer, undefined);
  });

/** The path "gone" is forgotten, and its old packs are still there. */
async function crashedInForgetting(t: TestContext) {
  const world = await World.start(t);
  let isDying = false;
  const tamper: Tamper = {
    unlink: (real, name) =>
      isDying && name.at.includes("history/packs") ? Promise.reject(ioError("EIO")) : real.unlink(name),
  };
  const core = await world.core({ ...FAST, tamper });
  await put(core, "stays", 1);
  await makeDeleted(core, "gone");
  await forgetAtOnce(core);
  isDying = true;
  await assert.rejects(prune(core));
  isDying = false;
  assert.deepEqual(await numbersOf(core, "gone"), []);
  return { world, core };
}

test("a repair that has no manifest does not bring back a forgotten path, and neither does the next", async (t) => {
  const { world, core } = await crashedInForgetting(t);
  await core.checkpointer.stop("final");
  await core.writer.close();
  assert(await core.survivor.closeOwn());
  await rm(`${world.root}/.safefile/history/manifests`, { recursive: true });
  const site = new Site(world.root, world.redis.url);
  const { steps, losses } = await site.repair();
  assert.equal(steps.filter((step) => /to found\/: .* forgotten or purged/.test(step)).length, 2);
  assert.equal(losses.length, 1, "only the policies are lost");
  assert.deepEqual((await site.repair()).steps, []);
  const next = await world.core(FAST);
  assert.equal((await put(next, "gone", 1)).record?.changes[0]?.revision, 1);
  assert.deepEqual(await keptOf(next, "stays"), [1]);
});

test("neither a repair nor a sweep brings back a path from the pack that a crash has left", async (t) => {
  const { world, core } = await crashedInForgetting(t);
  const lines: string[] = [];
  const { config } = new Site(world.root, world.redis.url);
  await repairVolume(config, { dryRun: true, readsContents: true }, (line) => void lines.push(line));
  assert.doesNotMatch(lines.join("\n"), /manifest|pack/);
  await core.history.compact();
  await assertTidy(core);
  assert.equal(existsSync(`${world.root}/.safefile/found`), false);
});

test("an older head table does not answer for a forgotten path when a newer one is lost", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await eachOf(upTo(30), 8, (each) => put(core, `more/${each}`, 1));
  await makeDeleted(core, "tree/gone");
  await core.history.compact({ mergeAll: true });
  await forgetAtOnce(core);
  await core.history.applyRetention({ path: at("tree"), dryRun: false });
  const { heads = [] } = (await core.history.manifests.current()).manifest;
  assert.equal(heads.length, 2);
  await rm(`${world.root}/.safefile/history/packs/${heads[1]?.name}`);
  const late = await world.core(FAST);
  assert.deepEqual(await numbersOf(late, "tree/gone"), []);
  await late.history.buildHeads();
  await assertHeads(late.history);
  assert.equal((await put(late, "tree/gone", 1)).record?.changes[0]?.revision, 1);
});

test("files with unique names leave nothing in the history once they are forgotten", async (t) => {
  const world = await World.start(t);
  // Packs keep the answer to a request id, with the name, until it expires.
  const core = await world.core({ config: { ...FAST.config, requestIdKeepMs: 1 } });
  const history = `${world.root}/.safefile/history`;
  await put(core, "other", 1);
  await prune(core);
  const before = await bytesIn(history);
  const names = upTo(100).map((each) => `tmp/upload-${each}`);
  await eachOf(names, 16, (name) => put(core, name, 1));
  await eachOf(names, 16, (name) => core.remove(name));
  await core.announced();
  await forgetAtOnce(core);
  assert.equal((await prune(core)).pathsForgotten, names.length);
  await assertTidy(core);
  assert((await bytesIn(history)) - before < 2048);
  const redis = new Redis(world.redis.url);
  t.after(() => redis.disconnect());
  assert.equal((await redis.keys("*f:*")).length, 1);
});
