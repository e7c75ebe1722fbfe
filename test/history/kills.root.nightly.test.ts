import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../crash/cluster.js";
import { Caller, Ledger } from "../crash/ledger.js";
import { Disk, whyNoDisk } from "../faults/disk.js";
import { compacted } from "../formats/compacted.js";
import { Cleanup } from "../support/cleanup.js";
import { type CoreOptions, World } from "../support/core.js";
import { RUN_SEED } from "../support/seed.js";
import { tempVolume } from "../support/volume.js";
import { INLINE } from "./kept.js";
import { check, checkRequest } from "./scenario.js";

const IS_FULL = process.env.SAFEFILE_TEST_HISTORY_STEPS === "all";
const STRIDE = IS_FULL ? 1 : 19;
const KILLS = IS_FULL ? 12 : 2;

async function recover(world: World, answered: string[], options: CoreOptions = {}): Promise<void> {
  const core = await world.core({ ...options, config: INLINE });
  await core.replay.runIfNeeded();
  await core.rebuild.run();
  await core.survivor.poll();
  await check(core, answered);
  await checkRequest(core);
  assert.deepEqual(core.logged, []);
}

test("H1-H8: kill -9, and a power cut on ext4, at the steps of compaction, retention and rebuild", {
  skip: whyNoDisk("ext4") ?? false,
  timeout: 3_600_000,
}, async (t) => {
  const disk = Disk.make(Cleanup.of(t), "ext4");
  for (let step = STRIDE - (RUN_SEED % STRIDE); ; step += STRIDE) {
    const cleanup = new Cleanup();
    try {
      const world = (await World.within(cleanup)).on(path.join(disk.live, `${step}`));
      await mkdir(world.root);
      const values = [path.join(import.meta.dirname, "victim.js"), world.root, world.redis.url, `${step}`];
      const { status, signal, stdout, stderr } = spawnSync(process.execPath, values, {
        encoding: "utf8",
        timeout: 120_000,
      });
      if (status === 0 && step > 50) return t.diagnostic(`${Math.ceil(step / STRIDE) - 1} kills and as many cuts`);
      assert.equal(signal, "SIGKILL", stderr);
      const cut = path.join(disk.cut().mount(cleanup), `${step}`);
      const answered = stdout.split("\n");
      await recover(world, answered);
      // The same lock server, which need not wait for old leases to end, and an empty index.
      await recover(world.on(cut), answered, { bootId: "next", indexUrl: (await World.within(cleanup)).redis.url });
    } catch (cause) {
      throw new Error(`killed before step ${step}`, { cause });
    } finally {
      await cleanup.end();
    }
  }
});

test("I1: replicas that compact all the time are killed under load, and a survivor takes over", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const config = { compactMs: 50 };
  const cluster = await Cluster.start(cleanup, 2, config, volume);
  const ledger = new Ledger();
  const done = new AbortController();
  cleanup.defer(() => done.abort());
  const writers = [150, 4_096, 90_000].map(async (sizeBytes) => {
    const caller = new Caller(() => cluster.clients, 0);
    for (let n = 0; !done.signal.aborted; n++) {
      await ledger.write(caller, { path: `${n % 3}.dat`, name: `w${sizeBytes}-${n}`, sizeBytes });
      await sleep(20);
    }
  });
  const work = Promise.all(writers).finally(() => done.abort());
  work.catch(() => undefined);
  for (let kill = 0; kill < KILLS; kill++) {
    for (const goal = ledger.committed + 40; ledger.committed < goal && !done.signal.aborted; ) await sleep(20);
    const { replica } = cluster.running[kill % 2] ?? assert.fail();
    assert.doesNotMatch(replica.logs(), /compaction failed|damaged/);
    await replica.kill();
    await cluster.add(kill % 2, config);
  }
  done.abort();
  await work;
  await cluster.running[0]?.replica.kill();
  await compacted(volume);
  t.diagnostic(`${(await ledger.check(cluster.clients[1] ?? assert.fail())).revisions} revisions read from packs`);
});
