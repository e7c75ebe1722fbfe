/** Captured revisions where they meet the other parts of the service. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { Maintenance } from "../../../services/history/compaction/maintenance.js";
import type { HistoryDependencies } from "../../../services/history/dependencies.js";
import { Site as Simulated } from "../../history/each-step.js";
import { keptOf, policy, textOf, upTo } from "../../history/kept.js";
import { Site } from "../../integrity/repair/site.js";
import { stored } from "../../integrity/verify/store.js";
import { run } from "../../restore/jobs.js";
import { failure } from "../../sim/fake-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { assertClean } from "../../trees/fixture.js";
import { checkWhole, deploy, prepare } from "../../trees/scenario.js";
import { all, capture, plant, statusOf } from "./fixture.js";

const DAY_MS = 24 * 3_600_000;

async function textsOf(client: SafefileClient, file: string): Promise<string[]> {
  const texts: string[] = [];
  for (const { revision, sizeBytes } of await all(client.revisions(file)))
    texts.unshift(sizeBytes ? Buffer.from((await client.readRevision(file, Number(revision))).bytes).toString() : "-");
  return texts;
}

test("captured revisions count in an undo, pass a verification, and outlast a repair and the loss of Redis", async (t) => {
  const cleanup = Cleanup.of(t);
  const [root, first, second] = await Promise.all([
    tempVolume(cleanup),
    startRedis({ cleanup }),
    startRedis({ cleanup }),
  ]);
  const live = (file: string): string => fs.readFileSync(path.join(root, file), "utf8");
  const expected = { "d/cold": ["1", "2"], "d/hot": ["1", "2"], "d/gone": ["1", "-"], "d/undone": ["1", "2", "1"] };
  const assertWhole = async (client: SafefileClient): Promise<void> => {
    for (const [file, texts] of Object.entries(expected)) assert.deepEqual(await textsOf(client, file), texts, file);
    await assertClean(client, root);
  };
  {
    await using served = await new Site(root, first.url, { leaseMs: 10_000 }).serve();
    const { client } = served;
    const undo = (operationId = "") => run(client, { tree: true, point: { case: "undo", value: { operationId } } });
    const newest = async (file: string) => (await client.revisions(file).next()).value?.operationId;
    plant(root, { "d/cold": "1", "d/gone": "1", "d/undone": "1" });
    await client.captures.run("");
    await client.write("d/hot", Buffer.from("1"));
    await client.write("d/undone", Buffer.from("2"));
    const written = [await newest("d/hot"), await newest("d/undone")];
    plant(root, { "d/cold": "2", "d/hot": "2" });
    fs.rmSync(path.join(root, "d/gone"));
    await client.captures.run("");
    assert.deepEqual((await undo(written[0])).lines, ["LEFT d/hot"]);
    assert.deepEqual((await undo(written[1])).lines, ["RESTORED d/undone"]);
    // Any operation of a capture stands for all of it.
    for (const file of ["d/cold", "d/hot"]) {
      const point = { case: "undo" as const, value: { operationId: await newest(file) } };
      const { lines } = await run(client, { tree: true, dryRun: true, point });
      assert.deepEqual(lines, ["RESTORED d/cold", "RESTORED d/gone", "RESTORED d/hot"]);
    }
    // Neither a verification nor a repair takes this for damage.
    plant(root, { "d/hot": "3" });
    await assertWhole(client);
    assert.deepEqual(served.logged, []);
  }
  for (const file of stored(root, "{history/manifests,history/packs/*.heads}")) fs.rmSync(file, { recursive: true });
  const site = new Site(root, second.url);
  assert.deepEqual(
    (await site.repair()).losses.filter(({ revisions }) => revisions),
    [],
  );
  await using served = await site.serve();
  await assertWhole(served.client);
  assert.deepEqual(["d/cold", "d/undone", "d/hot"].map(live), ["2", "1", "3"]);
  assert.equal((await served.client.captures.run("")).progress?.entriesChanged, 1n);
});

test("H14: the background removes captured revisions when they are due", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  await core.history.setPolicies(() => [policy({ withinMs: 2 * DAY_MS })]);
  const keptAfter = async (laterMs: number): Promise<number[]> => {
    const dependencies: HistoryDependencies = Reflect.get(core.history, "dependencies");
    const maintenance = new Maintenance(dependencies, Date.now() + laterMs, new Set(), undefined);
    const plan = await maintenance.plan("");
    await maintenance.findExpired(plan);
    await maintenance.shrink(plan, false);
    return await keptOf(core, "a");
  };
  for (const revision of upTo(4)) {
    plant(world.root, { a: textOf("a", revision) });
    await capture(core);
    assert.deepEqual(await keptAfter(0), upTo(revision));
  }
  assert.deepEqual([await keptAfter(DAY_MS), await keptAfter(3 * DAY_MS)], [upTo(4), [3, 4]]);
  assert.deepEqual([await capture(core), core.logged], [[], []]);
});

test("a capture does not take the old files of a committed large transaction for changes from outside", async () => {
  // The timers of replicas do not keep a process alive.
  using _alive = setInterval(() => undefined, 1000);
  using site = new Simulated();
  const reached = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const isPublication = (call: string, at: string) => at.startsWith("www") && /^(rename|unlink|link)$/.test(call);
  let isDeploying = false;
  const writer = await site.start({
    async turn(call, at) {
      if (!isDeploying || !isPublication(call, at)) return;
      reached.resolve();
      await resumed.promise;
    },
  });
  await prepare(writer);
  await capture(writer);
  isDeploying = true;
  const deploying = deploy(writer);
  await Promise.race([reached.promise, deploying]);
  let isFailing = false;
  const other = await site.start({
    async turn(call, at) {
      if (isFailing && isPublication(call, at)) throw failure("EIO", "the volume fails");
    },
  });
  assert.equal((await other.archive.manifests.current()).manifest.claims?.[0]?.state, "committed");
  isFailing = true;
  assert.deepEqual([...new Set((await statusOf(other)).map((line) => line.split(" ")[0]))], ["locked"]);
  assert((await capture(other)).includes("locked www/hot"));
  isFailing = false;
  // The simulated volume gives a new directory no mode. Parents that the transaction has made have no revision yet.
  assert.deepEqual(await capture(other, "", { exclude: ["www/to-directory"] }), ["new www/new", "new www/new/deep"]);
  resumed.resolve();
  await deploying;
  await checkWhole(other, true);
});
