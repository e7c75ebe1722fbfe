import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../../services/config/config.js";
import { Index } from "../../../services/index/redis/index.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";

test("the first read of a watch waits for its connection, and reports no failure of Redis", async (t) => {
  const cleanup = Cleanup.of(t);
  const { url } = await startRedis({ cleanup });
  const failures: Error[] = [];
  const limits = { ...loadConfig({}), commandTimeoutMs: 10_000 };
  const index = cleanup.closing(new Index(url, "volume", limits, (error) => failures.push(error)));
  const tail = index.followChanges(0);
  cleanup.defer(() => tail.close());
  assert.equal(await tail.end(), undefined, "there is no index yet");
  assert.deepEqual(failures, []);
});
