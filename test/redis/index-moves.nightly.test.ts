import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { status } from "@grpc/grpc-js";
import { Redis } from "ioredis";
import { Relay } from "../conformance/relay.js";
import { eventually } from "../support/eventually.js";
import { assertIndexed, threeServers } from "./three-servers.js";

test("I5: all replicas follow the index, also one that was frozen, and old data on a server counts for nothing", async (t) => {
  const { volume, servers, urls, start } = await threeServers(t);
  const one = await start();
  const two = await start();
  await one.client.append("log", "a", { requestId: "a" });
  two.replica.signal("SIGSTOP");
  servers[0].signal("SIGSTOP");
  await assert.rejects(one.client.write("impatient", "x", { lockWaitMs: 0 }), { code: status.UNAVAILABLE });
  await one.client.append("log", "b", { requestId: "b" });
  servers[0].signal("SIGCONT");
  two.replica.signal("SIGCONT");
  await eventually(() => two.client.append("log", "b", { requestId: "b" }));
  await assertIndexed(two.client, "b");
  await two.client.append("log", "c", { requestId: "c" });
  await assertIndexed(one.client, "c");

  // A start while the server of the index is away takes the index back to the one with old data.
  await Promise.all([one.replica.stop(), two.replica.stop()]);
  await servers[1].kill();
  const admin = new Redis(urls[0]!);
  t.after(() => admin.disconnect());
  const [ready = ""] = await admin.keys("safefile:{*}:ready");
  const staleBuild = await admin.get(ready);
  assert.ok(staleBuild);
  const three = await start();
  const four = await start({ redis: urls.toReversed() });
  for (const id of "abcd") await three.client.append("log", id, { requestId: id });
  for (const id of "abcd") await assertIndexed(four.client, id);
  assert.notEqual(await admin.get(ready), staleBuild, "the old index is in use again");
  assert.equal(readFileSync(`${volume}/log`, "utf8"), "abcd");
});

test("a replica that alone has lost the index leaves it there, stops serving and releases its job; without any Redis, all serve reads", async (t) => {
  const { cleanup, servers, urls, start, epochs } = await threeServers(t);
  const relay = new Relay(() => servers[0].port);
  cleanup.defer(() => relay.stop());
  const one = await start({ redis: urls.with(0, `redis://127.0.0.1:${await relay.start()}`) });
  const two = await start();
  const healthOf = ({ client }: typeof one, serving: boolean, takesChanges: boolean) =>
    eventually(async () =>
      assert.deepEqual(await client.health(), { serving, takesChanges, storeReads: true, published: true }),
    );
  const { operationId } = await two.client.write("a", "x");
  await two.client.write("a", "ruined");
  const { lockId } = await two.client.locks.acquire("a");
  const { restoreId } = await one.client.startRestore("", { tree: true, asOf: { operation: operationId } });
  await relay.stop();
  await healthOf(one, false, false);
  await assert.rejects(one.client.write("a", "y"), { reason: "INDEX_UNAVAILABLE", message: /another replica/ });
  await healthOf(two, true, true);
  await two.client.locks.release(lockId);
  await two.client.waitForRestore(restoreId, { signal: AbortSignal.timeout(60_000) });
  assert.deepEqual(epochs(), []);

  await Promise.all(servers.map((server) => server.kill()));
  for (const each of [one, two]) await healthOf(each, true, false);
  assert.equal((await one.client.stat("a")).sizeBytes, 1n);
});
