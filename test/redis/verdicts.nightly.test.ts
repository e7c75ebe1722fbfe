import assert from "node:assert/strict";
import test from "node:test";
import { AdminService } from "@safefile/client";
import { Relay } from "../conformance/relay.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually, until } from "../support/eventually.js";
import { freePort, redisClient } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { cutOff, startPair } from "./groups.js";
import { hasIncidents, watched } from "./observations.js";
import { threeServers } from "./three-servers.js";

test("the index leaves a full server, and outage, incident and metrics begin and end with that", async (t) => {
  const { cleanup, urls, start } = await threeServers(t);
  const metrics = `127.0.0.1:${await freePort()}`;
  const { client } = await start({ config: { heartbeatMs: 500 }, env: { SAFEFILE_METRICS_LISTEN: metrics } });
  const scrape = async () => (await fetch(`http://${metrics}/metrics`)).text();
  const DOWN = /^safefile_redis_up.* 0$/m;
  const admin = redisClient(cleanup, urls[0]!);
  await client.write("log", "");
  const sees = await watched(cleanup, client, "log");

  await admin.config("SET", "maxmemory", "1");
  assert.match(await scrape(), DOWN);
  await client.append("log", "a");
  await sees(/gap/);
  await client.append("log", "b");
  await sees(/gap.*change/);
  const { availability } = await client.call(AdminService.method.getReport, { availabilityOnly: true });
  assert.match(availability!.outages[0]!.message, /:\d+ is full/);
  await hasIncidents(client, /OOM/, "open");

  await admin.config("SET", "maxmemory", "0");
  await hasIncidents(client, /OOM/, "over");
  assert.doesNotMatch(await scrape(), DOWN);
});

test("all connections follow an address to the new primary, and a lock outlasts the loss of its grant", async (t) => {
  const cleanup = Cleanup.of(t);
  const [old, standby] = await startPair(cleanup);
  let primary = old;
  const address = new Relay(() => primary.port);
  cleanup.defer(() => address.stop());
  const redis = [`redis://127.0.0.1:${await address.start()}`];
  // The connections of the index would wait for the old primary, which wakes before their time is over.
  const config = { heartbeatMs: 500, leaseMs: 8_000, indexTimeoutMs: 60_000 };
  const site = { cleanup, volume: await tempVolume(cleanup), redis, config };
  // With a peer, the new primary waits for a lease before it votes.
  const [replica] = await Promise.all([startReplica(site), startReplica(site)]);
  const { client } = connect(cleanup, replica);
  const sees = await watched(cleanup, client, "a");
  const earlier = await client.locks.acquire("a", { ttlMs: config.leaseMs });
  await old.admin.multi().set("mark", "").exec();
  await until("the standby has the earlier lock", () => standby.admin.exists("mark"));
  await cutOff(standby);
  await client.locks.release(earlier.lockId);
  const { lockId } = await client.locks.acquire("a", { ttlMs: 60_000 });

  old.signal("SIGSTOP");
  await standby.admin.replicaof("NO", "ONE");
  primary = standby;
  await eventually(() => client.locks.renew(lockId, { ttlMs: 60_000 }));
  old.signal("SIGCONT");
  await sees(/gap/);
  await client.write("a", "x", { lockId });
  await sees(/gap.*change/);
  await until("only the test is at the old primary", async () => /connected_clients:1\r/.test(await old.admin.info()));
});
