import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, type TestContext, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { assertMigrated } from "../formats/stored.js";
import { server } from "../history/root/site.js";
import { releasedClient } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { freePort, startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { previousRelease, startWaiting, WAITING } from "./previous.js";

const built = Cleanup.of({ after });
let main: string;
before(async () => {
  main = await previousRelease(built);
});

async function oldSite(t: TestContext, settings: object = {}) {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const config = { heartbeatMs: 200, leaseMs: 1_000, ...settings };
  const site = { cleanup, volume, redis: [(await startRedis({ cleanup })).url], config };
  const old = await startReplica({ ...site, main });
  const oldClient = new (await releasedClient(main))({ address: old.address, retry: { attemptsMax: 1 } });
  cleanup.defer(() => oldClient.close());
  await oldClient.write("a", "1");
  return { site, old, oldClient, format: () => readFileSync(`${volume}/.safefile/format`, "utf8") };
}

test("a new replica waits beside one of 0.8.0 and says why; then it migrates, and 0.8.0 refuses the volume", async (t) => {
  const { site, old, oldClient, format } = await oldSite(t);
  const formatBefore = format();
  const [address, probed] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const waiting = await startWaiting({ ...site, env: { SAFEFILE_LISTEN: address, SAFEFILE_HEALTH_LISTEN: probed } });
  assert.match(waiting.logs(), new RegExp(`${old.incarnation}.*${WAITING}`));
  using client = new SafefileClient({ address, retry: { attemptsMax: 1 } });
  // The probes of deploy/kubernetes ask the second port, and restart a pod where it is closed.
  using probe = new SafefileClient({ address: probed, retry: { attemptsMax: 1 } });
  for (const each of [client, probe]) assert.equal((await each.health()).serving, false);
  for (const call of [() => client.write("a", "early"), () => client.stat("a")])
    await assert.rejects(call, { status: "UNAVAILABLE", message: /waits until all replicas of the earlier release/ });
  const repair = await server("repair", site.volume);
  assert.notEqual(repair.code, 0, repair.said);
  // A replica's unit may run this beside old replicas. It has nothing to do here.
  assert.equal((await server("recover", site.volume)).code, 0);
  await oldClient.write("a", "2");
  assert.equal(format(), formatBefore);

  await old.stop();
  const replica = await waiting.ready;
  assertMigrated(site.volume);
  assert.equal((await connect(site.cleanup, replica).client.write("a", "3")).revision?.revision, 3n);
  await assert.rejects(startReplica({ ...site, main }), /the volume has format 5.*start a newer version/);
});

test("a waiting replica ends at SIGTERM, and leaves the volume to 0.8.0", async (t) => {
  const { site, old, format } = await oldSite(t);
  const formatBefore = format();
  const waiting = await startWaiting(site);
  process.kill(waiting.pid, "SIGTERM");
  await assert.rejects(waiting.ready, /before it was ready/);
  await old.stop();
  await startReplica({ ...site, main });
  assert.equal(format(), formatBefore);
});

test("I3: a frozen replica of 0.8.0 is taken for dead, and changes nothing when it wakes", async (t) => {
  const { site, old, oldClient } = await oldSite(t, { incarnationDeadMs: 3_000 });
  const waiting = await startWaiting(site);
  old.signal("SIGSTOP");
  const late = assert.rejects(oldClient.write("a", "late", { deadlineMs: 120_000 }));
  const { client } = connect(site.cleanup, await waiting.ready);
  await client.write("a", "2");
  old.signal("SIGCONT");
  await late;
  assert.notEqual((await old.exited).code, 0);
  const { text, file } = await client.readText("a");
  assert.deepEqual([text, file.revision], ["2", 2n]);
});
