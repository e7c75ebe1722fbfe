import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";

const FOLLOWERS = 200;
const FILES = 1_000;

test("followers start together at a replica that is killed, and another program's writes and lock go on", {
  timeout: 300_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url] });
  const [first, second, third] = [await start(), await start(), await start()];
  // The program is at the replica to which all followers go next. It repeats no call.
  const program = cleanup.closing(new SafefileClient({ address: second.address, retry: { attemptsMax: 1 } }));
  const file = (at: number) => ({ action: "write", path: `conf/${at}`, data: randomBytes(1024) }) as const;
  await program.changeTree(Array.from({ length: FILES }, (_, at) => file(at)));
  const held = await program.locks.hold("leader", { ttlMs: 5_000 });

  const workerData = { addresses: [first, second, third].map(({ address }) => address), count: FOLLOWERS };
  const herd = new Worker(new URL("./herd.js", import.meta.url), { workerData });
  cleanup.defer(() => herd.terminate());
  const seen = new Map<number, { mode: string | undefined; files: number }>();
  herd.on("message", (state) => seen.set(state.follower, state));
  const killed = once(herd, "message").then(async () => {
    t.diagnostic(`the replica is killed when ${seen.size} of ${FOLLOWERS} have a state`);
    await first.kill();
  });

  let longestMs = 0;
  for (let writes = 0; seen.size < FOLLOWERS; await sleep(20)) {
    const beganMs = performance.now();
    await program.write("leader", `${writes++}`, { lockId: held.lockId });
    longestMs = Math.max(longestMs, performance.now() - beganMs);
  }
  await killed;
  await program.write("conf/mode", "last");
  await until(() => [...seen.values()].every(({ mode, files }) => mode === "last" && files === FILES + 1));
  assert.equal(seen.size, FOLLOWERS);
  held.throwIfLost();
  await held.release();
  t.diagnostic(`the longest write took ${Math.round(longestMs)} ms`);
});
