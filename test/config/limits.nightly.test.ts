/** Settings that lower a limit: each holds at its value, and refuses or reports what goes beyond. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { AdminService } from "@safefile/client";
import { OWN_WORK } from "../../services/admission/shares.js";
import { LockFeed } from "../../services/locks/client-locks/feed.js";
import { pathTarget } from "../../services/locks/leases/target.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { World } from "../support/core.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const { client, volume, replica } = await startWorld(Cleanup.of({ after }), {
  SAFEFILE_LIST_ENTRIES_MAX: "1000",
  SAFEFILE_LOCK_TARGETS_MAX: "10",
  SAFEFILE_LOCK_PATH_BYTES_MAX: "4096",
  SAFEFILE_DRAIN_MS_MAX: "20000",
});

const lock = (count: number, pathOf: (at: number) => string) =>
  client.locks.acquire(Array.from({ length: count }, (_, at) => ({ path: pathOf(at) })));

test("listEntriesMax refuses the listing of a larger directory", async () => {
  mkdirSync(`${volume}/many`);
  for (let at = 0; at < 1_000; at++) writeFileSync(`${volume}/many/${at}`, "");
  assert.equal((await all(client.list("many"))).length, 1_000);
  writeFileSync(`${volume}/many/more`, "");
  await assert.rejects(all(client.list("many")), { reason: "LIMIT_EXCEEDED", message: /1000 entries/ });
});

test("lockTargetsMax refuses a lock of more paths", async () => {
  await assert.rejects(lock(11, String), { message: /at most 10 targets/ });
  await lock(10, (at) => `few/${at}`);
});

test("lockPathBytesMax refuses a lock whose paths are longer together", async () => {
  const of512Bytes = (at: number) => `${at}/${"a".repeat(255)}/${"b".repeat(254)}`;
  await assert.rejects(lock(9, of512Bytes), { reason: "LIMIT_EXCEEDED", message: /4096 bytes/ });
  await lock(8, of512Bytes);
});

test("drainMsMax refuses a longer drain", async () => {
  const drain = (seconds: bigint) =>
    client.call(AdminService.method.drainReplica, { reason: "test", drainWait: { seconds } });
  await assert.rejects(drain(21n), { message: /from 0 to 20000 ms/ });
  await drain(20n);
  await replica.exited;
});

test("lockEventsMax replaces the backlog of a watcher that falls behind by a gap", async (t) => {
  const { leases, clientLocks } = await (await World.start(t)).core();
  const feed = new LockFeed(leases, clientLocks.records, { lockEventsMax: 10, watchPollMs: 10, watchHeartbeatMs: 10 });
  const [slow, eager] = [0, 1].map(() => feed.watch(false, t.signal, () => true));
  const kindOf = async (watch: typeof slow) => (await watch!.next()).value?.kind;
  assert.deepEqual([await kindOf(slow), await kindOf(eager)], ["HEARTBEAT", "HEARTBEAT"]);
  const call = {
    identity: "",
    requestId: "",
    requestSha256: "",
    labels: {},
    traceId: "",
    priority: 0,
    name: "",
    party: "",
  };
  for (let at = 0; at < 10; at++) {
    const terms = { targets: [pathTarget(`${at}` as FilePath)], ttlMs: 60_000, waitMs: 0, signal: t.signal };
    const { id } = (await clientLocks.acquire({ ...call, ...terms }, OWN_WORK)).lock.record.entry;
    await until(async () => (await kindOf(eager)) === "ACQUIRED");
    await clientLocks.release(id, "");
    await until(async () => (await kindOf(eager)) === "RELEASED");
  }
  assert.equal(await kindOf(slow), "GAP");
  for (const watch of [slow, eager]) await watch!.return(undefined);
});
