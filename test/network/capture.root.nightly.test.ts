import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Capturing } from "../crash/capturing.js";
import { Cluster } from "../crash/cluster.js";
import { RETIRING } from "../crash/resting.js";
import { Cleanup } from "../support/cleanup.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "./shared-volume.js";
import { placesOf } from "./stress.js";

const KILLS = Number(process.env.SAFEFILE_TEST_CAPTURE_ROUNDS ?? 1);
const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

test(`captures of two hosts on GlusterFS beside writers lose and tear nothing in ${KILLS} kills`, {
  skip,
  timeout: 300_000 + KILLS * 90_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const mounted = await mountOnTwoHosts(cleanup, GlusterFs.start);
  const roots = await newDirectory(mounted.volume);
  const cluster = await Cluster.start(
    cleanup,
    2,
    { compactMs: 5 * RETIRING.compactMs, leaseMs: 5_000 },
    placesOf(mounted, roots),
  );
  const capturing = new Capturing(cluster, roots[0], 800);
  await capturing.prepare();
  const done = new AbortController();
  cleanup.defer(() => done.abort());
  const work = capturing.run(done.signal);
  work.catch(() => done.abort());
  for (let kills = 0; !done.signal.aborted; kills++) {
    for (const goal = capturing.captures + 3; capturing.captures < goal && !done.signal.aborted; ) await sleep(20);
    if (kills === KILLS) break;
    await sleep(Math.random() * 1000);
    await cluster.running[kills % 2]?.replica.kill();
    await cluster.add(kills % 2);
  }
  done.abort();
  await work;
  const external = await Capturing.check(cluster.clients[0]!, roots[0], capturing.ledger);
  assert(external > 0);
  t.diagnostic(
    `${capturing.captures} captures, ${capturing.ledger.committed} acknowledged, ${external} revisions from outside`,
  );
});
