/** Kills and power cuts at each step of a bulk restore. test/restore/scenario.ts has its size and its steps. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { STOPS, STREAMED_STOPS, startLife } from "../restore/scenario.js";
import type { Order } from "../restore/victim.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { flush } from "../support/world.js";
import { counting } from "../trees/counting.js";
import { beforeFillerCalls } from "../trees/filler-calls.js";
import { watchFor } from "../trees/stops.js";
import { type Cut, Disk, type FileSystem, whyNoDisk } from "./disk.js";

const FILE_SYSTEMS = (process.env.SAFEFILE_TEST_FILE_SYSTEMS ?? "ext4").split(",") as FileSystem[];
const VICTIM = path.join(import.meta.dirname, "../restore/victim.js");
const timeout = 3_600_000;

function live(order: Order): Promise<{ asOfMs: number; backCount: number; isKilled: boolean }> {
  return new Promise((resolve, reject) =>
    execFile(process.execPath, [VICTIM, JSON.stringify(order)], (error, said) =>
      error && error.signal !== "SIGKILL" ? reject(error) : resolve({ ...JSON.parse(said), isKilled: Boolean(error) }),
    ),
  );
}

for (const [plan, stops] of Object.entries({ small: STOPS, streamed: STREAMED_STOPS }))
  test(`I5, I16: after a kill at each step of a ${plan} plan, each file is restored once`, { timeout }, async (t) => {
    const cleanup = Cleanup.of(t);
    const root = await tempVolume(cleanup);
    const redis = await startRedis({ cleanup });
    let asOfMs: number | undefined;
    for (let lives = 0; lives <= stops.length; lives++) {
      await flush(redis);
      const life = await live({ root, redisUrl: redis.url, asOfMs, lives, isStreamed: stops === STREAMED_STOPS });
      assert.equal(life.isKilled, lives < stops.length, `the step ${stops[lives]?.name} did not come`);
      if (lives > 0) t.diagnostic(`killed at ${stops[lives - 1]?.name}: ${life.backCount} files were back`);
      asOfMs = life.asOfMs;
    }
  });

// One restore serves all cuts: it waits at each step while its disk is copied.
for (const fileSystem of FILE_SYSTEMS)
  test(`I1, I16: so does it after a power cut on ${fileSystem}`, {
    skip: whyNoDisk(fileSystem) ?? false,
    timeout,
  }, async (t) => {
    const disk = Disk.make(Cleanup.of(t), fileSystem);
    const root = path.join(disk.live, "volume");
    const redis = await startRedis({ cleanup: Cleanup.of(t) });
    await mkdir(root);
    const cuts = new Map<string, Cut>();
    let watched: ((typeof STOPS)[number] & { isStop: (line: string) => boolean })[] = [];
    const onCall = (line: string): void => {
      for (const { name, isStop, isWrittenBack } of watched)
        if (isStop(line)) cuts.set(name, isWrittenBack ? disk.copy() : disk.cut());
    };
    beforeFillerCalls(onCall);
    const first = await startLife(root, redis.url, { tamper: counting(onCall) });
    try {
      const asOfMs = await first.prepare();
      await first.lose();
      watched = STOPS.map((stop) => ({ ...stop, isStop: watchFor(stop) }));
      await first.restore(asOfMs);
      cuts.set("answer", disk.cut());
    } finally {
      await first.close();
    }
    assert.deepEqual([...cuts.keys()].sort(), [...STOPS.map(({ name }) => name), "answer"].sort());
    for (const [name, cut] of cuts) {
      const cleanup = new Cleanup();
      try {
        await flush(redis);
        const next = await startLife(path.join(cut.mount(cleanup), "volume"), redis.url, { bootId: "another" });
        cleanup.defer(() => next.close());
        t.diagnostic(`cut at ${name}: ${await next.finish(1)} files were back`);
      } finally {
        await cleanup.end();
      }
    }
  });
