import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { connect, startWorld } from "../support/world.js";

test("a prune sees what another replica has just changed, and what was built on that", async (t) => {
  const cleanup = Cleanup.of(t);
  const env = { SAFEFILE_CHECKPOINT_MS: "3600000", SAFEFILE_HEARTBEAT_MS: "200" };
  const { client, volume, redis } = await startWorld(cleanup, env);
  const other = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url], env })).client;
  await client.setRetention([{ path: "", keepLast: 2 }]);
  for (const writer of [other, client, other, client, client]) await writer.write("file", "text");

  assert.equal((await client.applyRetention({ dryRun: true })).revisionsRemoved, 3n);
  await other.write("file", "text");
  assert.equal((await client.applyRetention()).revisionsRemoved, 4n);
});
