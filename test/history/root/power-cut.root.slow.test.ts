import assert from "node:assert/strict";
import { chown, mkdir } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../../crash/cluster.js";
import { Caller, Ledger } from "../../crash/ledger.js";
import { RETIRING } from "../../crash/resting.js";
import { Disk, whyNoDisk } from "../../faults/disk.js";
import { pretendReboot } from "../../storage/recovery/copy.js";
import { Cleanup } from "../../support/cleanup.js";
import { ORDINARY_USER } from "../../support/ordinary-user.js";
import { casesOf } from "../../support/seed.js";

const CUTS = Number(process.env.SAFEFILE_TEST_CUTS ?? 1);
const SIZES = [150, 4_096, 90_000, 300_000];
const WRITES_MIN = 20;

for (const victim of casesOf(["tree", "history", "tree and history"], 3))
  test(`I1: ${CUTS} power cuts of the ${victim} lose nothing acknowledged`, {
    skip: whyNoDisk("ext4") ?? false,
    timeout: 120_000 + CUTS * 30_000,
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const tree = Disk.make(cleanup, "ext4");
    const history = Disk.make(cleanup, "xfs");
    for (const { live } of [tree, history]) {
      await mkdir(`${live}/data`);
      await chown(`${live}/data`, ORDINARY_USER.uid, ORDINARY_USER.uid);
    }
    const config = { ...RETIRING, checkpointMs: 500, historyRoot: `${history.live}/data` };
    const cluster = await Cluster.start(cleanup, 1, config, `${tree.live}/data`);
    const ledger = new Ledger();
    const done = new AbortController();
    cleanup.defer(() => done.abort());
    const writers = SIZES.map(async (sizeBytes, writer) => {
      const caller = new Caller(() => cluster.clients, 0);
      for (let n = 0; !done.signal.aborted; n++)
        await ledger.write(caller, { path: `${(n + writer) % 7}.dat`, name: `w${writer}-${n}`, sizeBytes });
    });
    const work = Promise.all(writers);
    work.catch(() => done.abort());
    for (let round = 0; round < CUTS && !done.signal.aborted; round++) {
      for (const goal = ledger.committed + WRITES_MIN; ledger.committed < goal && !done.signal.aborted; )
        await sleep(10);
      await sleep(Math.random() * 600);
      // Both disks are copied as the same instant has left them.
      await cluster.running[0]!.replica.kill();
      const before = ledger.snapshot();
      const treeAfter = victim.includes("tree") ? tree.cut() : tree.copy();
      const historyAfter = victim.includes("history") ? history.cut() : history.copy();
      const after = new Cleanup();
      try {
        const volume = `${treeAfter.mount(after)}/data`;
        // The host of the tree outlives a power cut of the history alone, so no replay follows that.
        if (victim.includes("tree")) await pretendReboot(volume);
        const restarted = await Cluster.start(after, 1, { historyRoot: `${historyAfter.mount(after)}/data` }, volume);
        assert((await before.check(restarted.clients[0]!)).revisions >= WRITES_MIN);
      } finally {
        await after.end();
      }
      await cluster.add(0);
    }
    done.abort();
    await work;
  });
