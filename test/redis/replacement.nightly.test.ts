/** The steps of "Replace a Redis server" in docs/reference/redis.md, and what happens without them. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http2 from "node:http2";
import test from "node:test";
import { Relay } from "../conformance/relay.js";
import { eventually } from "../support/eventually.js";
import { redisClient, startRedis } from "../support/redis.js";
import { hasIncidents, watched } from "./observations.js";
import { assertIndexed, threeServers } from "./three-servers.js";

const config = { heartbeatMs: 500, leaseMs: 2_000 };

test("one of three servers is replaced without a stop, and other lists are refused", async (t) => {
  const { cleanup, volume, servers, urls, start, epochs } = await threeServers(t);
  const [fresh, other] = [(await startRedis({ cleanup })).url, (await startRedis({ cleanup })).url];
  const running = [await start({ config }), await start({ config })];
  const refused = (redis: string[], what: string) =>
    assert.rejects(start({ config, redis }), RegExp(`code 78.*its ${what} in Redis with the running replica 127`, "s"));
  const redis = urls.with(0, fresh);
  await Promise.all([refused(redis, "index"), refused([urls[0]!, fresh, other], "lock servers")]);
  const { lockId } = await running[0]!.client.locks.acquire("log", { ttlMs: 60_000 });

  await servers[0].stop();
  await eventually(() => assert.equal(epochs().length, 1));
  for (const at of running.keys()) {
    await running[at]!.replica.stop();
    running[at] = await start({ config, redis });
    await running[at].client.locks.renew(lockId, { ttlMs: 60_000 });
    for (const { client } of running) await client.append("log", `${at}`, { requestId: `id-${at}`, lockId });
    for (const { client } of running) await assertIndexed(client, `id-${at}`);
  }
  assert.equal(readFileSync(`${volume}/log`, "utf8"), "01");
  await hasIncidents(running[0]!.client, RegExp(`:${servers[0].port} `), "over");
});

test("a single server is replaced with a stop, and a full one allows a start", async (t) => {
  const { cleanup, urls, start } = await threeServers(t);
  const before = await start({ config, redis: [urls[0]!] });
  await before.client.write("a", "x", { requestId: "first" });
  await before.replica.stop();
  const redis = [urls[1]!];
  await assertIndexed((await start({ config, redis })).client, "first");
  const admin = redisClient(cleanup, urls[1]!);
  await admin.config("SET", "maxmemory", "1");
  const { client } = await start({ config, redis, readyMsMax: 20_000 });
  assert.equal((await client.health()).takesChanges, false);
  assert.equal((await client.stat("a")).sizeBytes, 1n);
});

test("of two replicas whose servers part, the younger sends its callers away, and watchers get a gap", async (t) => {
  const { cleanup, servers, urls, start } = await threeServers(t);
  let { port } = servers[0];
  const relay = new Relay(() => port);
  cleanup.defer(() => relay.stop());
  const older = await start({ config, redis: [urls[0]!] });
  const younger = await start({ config, redis: [`redis://127.0.0.1:${await relay.start()}`] });
  const sees = await watched(cleanup, older.client, "a");
  const session = http2.connect(`http://${younger.replica.address}`);
  cleanup.defer(() => session.destroy());
  ({ port } = servers[1]);
  relay.breakAll();
  await once(session, "goaway", { signal: AbortSignal.timeout(30_000) });
  await eventually(() => assert.rejects(younger.client.write("a", "x"), /other Redis servers than its peers/));
  await hasIncidents(older.client, /does not share its index/, "open");
  await sees(/gap/);

  ({ port } = servers[0]);
  relay.breakAll();
  await eventually(() => younger.client.write("a", "y"));
  await hasIncidents(older.client, /does not share its index/, "over");
  await younger.replica.kill();
  // It stays open until another replica takes the place.
  await hasIncidents(older.client, RegExp(`Replica ${younger.replica.address} .*died`), "open");
});
