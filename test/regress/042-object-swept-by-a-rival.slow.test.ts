import assert from "node:assert/strict";
import { test } from "node:test";
import { Stop } from "../history/cold/fixture.js";
import { contentPacksOf, LOW, SIZE_BYTES } from "../history/large/fixture.js";
import { stored } from "../integrity/verify/store.js";
import { type Tamper, World } from "../support/core.js";
import { startRedis } from "../support/redis.js";

test("a compaction reports no damage when another replica has just packed and removed a large content", async (t) => {
  const world = await World.start(t);
  const stop = new Stop();
  const tamper: Tamper = {
    openRead: async (real, name) => {
      if (name.at.includes("/objects/")) await stop.pass();
      return await real.openRead(name);
    },
  };
  const slow = await world.core({ ...LOW, tamper });
  // With a lock server of its own, the rival compacts as if the other replica had lost its lease.
  const rival = await world.core({ ...LOW, lockUrl: (await startRedis({ cleanup: world.cleanup })).url });
  await slow.write("a", "large".repeat(SIZE_BYTES / 5));

  stop.isArmed = true;
  const compacting = slow.history.compact();
  await stop.untilReached();
  await rival.history.compact();
  assert.deepEqual(stored(world.root, "objects/*/*"), []);
  stop.release();
  await compacting;
  assert.deepEqual([...slow.logged, ...rival.logged], []);
  assert.equal(contentPacksOf(world.root).length, 1);
});
