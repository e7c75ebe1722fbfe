import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { isReason, Outcome, type SafefileClient } from "@safefile/client";
import { Disk, whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { pretendReboot } from "../../storage/recovery/copy.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { type Replica, startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { Guarded } from "../../system/guarded.js";
import { clientOf, eventsOf, problemsOf } from "./events.js";

const KILLS = Number(process.env.SAFEFILE_TEST_AUDIT_KILLS ?? 2);
const SETTINGS = { audit: "on", auditSealMs: 100, heartbeatMs: 100 };
const WAIT_MS = 60_000;
const DATA = Buffer.from("x");

const pathsIn = (directory: string): string[] => Array.from({ length: 16 }, (_, at) => `${directory}/${at}`);

/** Overwrites the paths of `directory` until the replica is gone, and calls `end` after `count` writes. */
async function writeUntil(client: SafefileClient, directory: string, count: number, end: () => unknown): Promise<void> {
  let written = 0;
  const write = async (path: string): Promise<void> => {
    while (written < 10 * count) {
      await client.write(path, DATA);
      if (++written === count) await end();
    }
  };
  await Promise.allSettled(pathsIn(directory).map(write));
  assert(written >= count);
}

const completed = (volume: string, { incarnation }: Replica): Promise<unknown> =>
  until(() => existsSync(path.join(volume, `.safefile/audit/${incarnation}r`)), WAIT_MS);

/** Compares the trail with the history of the files. Returns the events. */
async function assertOneEntryEach(client: SafefileClient, directory: string, { orTwo = false } = {}) {
  const committed: string[] = [];
  for (const path of pathsIn(directory)) {
    try {
      for await (const { operationId } of client.revisions(path)) committed.push(`${path} ${operationId}`);
    } catch (error) {
      if (!isReason(error, "PATH_NOT_FOUND")) throw error;
    }
  }
  const events = (await eventsOf(client, { path: directory })).filter(({ outcome }) => outcome === Outcome.COMMITTED);
  const recorded = events.map(({ paths, operationId }) => `${paths} ${operationId}`).sort();
  assert.deepEqual(orTwo ? [...new Set(recorded)] : recorded, committed.sort());
  assert.deepEqual(await problemsOf(client), []);
  return events;
}

async function alone(cleanup: Cleanup, volume: string) {
  const redis = await startRedis({ cleanup });
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], config: SETTINGS });
  return { redis, replica, client: clientOf(cleanup, replica) };
}

test("after kill -9 under load, two survivors leave exactly one entry for each committed change", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", { web: [] });
  const [survivor] = await Promise.all([guarded.start(SETTINGS), guarded.start(SETTINGS)]);
  const all = [];
  for (let kill = 0; kill < KILLS; kill++) {
    const victim = await guarded.start(SETTINGS);
    await writeUntil(clientOf(cleanup, victim, "web"), `d${kill}`, 20 + 60 * (kill % 4), victim.kill);
    await completed(guarded.volume, victim);
    all.push(...(await assertOneEntryEach(clientOf(cleanup, survivor), `d${kill}`)));
  }
  assert(all.every(({ identity }) => identity === "token:web"));
  t.diagnostic(`${all.length} changes, ${all.filter(({ recovered }) => recovered).length} from the journal`);
});

test("a change that is killed at its commit point gets an entry only if it has passed it", async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const { redis, client } = await alone(cleanup, volume);
  const env = { NODE_OPTIONS: `--import ${new URL("./commit-point.js", import.meta.url).href}` };
  for (const when of ["before", "after"]) {
    const victim = await startReplica({ cleanup, volume, redis: [redis.url], config: SETTINGS, env });
    writeFileSync(path.join(volume, when), "old");
    await assert.rejects(clientOf(cleanup, victim).write(when, DATA, { requestId: when }));
    await completed(volume, victim);
    assert.equal(readFileSync(path.join(volume, when), "utf8") === "old", when === "before");
  }
  const events = await eventsOf(client, { method: "WriteFile" });
  assert.deepEqual(
    events.map(({ paths, requestId, recovered }) => [paths, requestId, recovered]),
    [[["after"], "after", true]],
  );
});

test("on a network volume, a replica that wakes up after its chain was completed breaks nothing", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", { web: [] });
  const settings = { ...SETTINGS, volumeKind: "network", incarnationDeadMs: 1_000 };
  const [survivor, victim] = await Promise.all([guarded.start(settings), guarded.start(settings)]);
  await writeUntil(clientOf(cleanup, victim), "d", 40, async () => {
    victim.signal("SIGSTOP");
    await completed(guarded.volume, victim).finally(() => victim.signal("SIGCONT"));
  });
  await victim.exited;
  await assertOneEntryEach(clientOf(cleanup, survivor), "d", { orTwo: true });
});

test("after a power cut the trail is intact and has each change", { skip: whyNoDisk("ext4") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = Disk.make(cleanup, "ext4");
  const { replica, client } = await alone(cleanup, disk.live);
  await writeUntil(client, "d", 200, replica.kill);
  const volume = disk.cut().mount(cleanup);
  await pretendReboot(volume);
  const restarted = await alone(cleanup, volume);
  await completed(volume, replica);
  assert((await assertOneEntryEach(restarted.client, "d")).length >= 200);
  const anchors = [...replica.logs().matchAll(/"anchor":"([^"]+)"/g)].map(([, anchor]) => anchor ?? "");
  assert.deepEqual(await problemsOf(restarted.client, anchors.slice(-10)), []);
});

test("entries wait out a full volume, and no act of an administrator goes unrecorded", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const { redis, replica, client } = await alone(cleanup, disk.live);
  await client.write("d/0", DATA);
  disk.fill("blocks");
  const long = `/${"x".repeat(4_000)}`;
  for (let at = 0; at < 8; at++) await assert.rejects(client.remove(long));
  await assert.rejects(client.rebuildIndex(), /cannot write its audit trail/);
  await until(() => /the audit trail cannot be written/.test(replica.logs()), WAIT_MS);
  const late = clientOf(
    cleanup,
    await startReplica({ cleanup, volume: disk.live, redis: [redis.url], config: SETTINGS }),
  );
  assert.equal((await late.read("d/0")).bytes.length, 1);
  disk.empty();
  await until(
    () =>
      late.write("d/1", DATA).then(
        () => true,
        () => false,
      ),
    WAIT_MS,
  );
  assert.equal((await eventsOf(client, { method: "DeleteFile" })).length, 8);
  assert.equal((await assertOneEntryEach(late, "d")).length, 2);
});

test("a replica keeps its trail within auditBytesMax, and the rest is completed and intact", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", { web: [] });
  const victim = await guarded.start({ ...SETTINGS, auditBytesMax: 65_536 });
  const client = clientOf(cleanup, victim);
  for await (const _ of client.writeMany(Array.from({ length: 300 }, (_, at) => ({ path: `old/${at}`, data: DATA }))));
  const chain = path.join(guarded.volume, ".safefile/audit", victim.incarnation);
  await until(() => /auditBytesMax removed/.test(victim.logs()) && readdirSync(chain).length <= 17, WAIT_MS);
  await writeUntil(client, "d", 20, victim.kill);
  const survivor = clientOf(cleanup, await guarded.start(SETTINGS));
  await completed(guarded.volume, victim);
  await assertOneEntryEach(survivor, "d");
  assert((await eventsOf(survivor, { path: "old" })).length < 200);
});
