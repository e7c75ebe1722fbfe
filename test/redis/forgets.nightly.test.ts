import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { POLICIES, Site } from "./site.js";

/** The kind of a key. Keys of the same kind, such as the heads of all files, are lost together. */
const kindOf = (key: string): string => key.replace(/^.*?}:/, "").replace(/(^f|^alive|:i|:p|^requests|^r):.*/, "$1");

test("I3, I5: losing any kind of Redis key changes no answer", { timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Site.start(cleanup, await startRedis({ cleanup }));
  await site.prepare();
  const kinds = new Set((await site.redis.keys("safefile:*")).map(kindOf));
  await site.check("nothing lost");
  for (const kind of ["ready", "paths", "counts", "requests", "watermarks", "changes", "f", "lock:i", "lock:p"])
    assert.ok(kinds.has(kind), `${kind} is not among ${[...kinds]}`);
  for (const kind of kinds) {
    await site.prepare();
    const keys = (await site.redis.keys("safefile:*")).filter((key) => kindOf(key) === kind);
    if (keys.length > 0) await site.redis.del(...keys);
    await site.check(`without ${kind}`);
  }
});

for (const policy of POLICIES)
  test(`I3, I5: a full Redis with ${policy} changes no answer`, { timeout: 600_000 }, async (t) => {
    const cleanup = Cleanup.of(t);
    const site = await Site.start(cleanup, await startRedis({ cleanup }));
    const { redis } = site;
    await site.prepare();
    const used = Number(/used_memory:(\d+)/.exec(await redis.info("memory"))?.[1]);
    await redis.config("SET", "maxmemory-policy", policy, "maxmemory", String(used + 200_000));
    // Another program fills the Redis with its cache until the replicas' keys are evicted.
    const [lease = ""] = await redis.keys("safefile:*}:lock:i:*");
    assert.notEqual(lease, "");
    for (let at = 0; (await redis.exists(lease)) === 1; at++) {
      assert.ok(at < 20_000, "the lease was never evicted");
      await redis.setex(`cache:${at}`, 600, "x".repeat(4_000));
    }
    await site.check(policy);
  });
