import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import type { HeldLease, Leases } from "../../../services/locks/leases/leases.js";
import { formatEntry, type LockServer } from "../../../services/locks/leases/server.js";
import { subtreeTarget } from "../../../services/locks/leases/target.js";
import { Cleanup, endWithParent } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { leaseRequest } from "./lease-request.js";
import { Replicas, start } from "./servers.js";

/** Returns the state of `id` at a server, and how long it lasts there. */
async function look(server: LockServer, id: string): Promise<{ state: string; leftMs: number }> {
  const [, , text, leftMs] = await server.ask("look", id);
  return { state: String(text).slice(0, 1), leftMs: Number(leftMs) };
}

test("a lease that cannot be renewed is lost by the monotonic clock, and its holder knows before any other replica can get it", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const { all } = await Replicas.start(cleanup, servers, 1, { leaseMs: 1000, commandTimeoutMs: 500 });
  const hold = await (all[0] as Leases).acquire(leaseRequest("a"));
  const fromMs = performance.now();
  for (const server of servers) server.signal("SIGSTOP");
  await once(hold.lost, "abort");
  for (const server of servers) server.signal("SIGCONT");
  assert.equal(hold.lost.reason.reason, "LOCK_LOST");
  assert.throws(() => hold.assertHeld(), { reason: "LOCK_LOST" });
  // The lease was requested before `fromMs`, and renewed at most once since.
  assert.ok(performance.now() - fromMs < 20_000);
  hold.release();
  await (all[0] as Leases).voting();
  (await (all[0] as Leases).acquire(leaseRequest("a"))).release();
});

test("a jump of the wall clock ends no lease", async (t) => {
  const cleanup = Cleanup.of(t);
  const { all } = await Replicas.start(cleanup, await start(cleanup, 3), 1, { leaseMs: 1500 });
  const [leases] = all as [Leases];
  const hold = await leases.acquire(leaseRequest("a"));
  const real = Date.now;
  t.after(() => {
    Date.now = real;
  });
  Date.now = () => real() + 3_600_000;
  const [server] = leases.quorum.servers as [LockServer];
  for (let renewals = 0, beforeMs = 1500; renewals < 3; ) {
    const { leftMs } = await look(server, hold.id);
    if (leftMs > beforeMs) renewals += 1;
    beforeMs = leftMs;
    hold.assertHeld();
    await until(() => true);
  }
  Date.now = () => real() - 3_600_000;
  let leastMs = Number.POSITIVE_INFINITY;
  await until(async () => {
    const { leftMs } = await look(server, hold.id);
    const isRenewed = leftMs > leastMs;
    leastMs = Math.min(leastMs, leftMs);
    return isRenewed;
  });
  hold.assertHeld();
  hold.release();
});

test("a process that was stopped for longer than its lease finds at its first look that it holds nothing", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const leaseMs = 1500;
  const replicas = await Replicas.start(cleanup, servers, 1, { leaseMs });
  const program = fileURLToPath(new URL("holder.js", import.meta.url));
  const urls = servers.map(({ url }) => url);
  const child = spawn(process.execPath, [program, replicas.volume, String(leaseMs), "a", ...urls], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  endWithParent(child);
  const said: string[] = [];
  const lines = createInterface({ input: child.stdout }).on("line", (line) => said.push(line));
  const ended = once(lines, "close");
  await until(() => said.length > 0);
  child.kill("SIGSTOP");
  const hold = await (replicas.all[0] as Leases).acquire(leaseRequest("a"));
  child.kill("SIGCONT");
  await ended;
  assert.deepEqual(said, ["holds", "lost LOCK_LOST LOCK_LOST"]);
  hold.assertHeld();
  hold.release();
});

test("a lease survives when all servers restart empty one after the other, because its holder installs it again", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const replicas = await Replicas.start(cleanup, servers, 2, { leaseMs: 2000 });
  const [left, right] = replicas.all as [Leases, Leases];
  const hold = await left.acquire(leaseRequest([subtreeTarget("a" as never)]));
  for (const [at, { port }] of servers.entries()) {
    await servers[at]?.kill();
    servers[at] = await startRedis({ cleanup, port });
    const server = left.quorum.servers[at] as LockServer;
    await until(async () => server.isVoting && (await look(server, hold.id)).state === "h");
    hold.assertHeld();
    await assert.rejects(right.acquire(leaseRequest("a/b", { waitMs: 0 })), { reason: "LOCK_TIMEOUT" });
  }
  hold.release();
  await replicas.empty();
});

test("a lease under another entry ends with it, whatever a minority said", async (t) => {
  const cleanup = Cleanup.of(t);
  const replicas = await Replicas.start(cleanup, await start(cleanup, 3), 2, { leaseMs: 2000 });
  const [left, right] = replicas.all as [Leases, Leases];
  const over = await left.acquire(leaseRequest([subtreeTarget("a" as never)], { party: "client" }));
  // One server has lost the entry. Another request waits, and must not be in the way.
  for (const server of left.quorum.servers.slice(0, 1))
    await server.ask("release", over.id, "leaves", '[["a","s","x"]]');
  const others = right.acquire(leaseRequest("a/b"));
  await until(async () => (await replicas.tables()).slice(1).every((lines) => lines.length === 2));
  const holds: HeldLease[] = [];
  for (let at = 0; at < 10; at++) holds.push(await right.acquire(leaseRequest(`a/${at}`, { under: over.id })));
  for (const hold of holds) hold.assertHeld();
  over.release();
  (await others).release();
  await until(() => holds.every(({ lost }) => lost.aborted));
  for (const hold of holds) {
    assert.throws(() => hold.assertHeld(), { reason: "LOCK_LOST" });
    hold.release();
  }
  await assert.rejects(right.acquire(leaseRequest("a/b", { under: over.id })), { reason: "LOCK_LOST" });
  await replicas.empty();
});

test("no lease can be taken under an entry that only waits", async (t) => {
  const cleanup = Cleanup.of(t);
  const replicas = await Replicas.start(cleanup, await start(cleanup, 3), 1);
  const [leases] = replicas.all as [Leases];
  const hold = await leases.acquire(leaseRequest([subtreeTarget("a" as never)]));
  const gone = new AbortController();
  const waits = leases.acquire(leaseRequest([subtreeTarget("a" as never)], { signal: gone.signal, party: "client" }));
  await replicas.waiting(1);
  const [{ entry } = assert.fail()] = [...leases.waiting()];
  await assert.rejects(leases.acquire(leaseRequest("a/b", { under: entry.id })), { reason: "LOCK_LOST" });
  gone.abort(new Error("gone"));
  await assert.rejects(waits);
  hold.release();
  assert.ok(formatEntry(entry).length > 0);
});

test("a lease that only two of three servers have granted outlasts the loss of one of them", async (t) => {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const [leases] = (await Replicas.start(cleanup, servers, 1, { leaseMs: 3000 })).all as [Leases];
  const third = leases.quorum.servers[2] as LockServer;
  await until(async () => leases.quorum.servers.every(({ isVoting }) => isVoting));
  const hold = await leases.acquire(leaseRequest([subtreeTarget("a" as never)]));
  const termEndMs = performance.now() + 3000;
  await third.ask("release", hold.id, "ends", "[]");
  await servers[0]?.kill();
  await until(async () => performance.now() > termEndMs);
  hold.assertHeld();
  hold.release();
});
