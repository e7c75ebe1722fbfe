import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import test from "node:test";
import { AdminService, IncidentKind, OutageKind } from "@safefile/client";
import { PAGE_MS, pageName } from "../../services/monitoring/report/page.js";
import { Relay } from "../conformance/relay.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

const config = {
  reportMs: 200,
  heartbeatMs: 200,
  incarnationDeadMs: 2_000,
  volumeSilentMs: 1_900,
  drainGraceMs: 30_000,
};

test("a replica that is cut off, silent or dead is named until that ends, and a stopped one is not", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const relay = new Relay(() => redis.port);
  const relayed = `127.0.0.1:${await relay.start()}`;
  cleanup.defer(() => relay.stop());
  const start = (url = redis.url) => startReplica({ cleanup, volume, redis: [url], config });
  const one = await start();
  const two = await start(`redis://${relayed}`);
  const { client } = connect(cleanup, one);
  const shows = (serving: number, ...outages: string[][]) =>
    eventually(async () => {
      const { availability } = await client.call(AdminService.method.getReport, { availabilityOnly: true });
      const found = availability!.outages.map(({ kind, address, replicas }) => [
        OutageKind[kind],
        address,
        ...replicas,
      ]);
      assert.deepEqual([availability!.replicasServing, found], [serving, outages]);
    });
  const printed = async (...args: string[]) => (await safefile(args, one)).stdout;
  await client.write("a", "text");
  await shows(2);

  await relay.stop();
  await shows(2, ["REDIS_UNREACHABLE", relayed, two.address]);
  await relay.start();
  await shows(2);

  // A frozen replica is soon declared dead. One that cannot write its pages stays silent.
  for (const timeMs of [Date.now(), Date.now() + PAGE_MS])
    await eventually(() => mkdir(`${volume}/.safefile/reports/${pageName(timeMs, two.incarnation)}.draft`));
  await shows(1, ["REPLICA_SILENT", two.address]);
  assert.match(await printed("report"), new RegExp(`^${two.address} .* silent `, "m"));

  await two.kill();
  await shows(1, ["REPLICA_DEAD", two.address]);
  const line = new RegExp(`^OUTAGE +Replica ${two.address} on .* is dead`, "m");
  assert.match(await printed("status"), line);
  const report = await printed("report");
  assert.match(report, line);
  assert.match(report, /^Recoveries +1 dead replica, 0 operations$/m);
  assert.match(JSON.stringify(jsonLines(await printed("status", "--json")).at(-1)), /"kind":"replica_dead"/);

  await eventually(async () => assert.match(await printed("incidents", "--unresolved"), /open +replica_dead/));

  const three = await start();
  await shows(2);
  assert.match(await printed("incidents"), /over +replica_dead/);
  await three.stop();
  await shows(1);

  await redis.kill();
  assert.match(await printed("status"), new RegExp(`Redis 127.0.0.1:${redis.port} does not answer any replica`));
});

test("a frozen replica that wakes after it was declared dead does not blame the volume", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], config: { ...config, checkpointMs: 1_000 } });
  const survivor = await start();
  const { client } = connect(cleanup, survivor);
  const frozen = await start();
  // So a checkpoint is due when it wakes.
  await connect(cleanup, frozen).client.write("a", "text");
  frozen.signal("SIGSTOP");
  const incidentsOf = async (wanted: IncidentKind) =>
    (await Array.fromAsync(client.incidents())).filter(({ kind }) => kind === wanted).map(({ message }) => message);
  await eventually(async () => assert.equal((await incidentsOf(IncidentKind.REPLICA_DEAD)).length, 1));
  frozen.signal("SIGCONT");
  assert.equal((await frozen.exited).code, 70);
  assert.deepEqual(await incidentsOf(IncidentKind.VOLUME), []);
  // It may exit before an incident is written, but it logs the cause first.
  assert.doesNotMatch(frozen.logs(), /a call on the volume has failed|the volume does not answer/);

  const outages = async () =>
    (await client.call(AdminService.method.getReport, { availabilityOnly: true })).availability!.outages;
  await t.test("the command that its outage names ends that", async () => {
    const command = await eventually(async () => /`safefile (.*)`/.exec((await outages())[0]!.message)![1]!);
    assert.match((await safefile(command.split(" "), survivor)).stdout, /no longer counts/);
    await eventually(async () => assert.deepEqual(await outages(), []));
    await client.closeIncident(frozen.incarnation);
  });
});
