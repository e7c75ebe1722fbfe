import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../crash/cluster.js";
import { Caller, Ledger } from "../crash/ledger.js";
import { RETIRING, Resting } from "../crash/resting.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { RUN_SEED } from "../support/seed.js";
import { Disk, type FileSystem, whyNoDisk } from "./disk.js";

const CUTS = Number(process.env.SAFEFILE_TEST_CUTS ?? 4);
const FILE_SYSTEMS = (process.env.SAFEFILE_TEST_FILE_SYSTEMS ?? "ext4").split(",") as FileSystem[];
const WRITERS = 6;
const SIZES = [150, 4_096, 20_000, 90_000];
/**
 * How often the replica writes checkpoints: so often that some cuts happen during one, or hardly ever. A checkpoint
 * makes everything durable, and so hides a missing flush.
 */
const CHECKPOINTS_MS = [3_600_000, 50, 500];
/** Where checkpoints are more frequent than this, batons are retired too. A compaction would write a checkpoint. */
const RARE_MS = 60_000;
const RESTART_EVERY = 3;
/** So many writes are acknowledged before each cut at least, however slow the machine is. */
const WRITES_MIN = 20;

/** Every cut checks the whole history, so a new volume is begun now and then. */
const VOLUME_CUTS_MAX = 50;

async function cutPower(t: TestContext, cleanup: Cleanup, fileSystem: FileSystem, cuts: number): Promise<void> {
  const disk = Disk.make(cleanup, fileSystem);
  const volume = path.join(disk.live, "volume");
  await mkdir(volume);
  const cluster = await Cluster.start(cleanup, 1, {}, volume);
  const intervals: number[] = [];
  const ledger = new Ledger();
  const done = new AbortController();
  cleanup.defer(() => done.abort());
  // The writers pause while a cut is examined. Otherwise many cuts would fill the disk.
  let pause: Promise<unknown> | undefined;
  const resting = new Resting(volume, ["shared.dat", "own/2-0.dat", "own/3-1.dat"]);
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    const caller = new Caller(() => cluster.clients, 0);
    for (let n = 0; !done.signal.aborted; n++) {
      await pause;
      const target = writer < 2 ? "shared.dat" : `own/${writer}-${n % 4}.dat`;
      const sizeBytes = SIZES[(n + writer) % SIZES.length] as number;
      if (resting.has(target)) await sleep(5);
      else await ledger.write(caller, { path: target, name: `w${writer}-${n}`, sizeBytes });
    }
  });
  const work = Promise.all([...writers, resting.run(done.signal)]);
  work.catch(() => done.abort());
  let republished = 0;
  let replayed = 0;
  let checked = 0;
  for (let round = 0; round < cuts && !done.signal.aborted; round++) {
    // The replica is killed and restarted, so that some cuts find several journals, and some find one that a survivor
    // ended.
    if (round % RESTART_EVERY === 0) {
      const checkpointMs = CHECKPOINTS_MS[(RUN_SEED + round / RESTART_EVERY) % CHECKPOINTS_MS.length] as number;
      intervals.push(checkpointMs);
      await cluster.running[0]?.replica.kill();
      const retires = checkpointMs < RARE_MS;
      await cluster.add(0, { checkpointMs, ...(retires && RETIRING) });
      if (retires) await resting.warmedAgain(resting.warmed, done.signal);
    }
    for (const goal = ledger.committed + WRITES_MIN; ledger.committed < goal && !done.signal.aborted; ) await sleep(10);
    await sleep(Math.random() * 600);
    // What was acknowledged before the cut must be there after it. Writes without an answer may be.
    const before = ledger.snapshot();
    const cut = disk.cut();
    const after = new Cleanup();
    const looking = Promise.withResolvers<void>();
    pause = looking.promise;
    try {
      const root = path.join(cut.mount(after), "volume");
      // The copy is mounted on the same running host, so its names are changed as if an earlier start of the host wrote
      // them.
      await pretendReboot(root);
      const restarted = await Cluster.start(after, 1, {}, root);
      const logs = restarted.running[0]?.replica.logs() ?? "";
      replayed += Number(/"paths":(\d+)/.exec(logs)?.[1] ?? 0);
      republished += Number(/"republished":(\d+)/.exec(logs)?.[1] ?? 0);
      assert.match(logs, /replayed after a restart of the host/);
      checked += (await before.check(restarted.clients[0] as (typeof restarted.clients)[0])).revisions;
    } finally {
      await after.end();
      looking.resolve();
    }
  }
  done.abort();
  await work;
  t.diagnostic(
    `${cuts} cuts, ${ledger.committed} acknowledged, ${cluster.onFastPath} on the lane, ${resting.warmed} times cold and hot again, ${checked} revisions read back, ${replayed} paths looked at, ${republished} files published again; checkpoints every ${intervals} ms`,
  );
  assert(ledger.committed > cuts * 5);
  assert(cluster.onFastPath > ledger.committed / 4, `only ${cluster.onFastPath} changes went through the lane`);
}

for (const fileSystem of FILE_SYSTEMS) {
  const skip = whyNoDisk(fileSystem) ?? false;
  test(`I1/I2: ${CUTS} power cuts on ${fileSystem} under load lose nothing acknowledged`, {
    skip,
    timeout: 300_000 + CUTS * 30_000,
  }, async (t) => {
    for (let left = CUTS; left > 0; left -= VOLUME_CUTS_MAX) {
      const cleanup = new Cleanup();
      try {
        await cutPower(t, cleanup, fileSystem, Math.min(left, VOLUME_CUTS_MAX));
      } finally {
        await cleanup.end();
      }
    }
  });
}
