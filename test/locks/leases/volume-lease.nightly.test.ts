import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep, setImmediate as turn } from "node:timers/promises";
import type { HeldLease, LeaseRequest, Leases } from "../../../services/locks/leases/leases.js";
import { pathTarget, subtreeTarget, type Target } from "../../../services/locks/leases/target.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { leaseRequest } from "./lease-request.js";
import { Rng } from "./rng.js";
import { Observer, Replicas, start } from "./servers.js";

/**
 * With these settings a replica takes the volume at its second request within a minute, and does not give it back by
 * itself.
 */
const EAGER = { leaseMs: 120_000, leaseKeepMs: 60_000, volumeLeaseMs: 60_000, volumeLeaseAfterMs: 0 };

async function three(t: TestContext, count: number, limits = {}): Promise<Replicas> {
  const cleanup = Cleanup.of(t);
  return Replicas.start(cleanup, await start(cleanup, 3), count, { ...EAGER, ...limits });
}

const brief = (path: string | readonly Target[], more: Partial<LeaseRequest> = {}): LeaseRequest =>
  leaseRequest(path, { isShortLived: true, ...more });

/** The ids of all entries at the servers. */
const ids = async (replicas: Replicas): Promise<Set<string>> =>
  new Set((await replicas.tables()).flat().map(({ entry }) => entry.id));

const hasVolume = async (replicas: Replicas): Promise<boolean> =>
  [...(await ids(replicas))].some((id) => id.includes(".v"));

/** Changes new paths until the replica holds the whole volume. */
async function takeVolume(replicas: Replicas, leases: Leases): Promise<void> {
  for (let at = 0; !(await hasVolume(replicas)); at++) {
    (await leases.acquire(brief(`warm/${at}`))).release();
    await turn();
  }
}

test("a replica that is alone needs no lock server for brief changes of any path", async (t) => {
  const replicas = await three(t, 1);
  const [leases] = replicas.all as [Leases];
  await takeVolume(replicas, leases);
  const before = await ids(replicas);
  const holds = await Promise.all(Array.from({ length: 50 }, (_, at) => leases.acquire(brief(`new/${at}`))));
  for (const hold of holds) {
    assert.equal(hold.isKept, true);
    hold.assertHeld();
  }
  assert.deepEqual(await ids(replicas), before);
  for (const hold of holds) hold.release();
  await replicas.empty();
});

test("another replica gets every path that it wants, except those of changes under way", async (t) => {
  const replicas = await three(t, 2);
  const [alone, other] = replicas.all as [Leases, Leases];
  for (const wanted of [
    "a",
    [subtreeTarget("")],
    [pathTarget("a" as FilePath), pathTarget("b" as FilePath)],
  ] as const) {
    await takeVolume(replicas, alone);
    const hold = await alone.acquire(brief("a"));
    assert.equal(hold.isKept, true);
    let isGranted = false;
    const waits = other.acquire(leaseRequest(wanted)).then((granted) => {
      isGranted = true;
      return granted;
    });
    // The change that goes on gets its own lease, and the volume is released.
    await until(async () => !(await hasVolume(replicas)));
    assert.equal(isGranted, false);
    if (wanted === "a") (await other.acquire(leaseRequest("b"))).release();
    hold.assertHeld();
    await turn();
    assert.equal(isGranted, false);
    hold.release();
    (await waits).release();
    await replicas.empty();
  }
});

test("a request that does not want to wait is not refused because another replica holds the volume", async (t) => {
  const replicas = await three(t, 2);
  const [alone, other] = replicas.all as [Leases, Leases];
  await takeVolume(replicas, alone);
  const hold = await alone.acquire(brief("a"));
  (await other.acquire(leaseRequest("b", { waitMs: 0 }))).release();
  await assert.rejects(other.acquire(leaseRequest("a", { waitMs: 0 })), { reason: "LOCK_TIMEOUT" });
  hold.release();
  await replicas.empty();
});

test("a path that is being requested from the lock servers is not lent to a more important request", async (t) => {
  const replicas = await three(t, 1);
  const [alone] = replicas.all as [Leases];
  await takeVolume(replicas, alone);
  const observer = new Observer();
  for (let round = 0; round < 20; round++) {
    const targets = [pathTarget(`a/${round}` as FilePath)];
    const use = async (request: LeaseRequest): Promise<void> => {
      const hold = await alone.acquire(request);
      const leave = observer.enter(targets, hold);
      await sleep(3);
      leave();
      hold.release();
    };
    await Promise.all([use(leaseRequest(targets)), use(leaseRequest(targets, { isShortLived: true, priority: 100 }))]);
  }
  assert.deepEqual(observer.conflicts, []);
  await replicas.empty();
});

test("a long change gets its own lease, which outlasts that of the volume", async (t) => {
  const replicas = await three(t, 2);
  const [alone, other] = replicas.all as [Leases, Leases];
  await takeVolume(replicas, alone);
  const short = await alone.acquire(brief("a"));
  // The request waits for its turn on the path, and must then not go on under the sublease.
  const acquired = alone.acquire(leaseRequest("a"));
  short.release();
  const long = await acquired;
  assert.ok(long.entry.id.includes(".p"));
  assert.ok(await hasVolume(replicas));
  (await other.acquire(leaseRequest("b"))).release();
  assert.equal(await hasVolume(replicas), false);
  await assert.rejects(other.acquire(leaseRequest("a", { waitMs: 0 })), { reason: "LOCK_TIMEOUT" });
  long.assertHeld();
  long.release();
  (await other.acquire(leaseRequest("a"))).release();
  await replicas.empty();
});

test("changes of several paths share the volume lease, and none holds one path while it waits for another", async (t) => {
  const replicas = await three(t, 2);
  const [alone, other] = replicas.all as [Leases, Leases];
  await takeVolume(replicas, alone);
  const before = await ids(replicas);
  const paths = (...names: string[]): Target[] => names.map((name) => pathTarget(name as FilePath));
  const observer = new Observer();
  await Promise.all(
    Array.from({ length: 40 }, async (_, at) => {
      const targets = at % 4 === 0 ? paths("a") : paths("a", `b/${at % 3}`, "c").slice(at % 2);
      const hold = await alone.acquire(brief(targets));
      const leave = observer.enter(targets, hold);
      await turn();
      leave();
      hold.release();
    }),
  );
  assert.deepEqual(observer.conflicts, []);
  assert.deepEqual(await ids(replicas), before);
  const hold = await alone.acquire(brief(paths("a", "b")));
  const waits = other.acquire(leaseRequest("b"));
  await replicas.waiting(1);
  assert.ok(await hasVolume(replicas));
  hold.release();
  (await waits).release();
  await replicas.empty();
});

test("the volume lease is released when no change uses it", async (t) => {
  const replicas = await three(t, 1, { leaseKeepMs: 300 });
  await takeVolume(replicas, replicas.all[0] as Leases);
  await until(async () => (await ids(replicas)).size === 0);
});

test("a lost volume lease ends the leases that were lent from it, and waiting requests go on", async (t) => {
  const replicas = await three(t, 2, { volumeLeaseMs: 900 });
  const [alone, other] = replicas.all as [Leases, Leases];
  await takeVolume(replicas, alone);
  const hold: HeldLease = await alone.acquire(brief("a"));
  const next = alone.acquire(brief("a"));
  // The lease is broken at all servers.
  for (const server of alone.quorum.servers)
    await server.ask("release", hold.id, "breaks", JSON.stringify([["", "s", "x"]]));
  const others = await other.acquire(leaseRequest("a"));
  if (!hold.lost.aborted) await once(hold.lost, "abort");
  assert.throws(() => hold.assertHeld(), { reason: "LOCK_LOST", message: /^The lease on a ran out/ });
  others.release();
  const own = await next;
  assert.ok(own.entry.id.includes(".p"));
  own.release();
  hold.release();
  await replicas.empty();
});

test("no two holders conflict while one replica after the other takes the volume", async (t) => {
  const replicas = await three(t, 3, { leaseKeepMs: 20 });
  const observer = new Observer();
  const names = ["a", "a/b", "a/b/c", "a/d", ...Array.from({ length: 30 }, (_, at) => `a/e/${at}`)];
  let subleased = 0;
  await Promise.all(
    Array.from({ length: 12 }, async (_, worker) => {
      const rng = new Rng(worker);
      for (let round = 0; round < 60; round++) {
        // In turn each replica is alone for a while.
        while (Math.floor(performance.now() / 300) % 4 !== worker % 3 && rng.chance(0.98)) await sleep(rng.below(20));
        const isSubtree = rng.chance(0.02);
        const target: Target = {
          path: rng.of(names) as FilePath,
          scope: isSubtree ? "subtree" : "path",
          mode: "exclusive",
        };
        const second = pathTarget(rng.of(names) as FilePath);
        const targets = isSubtree || rng.chance(0.85) || second.path === target.path ? [target] : [target, second];
        const request = leaseRequest(targets, {
          isShortLived: rng.chance(0.8),
          party: rng.chance(0.02) ? "client" : "",
        });
        const hold = await (replicas.all[worker % 3] as Leases).acquire(request);
        if (hold.entry.id.includes(".v")) subleased += 1;
        const leave = observer.enter(targets, hold);
        await (rng.chance(0.3) ? sleep(rng.below(3)) : turn());
        hold.assertHeld();
        leave();
        hold.release();
      }
    }),
  );
  assert.equal(observer.grants, 12 * 60);
  assert.deepEqual(observer.conflicts, []);
  assert.ok(subleased > 0, `${subleased} were lent`);
  t.diagnostic(`${subleased} of ${observer.grants} were lent`);
  await replicas.empty();
});
