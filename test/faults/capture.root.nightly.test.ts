import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { capture, plant, SCANNERS, statusOf } from "../capture/engine/fixture.js";
import { Capturing } from "../crash/capturing.js";
import { Cluster } from "../crash/cluster.js";
import { RETIRING } from "../crash/resting.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { World } from "../support/core.js";
import { Disk, whyNoDisk } from "./disk.js";
import { SmallDisk } from "./small-disk.js";

/** Each round has a kill and a power cut. */
const ROUNDS = Number(process.env.SAFEFILE_TEST_CAPTURE_ROUNDS ?? 1);
const skip = whyNoDisk("ext4") ?? false;
const MIB = 1024 * 1024;

test(`captures beside writers on ext4 lose and tear nothing in ${ROUNDS} kills and power cuts`, {
  skip,
  timeout: 300_000 + ROUNDS * 120_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = Disk.make(cleanup, "ext4");
  const volume = path.join(disk.live, "volume");
  fs.mkdirSync(volume);
  const cluster = await Cluster.start(cleanup, 2, RETIRING, volume);
  const capturing = new Capturing(cluster, volume);
  await capturing.prepare();
  const done = new AbortController();
  cleanup.defer(() => done.abort());
  const work = capturing.run(done.signal);
  work.catch(() => done.abort());
  const afterCaptures = async (): Promise<void> => {
    for (const goal = capturing.captures + 2; capturing.captures < goal && !done.signal.aborted; ) await sleep(20);
    await sleep(Math.random() * 200);
  };
  for (let round = 0; round < ROUNDS && !done.signal.aborted; round++) {
    await afterCaptures();
    await cluster.running[round % 2]?.replica.kill();
    await cluster.add(round % 2);
    await afterCaptures();
    const before = capturing.ledger.snapshot();
    const cut = disk.cut();
    const after = new Cleanup();
    const looking = Promise.withResolvers<void>();
    capturing.pause = looking.promise;
    try {
      const root = path.join(cut.mount(after), "volume");
      await pretendReboot(root);
      const restarted = await Cluster.start(after, 1, {}, root);
      await Capturing.check(restarted.clients[0]!, root, before, true);
    } finally {
      await after.end();
      looking.resolve();
    }
  }
  done.abort();
  await work;
  const external = await Capturing.check(cluster.clients[0]!, volume, capturing.ledger);
  assert(!fs.existsSync(path.join(volume, ".safefile/found")), "nothing was taken for the last copy of a revision");
  t.diagnostic(
    `${capturing.captures} captures, ${capturing.ledger.committed} acknowledged, ${external} revisions from outside`,
  );
});

test("a capture stops before the volume is full, keeps what it has, and leaves room for writers", {
  skip,
}, async (t) => {
  const world = await World.start(t);
  const { live } = SmallDisk.make(world.cleanup, "ext4", { mkfs: ["-m", "5"] });
  const core = await world.on(live).core({ isUnwrapped: true });
  await core.reserve.fill();
  for (let at = 10; at < 40; at++) plant(live, { [`tree/${at}`]: randomBytes(at % 10 === 9 ? 3 * MIB : MIB / 2) });
  const { sizeBytes, freeBytes } = await core.captures.estimate({ tree: "" });
  assert(sizeBytes > freeBytes, `${sizeBytes} bytes do not fit into ${freeBytes}`);
  await assert.rejects(capture(core), { reason: "VOLUME_FULL", message: /What it has captured stays/ });
  const left = await statusOf(core);
  assert(left.length > 0 && left.length < 25, `${left.length} entries are left`);
  assert(!core.reserve.isShort && (await core.reserve.freeBytes()) > 2 * MIB);
  await core.write("other", randomBytes(60_000));
  for (const line of left.slice(1)) fs.rmSync(path.join(live, line.slice("new ".length)));
  assert.deepEqual([await capture(core), core.logged], [left.slice(0, 1), []]);
});

for (const [how, options] of SCANNERS)
  test(`a capture ${how} crosses no mount, and takes nothing below one for deleted`, { skip }, async (t) => {
    const world = await World.start(t);
    const core = await world.core(options);
    plant(world.root, { "d/covered/file": "1", "d/file": "1" });
    await capture(core);
    const covered = path.join(world.root, "d/covered");
    execFileSync("mount", ["-t", "tmpfs", "tmpfs", covered]);
    world.cleanup.defer(() => execFileSync("umount", ["-l", covered]));
    plant(world.root, { "d/covered/foreign": "1" });
    assert.deepEqual([await statusOf(core), await capture(core)], [["mount d/covered"], ["mount d/covered"]]);
  });
