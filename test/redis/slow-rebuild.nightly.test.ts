import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { SafefileClient } from "@safefile/client";
import { Redis } from "ioredis";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

/** Longer than the retries of a client with default settings last. */
const REBUILD_MS = 4_000;

test("with one Redis server, a change waits while the index is rebuilt", async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const { url } = await startRedis({ cleanup });
  const { address } = await startReplica({ cleanup, volume, redis: [url] });
  const client = new SafefileClient({ address, retry: { attemptsMax: 5 } });
  const redis = new Redis(url);
  cleanup.defer(() => client.close());
  cleanup.defer(() => redis.disconnect());
  await client.append("log", "a", { requestId: "a" });

  // Another replica seems to rebuild the index. This one takes over when that claim expires.
  const [ready = ""] = await redis.keys("safefile:{*}:ready");
  const claim = (ms: number) => redis.set(ready.replace(/ready$/, "rebuilder"), `other ${Date.now() + ms}`);
  await claim(600_000);
  await redis.del(ready);
  await assert.rejects(client.write("impatient", "x", { lockWaitMs: 0 }), { reason: "INDEX_UNAVAILABLE" });
  assert.equal((await client.readText("log")).text, "a");
  await claim(REBUILD_MS);
  await Promise.all(["a", "b"].map((id) => client.append("log", id, { requestId: id })));
  assert.equal(readFileSync(`${volume}/log`, "utf8"), "ab");
});
