import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Incident, IncidentKind, type RestoreOptions, RestoreState, type SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { redate } from "./old-clock.js";

const DAY_MS = 86_400_000;

/** Node options that set a process's clock ahead by `aheadMs`. */
const clockAhead = (aheadMs: number): string => {
  const script = `const now = Date.now; Date.now = () => now() + ${aheadMs};`;
  return `--import data:text/javascript,${encodeURIComponent(script)}`;
};

/** Waits until there are `count` incidents about clocks. They are recorded in the background. */
async function clockIncidents(client: SafefileClient, count: number, unresolvedOnly = false): Promise<Incident[]> {
  for (;;) {
    const found: Incident[] = [];
    for await (const incident of client.incidents({ unresolvedOnly }))
      if (incident.kind === IncidentKind.CLOCK) found.push(incident);
    if (found.length === count) return found;
    await sleep(100);
  }
}

async function restore(client: SafefileClient, from: string, options: RestoreOptions): Promise<void> {
  const { restoreId } = await client.startRestore(from, options);
  let state = RestoreState.UNSPECIFIED;
  for await (const { event } of client.watchRestore(restoreId))
    if (event.case === "progress") state = event.value.state;
  assert.equal(state, RestoreState.SUCCEEDED);
}

for (const days of [400, -400])
  test(`a replica whose clock is ${days} days off for a while does not break restores to a point in time`, async (t) => {
    const cleanup = new Cleanup();
    t.after(() => cleanup.end());
    const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
    const points: { readonly time: Date; readonly files: Record<string, string> }[] = [];
    const files: Record<string, string> = {};
    let last: SafefileClient | undefined;
    for (const aheadMs of [0, days * DAY_MS, 0]) {
      const env = { NODE_OPTIONS: clockAhead(aheadMs) };
      const replica = await startReplica({ cleanup, volume, redis: [redis.url], env });
      const { client } = connect(cleanup, replica);
      for (const name of ["always", aheadMs === 0 ? "right" : "wrong"]) {
        files[name] = `${points.length} ${name}`;
        const { revision } = await client.write(`d/${name}`, Buffer.from(files[name]));
        const makeMs = Number(revision?.createTime?.seconds) * 1_000;
        assert.ok(Math.abs(makeMs - Date.now()) < 60_000, "a revision is dated by the time that it is");
        await sleep(20);
        points.push({ time: new Date(), files: { ...files } });
        await sleep(20);
      }
      last = client;
      if (points.length < 6) await replica.stop();
    }
    for (const { time, files: then } of points) {
      await restore(last as SafefileClient, "d", { asOf: time, tree: true, deleteExtra: true });
      for (const name of Object.keys(files)) {
        const now = await readFile(path.join(volume, "d", name), "utf8").catch(() => undefined);
        assert.equal(now, then[name], `${name} as of ${time.toISOString()}`);
      }
    }
  });

test("a volume that an earlier version wrote with a clock 400 days ahead is restored correctly", async (t) => {
  const cleanup = new Cleanup();
  t.after(() => cleanup.end());
  const volume = await tempVolume(cleanup);
  /** Runs `work` with a replica on the volume and an empty Redis, as after an update. */
  const serve = async <T>(work: (client: SafefileClient) => Promise<T>): Promise<T> => {
    const redis = await startRedis({ cleanup });
    const replica = await startReplica({ cleanup, volume, redis: [redis.url] });
    const done = await work(connect(cleanup, replica).client);
    await replica.stop();
    return done;
  };
  const write = async (client: SafefileClient, content: string, ...names: string[]): Promise<Date> => {
    for (const name of names) await client.write(`d/${name}`, Buffer.from(content));
    await sleep(20);
    const time = new Date();
    await sleep(20);
    return time;
  };
  const first = await serve((client) => write(client, "1", "changed", "kept"));
  await serve(async (client) => {
    await write(client, "2", "changed", "kept");
    await write(client, "3", "changed", "kept");
  });
  // Without the wrong dates, only the journal's last write time says when this replica made its changes.
  const second = new Date();
  // The earlier version dated each revision later than the one before it, so one wrong clock moved all later dates.
  const aheadMs = Date.now() + 400 * DAY_MS;
  await redate(volume, ({ timeMs, changes: [change] }) =>
    change && change.revision > 1 ? aheadMs + change.revision : timeMs,
  );
  await serve(async (client) => {
    await write(client, "4", "changed");
    const [incident] = await clockIncidents(client, 1);
    assert.deepEqual([incident?.path, incident?.revision], ["d/changed", 3n]);
    assert.match(incident?.message ?? "", /is dated 400 days in the future/);
    assert.ok(incident?.resolveTime, "the change that met it has the right date");
    const restored = async (asOf: Date) => {
      await restore(client, "d", { asOf, tree: true, deleteExtra: true });
      return await Promise.all(["changed", "kept"].map((name) => readFile(path.join(volume, "d", name), "utf8")));
    };
    assert.deepEqual(await restored(second), ["3", "3"]);
    assert.deepEqual(await restored(first), ["1", "1"]);
    assert.deepEqual(await restored(second), ["3", "3"]);
  });
});

test("a replica whose clock is ahead records an incident, which is resolved once the clock is right", async (t) => {
  const cleanup = new Cleanup();
  t.after(() => cleanup.end());
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const isWrong = path.join(await tempVolume(cleanup), "wrong");
  await writeFile(isWrong, "");
  const script = `import fs from "node:fs"; const now = Date.now;
    Date.now = () => now() + (fs.existsSync(${JSON.stringify(isWrong)}) ? ${3 * DAY_MS} : 0);`;
  const env = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(script)}` };
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], env });
  const { client } = connect(cleanup, replica);
  const [incident] = await clockIncidents(client, 1, true);
  assert.match(incident?.message ?? "", /The clock of this replica is 3 days ahead of the volume's/);
  assert.equal(incident?.incarnation, replica.incarnation);
  await rm(isWrong);
  // The replica checks its clock again with the next change, but at most once a second.
  await sleep(1_100);
  await client.write("f", Buffer.from("x"));
  await clockIncidents(client, 0, true);
});
