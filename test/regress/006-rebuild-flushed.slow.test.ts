import assert from "node:assert/strict";
import { test } from "node:test";
import { World } from "../support/core.js";
import { redisClient } from "../support/redis.js";

const PATHS = 40;

for (const at of [1, 20, PATHS]) {
  test(`I8: an index that loses its data while path ${at} of ${PATHS} is rebuilt ends up complete`, async (t) => {
    const world = await World.start(t);
    const core = await world.core();
    for (let n = 0; n < PATHS; n++) await core.write(`f${n}`, String(n));
    await core.announced();
    const before = await core.index.paths("", "", 1000);
    assert.equal(before.length, PATHS);
    const redis = redisClient(world.cleanup, world.redis.url);
    const reapply = core.index.reapply.bind(core.index);
    let applied = 0;
    core.index.reapply = async (records) => {
      for (const record of records) {
        await reapply([record]);
        if (++applied === at) await redis.flushall();
      }
    };
    await core.rebuild.run();
    assert(applied > at, "the rebuild did not start over");
    assert.equal(await core.index.isReady(), true);
    assert.deepEqual(await core.index.paths("", "", 1000), before);
  });
}
