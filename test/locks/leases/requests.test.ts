/** What leases cost at the lock servers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import type { Leases } from "../../../services/locks/leases/leases.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { leaseRequest } from "./lease-request.js";
import { Replicas, start } from "./servers.js";

const KEEPING = { leaseMs: 120_000, leaseKeepMs: 60_000, wakeUpMsMax: 10_000, commandTimeoutMs: 30_000 };

async function change(leases: Leases, path: string) {
  const hold = await leases.acquire(leaseRequest(path, { isShortLived: true }));
  hold.release();
  return hold;
}

test("a lease is not kept where another replica keeps asking for it", async (t) => {
  const cleanup = Cleanup.of(t);
  const { all } = await Replicas.start(cleanup, await start(cleanup, 1), 2, KEEPING);
  const [one, other] = all as [Leases, Leases];
  await change(one, "moved");
  await change(other, "moved");
  for (const leases of [one, other, one]) await change(leases, "shared");
  await change(one, "own");
  const asks = all.map(({ quorum }) => t.mock.method(quorum.servers[0]!, "ask").mock);
  for (const [at, leases] of [other, one, other, one].entries()) {
    assert.equal((await change(leases, "shared")).hasWaited, false);
    await change(leases, `next/${at}`);
  }
  assert.ok((await change(one, "own")).isKept && (await change(other, "moved")).isKept);
  for (const { calls } of asks)
    assert.equal(calls.map((call) => call.arguments[0]).join(" "), "acquire release acquire acquire release acquire");
});

test("leases reach the append-only file of a single server, and of none among three", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await Promise.all([1, 2, 3].map(() => startRedis({ cleanup, appendonly: true })));
  const client = new Redis(servers[0]!.url);
  cleanup.defer(() => client.disconnect());
  const loggedBytes = async () => Number(/aof_current_size:(\d+)/.exec(await client.info("persistence"))?.[1]);
  for (const count of [3, 1]) {
    const replicas = await Replicas.start(cleanup, servers.slice(0, count), 1, KEEPING);
    const before = await loggedBytes();
    await change(replicas.all[0]!, "a");
    await replicas.empty();
    assert.equal((await loggedBytes()) > before, count === 1);
  }
});
