import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { file } from "./bad-case.js";

test("under a kept lease, a change is answered without waiting for Redis", async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const redis = await startRedis({ cleanup });
  const config = {
    leaseMs: 60_000,
    leaseKeepMs: 60_000,
    redisTimeoutMs: 500,
    indexTimeoutMs: 500,
    heartbeatMs: 60_000,
  };
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], config });
  const { raw, client } = connect(cleanup, replica);
  const write = (text: string, requestId = "") =>
    raw.send(ask(file.writeFile, { path: "f", data: Buffer.from(text), options: { requestId } }));
  assert.equal((await write("one")).code, "OK");

  redis.signal("SIGSTOP");
  for (const text of ["two", "three"]) assert.equal((await write(text)).code, "OK", text);
  // Only the index knows whether a request with this id was executed before.
  const asked = await write("four", "asked-before");
  assert.deepEqual([asked.code, asked.info?.reason], ["UNAVAILABLE", "INDEX_UNAVAILABLE"]);
  assert.equal(asked.info?.metadata.outcome, "NOT_COMMITTED");
  redis.signal("SIGCONT");

  let last = await write("five", "asked-before-too");
  while (last.code === "UNAVAILABLE") last = await write("five", "asked-before-too");
  assert.equal(last.code, "OK");
  assert.equal(Number((await client.stat("f")).revision), 4);
});
