/** The steps of docs/reference/upgrades.md, with default settings. SAFEFILE_TEST_PATHS adds so many paths with history. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { assertMigrated } from "../formats/stored.js";
import { findingsOf } from "../mirror/rebuild/origin.js";
import { releasedClient } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { freePort, startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { assertKept, Load } from "./load.js";
import { previousRelease, startWaiting } from "./previous.js";

const PATHS = Number(process.env.SAFEFILE_TEST_PATHS ?? 0);
const WRITES = 100;

/** Lets the release's own generator write the history of `PATHS` files, whose live files are left out. */
async function generateWith(main: string, volume: string): Promise<void> {
  const module = new URL(`../../${main}/../../bench/figures/generated.js`, import.meta.url).href;
  const script = `await (await import("${module}")).generate(${JSON.stringify(volume)}, {
    changes: ${PATHS}, pathOf: (at) => "projects/" + Math.floor(at / 10) + "/" + at })`;
  // One process cannot load the native calls of two versions.
  await promisify(execFile)(process.execPath, ["--eval", `(async () => { ${script} })()`]);
}

test("three replicas of 0.8.0 are upgraded under load from its library, and no call fails", {
  timeout: 1_800_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await previousRelease(cleanup, ...(PATHS > 0 ? ["bench/figures/generated.ts"] : []));
  const volume = await tempVolume(cleanup);
  if (PATHS > 0) await generateWith(main, volume);
  const redis = [(await startRedis({ cleanup })).url];
  const addresses: string[] = [];
  const at = (index: number) => ({ cleanup, volume, redis, env: { SAFEFILE_LISTEN: addresses[index]! } });
  const old = [];
  for (const index of [0, 1, 2]) {
    addresses.push(`127.0.0.1:${await freePort()}`);
    old.push(await startReplica({ ...at(index), main }));
  }
  const Client = await releasedClient(main);
  const clients = addresses.map(
    (_, first) => new Client({ address: [...addresses.slice(first), ...addresses.slice(0, first)] }),
  );
  cleanup.defer(() => clients.map((client) => client.close()));
  const lock = await clients[0]!.locks.acquire("locked", { ttlMs: 600_000 });
  const load = new Load(clients);
  cleanup.defer(() => load.stop());
  await load.goesOn(WRITES);

  await old[0]!.stop();
  const first = await startWaiting(at(0));
  await load.goesOn(WRITES);
  load.forgetTimes();
  const others = old.slice(1).map((replica, index) => replica.stop().then(() => startReplica(at(index + 1))));
  const replicas = await Promise.all([first.ready, ...others]);
  await load.goesOn(WRITES);
  await load.stop();
  t.diagnostic(
    `${PATHS} more paths: the pause took ${load.pauseMsMax | 0} ms, the longest call ${load.callMsMax | 0} ms`,
  );
  assert.deepEqual(load.failures, []);

  assertMigrated(volume);
  for (const replica of replicas) {
    const { client } = connect(cleanup, replica);
    await assert.rejects(client.write("locked", "", { lockWaitMs: 0 }), { reason: /LOCK/ });
  }
  await clients[0]!.write("locked", "by its holder", { lockId: lock.lockId });
  await assertKept(clients[0]!, volume, load.acknowledged);
  if (PATHS > 0) assert.equal((await clients[0]!.readRevision("projects/0/1", 1)).bytes.length > 0, true);
  else assert.deepEqual(await findingsOf(connect(cleanup, replicas[0]).client), []);
});
