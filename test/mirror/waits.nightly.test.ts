import assert from "node:assert/strict";
import { test } from "node:test";
import { exitsWith } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { Fixture } from "./fixture.js";

test("a wait for the mirror that runs out names the replica that holds it up", async (t) => {
  const { world, url } = await Fixture.start(t);
  // It is alive, and notes no barrier.
  const deaf = await world.core();
  await deaf.replay.runIfNeeded();
  await deaf.write("a", "1");
  const config = { mirrorUrl: url, heartbeatMs: 200, incarnationDeadMs: 1_000 };
  const replica = await startReplica({ cleanup: world.cleanup, volume: world.root, redis: [world.redis.url], config });
  await eventually(async () => {
    const { stderr } = await exitsWith(5, ["mirror", "wait", "--timeout", "2s"], replica);
    assert.match(stderr, new RegExp(`waits for the replica ${deaf.incarnation.id}`));
  });
});
