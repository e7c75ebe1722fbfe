import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import type { Leases } from "../../../services/locks/leases/leases.js";
import type { LockServer } from "../../../services/locks/leases/server.js";
import { subtreeTarget } from "../../../services/locks/leases/target.js";
import type { LeaseId } from "../../../services/model/operation.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { leaseRequest } from "./lease-request.js";
import { Replicas, start } from "./servers.js";

test("with one of three servers gone, a request for a held path is refused as busy, at once and later", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const { all } = await Replicas.start(cleanup, servers, 2);
  const [left, right] = all as [Leases, Leases];
  const hold = await left.acquire(leaseRequest("a"));
  await servers[0]?.kill();
  for (const waitMs of [0, 0, 0, 50, 150])
    for (const targets of ["a", [subtreeTarget("a" as never)]])
      await assert.rejects(right.acquire(leaseRequest(targets, { waitMs })), (error: { reason: string }) => {
        assert.equal(error.reason, "LOCK_TIMEOUT");
        return true;
      });
  hold.release();
});

test("with a majority gone requests are refused, and accepted without a restart once the servers are back", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const { all } = await Replicas.start(cleanup, servers, 1, { leaseMs: 1000 });
  const [leases] = all as [Leases];
  for (const at of [0, 1]) await servers[at]?.kill();
  await assert.rejects(leases.acquire(leaseRequest("a", { waitMs: 20_000 })), { reason: "LOCK_UNAVAILABLE" });
  for (const at of [0, 1]) servers[at] = await startRedis({ cleanup, port: servers[at]?.port as number });
  await until(() => leases.quorum.servers.every(({ isConnected }) => isConnected));
  // The servers vote only after a lease term has passed, and the request waits until then.
  (await leases.acquire(leaseRequest("a", { waitMs: 20_000 }))).release();
  servers[2]?.signal("SIGSTOP");
  await servers[0]?.kill();
  await until(() => !leases.quorum.servers[0]?.isConnected);
  await assert.rejects(leases.acquire(leaseRequest("b", { waitMs: 20_000 })), { reason: "LOCK_UNAVAILABLE" });
  servers[2]?.signal("SIGCONT");
  await until(() => leases.quorum.servers[2]?.isVoting === true);
  (await leases.acquire(leaseRequest("b"))).release();
});

test("a server gets its vote even if the first question whether it may vote failed", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 1);
  const replicas = await Replicas.start(cleanup, servers, 0);
  let asked = 0;
  const isNothingGranted = async (): Promise<boolean> => {
    asked += 1;
    if (asked < 3) throw new Error("the volume does not answer");
    return true;
  };
  (await (await replicas.add({ isNothingGranted })).acquire(leaseRequest("a"))).release();
  assert.equal(replicas.errors.length, 2);
});

test("a server may vote early only when no other one has granted a lease that is still being decided", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const replicas = await Replicas.start(cleanup, servers, 1, { leaseMs: 4000, commandTimeoutMs: 3000 });
  const [leases] = replicas.all as [Leases];
  replicas.safety.isNothingGranted = true;
  // The first server grants the lease and forgets it, while the others have not answered yet.
  for (const at of [1, 2]) servers[at]?.signal("SIGSTOP");
  const acquired = leases.acquire(leaseRequest("a"));
  const [server] = leases.quorum.servers as [LockServer];
  const id = [...leases.waiting()][0]?.entry.id as LeaseId;
  await until(async () => (await server.ask("look", id))[0] === 1);
  await servers[0]?.kill();
  servers[0] = await startRedis({ cleanup, port: servers[0]?.port as number });
  await until(() => server.isConnected);
  await new Promise((resolve) => setTimeout(resolve, 300)); // six times the pause before the next poll
  const hasVoted = server.isVoting;
  for (const at of [1, 2]) servers[at]?.signal("SIGCONT");
  const hold = await acquired;
  assert.equal(hasVoted, false);
  hold.release();
});

test("a server that is frozen for longer than a lease term loses its vote, and gets it back", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const replicas = await Replicas.start(cleanup, servers, 1, { leaseMs: 600, commandTimeoutMs: 200 });
  const [leases] = replicas.all as [Leases];
  const [frozen] = leases.quorum.servers as [LockServer];
  servers[0]?.signal("SIGSTOP");
  const connection: { readonly status: string } = Reflect.get(frozen, "client");
  for (let at = 0; connection.status === "ready"; at++) (await leases.acquire(leaseRequest(`d/${at}`))).release();
  servers[0]?.signal("SIGCONT");
  await until(() => frozen.isVoting);
  (await leases.acquire(leaseRequest("a"))).release();
  await replicas.empty();
});

test("a server that was flushed asks for its vote again", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const { all } = await Replicas.start(cleanup, servers, 2, { leaseMs: 1500 });
  const [left, right] = all as [Leases, Leases];
  const hold = await left.acquire(leaseRequest("a"));
  const client = new Redis(servers[0]?.url as string);
  cleanup.defer(() => client.disconnect());
  await client.flushall();
  await assert.rejects(right.acquire(leaseRequest("a", { waitMs: 0 })), { reason: "LOCK_TIMEOUT" });
  // The two other servers refuse the request, perhaps before this one has reported that it forgot everything.
  await until(() => right.quorum.servers[0]?.isVoting === false);
  await until(() => right.quorum.servers[0]?.isVoting === true);
  hold.assertHeld();
  hold.release();
});

test("entries of dead replicas do not stay for ever, because expired ones are swept during other calls", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 1);
  const replicas = await Replicas.start(cleanup, servers, 2, { leaseMs: 500, leaseKeepMs: 0 });
  const [left, dead] = replicas.all as [Leases, Leases];
  for (let at = 0; at < 20; at++)
    await dead.acquire(leaseRequest(at % 2 === 0 ? `d/${at}` : [subtreeTarget(`e/${at}` as never)]));
  dead.close();
  const client = new Redis(servers[0]?.url as string);
  cleanup.defer(() => client.disconnect());
  const keys = async (): Promise<string[]> =>
    (await client.keys("*:lock:*")).filter((key) => /lock:([inpt]$|[ip]:)/.test(key));
  assert.ok((await keys()).length > 20);
  for (let round = 0; round < 3000 && (await keys()).length > 0; round++) {
    (await left.acquire(leaseRequest("a"))).release();
    await left.quiet(AbortSignal.timeout(5000));
  }
  assert.deepEqual(await keys(), []);
});
