import assert from "node:assert/strict";
import { after, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis as Client } from "ioredis";
import { type LeaseLimits, queueMs } from "../../../services/locks/leases/lease-limits.js";
import type { Leases } from "../../../services/locks/leases/leases.js";
import { pathTarget, type Target } from "../../../services/locks/leases/target.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { type Redis, startRedis } from "../../support/redis.js";
import { FIRST_SEED } from "../../support/seed.js";
import { ownClocks, stepClock } from "./clocks.js";
import { leaseRequest } from "./lease-request.js";
import { reasonOf } from "./reason.js";
import { Rng } from "./rng.js";
import { LIMITS, Observer, Replicas, start } from "./servers.js";

/**
 * The longest time for which no request gets a contended lease while its holder and a majority of the lock servers
 * work. A waiter died at the head of the queue, a server froze while it was asked, and a wake-up was lost, one after
 * the other.
 */
const stallMsMax = (limits: LeaseLimits): number => queueMs(limits) + limits.commandTimeoutMs + limits.wakeUpMsMax;

const ROUNDS = Number(process.env.SAFEFILE_TEST_LOCK_FAULTS ?? 1);
const SEED = Number(process.env.SAFEFILE_TEST_LOCK_FIRST ?? FIRST_SEED);
const CHAOS: LeaseLimits = { ...LIMITS, leaseMs: 2000, commandTimeoutMs: 800 };
const PATHS = ["a", "a/b", "c"] as FilePath[];

/** Several callers at each of several replicas that want the same few paths all the time. */
class Load {
  readonly observer = new Observer();
  readonly failures: string[] = [];
  private isOver = false;
  private readonly workers: Promise<void>[];

  constructor(replicas: readonly Leases[]) {
    this.workers = Array.from({ length: 15 }, (_, at) => this.work(replicas[at % replicas.length] as Leases, at));
  }

  private async work(leases: Leases, worker: number): Promise<void> {
    const rng = new Rng(SEED * 1000 + worker);
    while (!this.isOver) {
      const targets: Target[] = [pathTarget(PATHS[worker % PATHS.length] as FilePath)];
      const kind = rng.below(10);
      if (kind === 0) targets[0] = { path: "a" as FilePath, scope: "subtree", mode: "exclusive" };
      if (kind === 1) targets[0] = { path: "a" as FilePath, scope: "subtree", mode: "shared" };
      try {
        const hold = await leases.acquire(leaseRequest(targets, { waitMs: 40_000 }));
        const leave = this.observer.enter(targets, hold);
        // Some leases are held over several renewals.
        await sleep(rng.chance(0.01) ? CHAOS.leaseMs / 2 : rng.below(8));
        leave();
        hold.release();
      } catch (error) {
        this.failures.push(reasonOf(error));
      }
    }
  }

  async end(): Promise<void> {
    this.isOver = true;
    this.observer.end();
    await Promise.all(this.workers);
  }
}

type Fault = (server: Redis, cleanup: Cleanup) => Promise<() => Promise<Redis>>;

/** The faults. Each hits a minority of the servers at once, and returns a function that heals it. */
const FAULTS: Record<string, Fault> = {
  "freezes and goes on": async (server) => {
    server.signal("SIGSTOP");
    return async () => {
      server.signal("SIGCONT");
      return server;
    };
  },
  "dies and comes back empty": async (server, cleanup) => {
    await server.kill();
    return () => startRedis({ cleanup, port: server.port, dir: server.dir });
  },
  "is flushed": async (server) => {
    const client = new Client(server.url);
    await client.flushall();
    client.disconnect();
    return async () => server;
  },
};

async function setClock(server: Redis, seconds: number): Promise<void> {
  await stepClock(server, seconds);
  const client = new Client(server.url);
  const [nowSeconds] = await client.time();
  client.disconnect();
  assert.ok(Math.abs(Number(nowSeconds) - Date.now() / 1000 - seconds) < 60, "its clock was set");
}

const CLOCK_FAULTS: Record<string, Fault> = {
  "has its clock set an hour ahead and back": async (server) => {
    await setClock(server, 3600);
    return async () => {
      await stepClock(server, 0);
      return server;
    };
  },
  "has its clock set an hour back and ahead": async (server) => {
    await setClock(server, -3600);
    return async () => {
      await stepClock(server, 0);
      return server;
    };
  },
};

async function survive(t: TestContext, count: number): Promise<void> {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, count);
  const replicas = await Replicas.start(cleanup, servers, 3, CHAOS);
  const load = new Load(replicas.all);
  const rng = new Rng(SEED);
  const isWhole = (): boolean =>
    replicas.all.every((leases) => leases.quorum.servers.every(({ isVoting }) => isVoting));
  for (let round = 0; round < ROUNDS; round++)
    for (const [name, fault] of Object.entries({ ...FAULTS, ...(canStepClocks ? CLOCK_FAULTS : {}) })) {
      const minority = new Set<number>();
      while (minority.size < (count - 1) / 2) minority.add(rng.below(count));
      const before = load.observer.grants;
      const heals = await Promise.all(
        [...minority].map(async (at) => [at, await fault(servers[at] as Redis, cleanup)] as const),
      );
      await sleep(300 + rng.below(900));
      const during = load.observer.grants;
      for (const [at, heal] of heals) servers[at] = await heal();
      await until(isWhole);
      // Until the next fault every lease is on all servers again: renewed, and installed where it was missing.
      await sleep(CHAOS.leaseMs / 2);
      await until(() => load.observer.grants > during);
      t.diagnostic(`${name}: ${during - before} grants meanwhile, ${load.observer.grants - during} until it was whole`);
    }
  await load.end();
  const { observer, failures } = load;
  const boundMs = 2 * stallMsMax(CHAOS) + 2000;
  t.diagnostic(
    `${observer.grants} grants, longest gap of a path ${observer.gapMs.toFixed(0)} ms; failures: ${failures.join(" ") || "none"}`,
  );
  assert.deepEqual(observer.conflicts, []);
  assert.deepEqual(failures, []);
  assert.ok(observer.gapMs < boundMs, `nobody got a path for ${observer.gapMs} ms`);
  await replicas.empty();
}

// Set up before any server starts, and removed after the last one has ended.
const clocks = new Cleanup();
const canStepClocks = await ownClocks(clocks);
after(() => clocks.end());

for (const count of [3, 5])
  test(`${count} lock servers: faults of a minority give no path to two holders, and stop no replica`, async (t) => {
    if (!canStepClocks) t.diagnostic("SKIPPED: no clock is set, since there is no C compiler");
    await survive(t, count);
  });

/** A majority grants a lease, then one of its servers forgets it, while the server that never had it answers again. */
async function forgotten(t: TestContext, isRuleKept: boolean): Promise<string> {
  const cleanup = Cleanup.of(t);
  const servers = await start(cleanup, 3);
  const replicas = await Replicas.start(cleanup, servers, 1, { leaseMs: 30_000, commandTimeoutMs: 400 });
  const [left] = replicas.all as [Leases];
  // A replica that believes that no lease can exist lets a server vote at once.
  const right = await replicas.add({ isNothingGranted: async () => !isRuleKept });
  servers[2]?.signal("SIGSTOP");
  const hold = await left.acquire(leaseRequest("a"));
  await servers[1]?.kill();
  servers[1] = await startRedis({ cleanup, port: servers[1]?.port as number });
  servers[2]?.signal("SIGCONT");
  // The acquire and the release of the first replica are still queued at that server, so its lease is released by hand.
  const { quorum } = left;
  await until(() => quorum.servers[2]?.isVoting === true && right.quorum.servers[2]?.isVoting === true);
  await quorum.servers[2]?.ask("release", hold.id, "leaves", '[["a","p","x"]]');
  await until(() => right.quorum.servers[1]?.isVoting === !isRuleKept && right.quorum.servers[1]?.isConnected === true);
  const outcome = await right.acquire(leaseRequest("a", { waitMs: 1000 })).then(() => "granted", reasonOf);
  hold.assertHeld();
  return outcome;
}

test("a server that restarted empty does not vote before a lease term has passed", async (t) => {
  assert.equal(await forgotten(t, true), "LOCK_TIMEOUT");
});

test("without that rule two replicas would hold the same path", async (t) => {
  assert.equal(await forgotten(t, false), "granted");
});
