/** Stops maintenance before each of its calls to a simulated volume, whose directories lose names independently. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Config, schema } from "../../services/config/config.js";
import { inline } from "../../services/history/packs/work.js";
import { Sweep } from "../../services/history/sweep.js";
import { Index } from "../../services/index/redis/index.js";
import { Leases } from "../../services/locks/leases/leases.js";
import type { FilePath } from "../../services/model/path.js";
import { RevisionRemovedError } from "../../services/read/query/removed.js";
import { buildEngine, type Engine } from "../../services/replica/engine.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { FakeDisk, failure } from "../sim/fake-disk.js";
import { FakeRedis, FakeRedisClient } from "../sim/fake-redis.js";
import { FakeVolume, type Meddling, UNDISTURBED } from "../sim/fake-volume.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { toRemove, toWrite } from "../support/core.js";
import { check, checkAgain, checkRequest, follow, prepare, write } from "./course.js";
import { forgetAtOnce, numbersOf, purge } from "./forget/scene.js";
import { assertHeads, assertTidy, INLINE, keptOf, policy, prune, upTo } from "./kept.js";

/** With "all", reading calls are steps, too, and no step is left out. */
const IS_FULL = process.env.SAFEFILE_TEST_HISTORY_STEPS === "all";
const READS = new Set(["stat", "fstat", "list", "open", "read"]);

const CONFIG: Config = {
  ...schema.parse({}),
  ...INLINE,
  journalGrowBytes: 4096,
  journalReserveBytes: 1024,
  recordBytesMax: 16 * 1024,
  recordsCachedBytesMax: 1,
  headsCachedMax: 64,
  indexGatherMs: 0,
  compactBytesPerSecond: 0,
};

class Site implements Disposable {
  disk = new FakeDisk("loose", Date.now);
  redis = new FakeRedis(Date.now);
  readonly warned: unknown[] = [];
  private bootId = "first";
  private readonly leases: Leases[] = [];

  constructor(private readonly format = 1) {}

  cut(seed: number): void {
    this.disk = this.disk.powerCut(randomFrom(seed));
    this.redis = new FakeRedis(Date.now);
    this.bootId += "+";
  }

  async start(meddling: Partial<Meddling> = {}): Promise<Engine> {
    const { redis, bootId } = this;
    const volume = new FakeVolume(this.disk, "local", bootId, { ...UNDISTURBED, ...meddling });
    const { volumeId } = await openFormat(volume, this.format);
    const none = async () => undefined;
    const warn = (...what: unknown[]) => void this.warned.push(what);
    const connect = () =>
      FakeRedisClient.connect(redis, { turn: none, answer: none, deliver: setImmediate, fatal: warn });
    const limits = { ...CONFIG, commandTimeoutMs: 60_000, changesKeptMax: 0 };
    const index = new Index("redis://fake", volumeId, limits, warn, connect);
    const leases = new Leases(
      ["redis://fake"],
      volumeId,
      limits,
      { isNothingGranted: async () => true, restore: none },
      warn,
      connect,
    );
    this.leases.push(leases);
    const identity = { host: "host", bootId, pidNamespace: "", pid: this.leases.length, startTicks: "" };
    const host = { identity, isProvenDead: () => true, isProvenAlive: () => false };
    const observer = { stage: <T>(_stage: unknown, _operation: unknown, call: () => Promise<T>) => call() };
    const outside = { volume, host, index, leases, observer, packs: { work: inline } };
    const engine = await buildEngine(outside, CONFIG, { leave: warn, warn, stuck: warn });
    await engine.replay.runIfNeeded();
    await engine.rebuild.runIfMissing();
    return engine;
  }

  /** Starts a replica that takes all others for dead. The claim of a stopped rebuild ends without the wait. */
  async survivor(): Promise<Engine> {
    for (const key of this.redis.keys) if (key.includes(":rebuild")) this.redis.del(key);
    const engine = await this.start();
    await engine.survivor.look();
    return engine;
  }

  [Symbol.dispose](): void {
    for (const each of this.leases) each.close();
  }
}

interface Stopped {
  readonly site: Site;
  readonly step: number;
  readonly answered: readonly string[];
  /** Lets the replica go on, or fails all its calls from here on. Resolves with the failure of its work, if any. */
  resume(error?: Error): Promise<unknown>;
}

interface Work {
  readonly format?: number;
  prepare(engine: Engine): Promise<void>;
  follow(engine: Engine, tell: (answered: string) => void): Promise<unknown>;
}

function atEachStep(name: string, work: Work, stride: number, then: (stopped: Stopped) => Promise<void>): void {
  test(name, { timeout: 1_800_000 }, async (t) => {
    // The timers of replicas do not keep a process alive.
    using _alive = setInterval(() => undefined, 1000);
    for (let step = 1, tried = 0; ; step += IS_FULL ? 1 : stride, tried++) {
      using site = new Site(work.format);
      const answered = ["writing"];
      const reached = Promise.withResolvers<string>();
      const resumed = Promise.withResolvers<Error | undefined>();
      let steps = 0;
      const turn = async (call: string, at: string): Promise<void> => {
        if (answered.at(-1) !== "writing" && (IS_FULL || !READS.has(call))) steps += 1;
        if (steps < step) return;
        reached.resolve(`${call} ${at}`);
        const error = await resumed.promise;
        if (error) throw error;
      };
      const engine = await site.start({ turn });
      await work.prepare(engine);
      answered.pop();
      const working = work.follow(engine, (each) => answered.push(each)).then(() => undefined);
      const call = await Promise.race([reached.promise, working]);
      if (call === undefined) {
        assert(step > 20);
        return t.diagnostic(`${tried} steps`);
      }
      const resume = (error?: Error): Promise<unknown> => {
        resumed.resolve(error);
        return working.catch((failed: unknown) => failed);
      };
      try {
        await then({ site, step, answered: [...answered], resume });
      } catch (cause) {
        throw new Error(`stopped before step ${step}: ${call}`, { cause });
      } finally {
        await resume(failure("EIO", "the test is over"));
      }
    }
  });
}

const COURSE = { prepare, follow };

atEachStep(
  "H1-H8: a power cut at any step loses nothing and leaks nothing",
  COURSE,
  1,
  async ({ site, step, answered }) => {
    site.cut(step);
    const next = await site.survivor();
    await check(next, answered);
    await checkRequest(next);
    assert.deepEqual(site.warned, []);
  },
);

atEachStep(
  "H8: nor does a kill, then a power cut when the next replica first removes a source",
  COURSE,
  2,
  async ({ site, step, answered }) => {
    const removed = Promise.withResolvers<void>();
    let isRemoved = false;
    const turn = async (call: string, at: string): Promise<void> => {
      if (isRemoved && call === "sync") {
        removed.resolve();
        await new Promise(() => undefined);
      }
      isRemoved ||= call === "unlink" && /objects|journal|history/.test(at);
    };
    await Promise.race([removed.promise, (await site.start({ turn })).history.compact()]);
    site.cut(step);
    await check(await site.survivor(), answered);
  },
);

atEachStep(
  "H1-H8: nor does a replica that stops at any step, is taken for dead, and goes on late",
  COURSE,
  2,
  async ({ site, answered, resume }) => {
    const next = await site.survivor();
    await check(next, answered);
    await checkRequest(next);
    assert.deepEqual(site.warned, []);
    await resume();
    await checkAgain(next, answered.includes("written") ? 6 : 4);
  },
);

atEachStep("H1-H8: nor does a volume that is full from any step on", COURSE, 3, async ({ site, answered, resume }) => {
  site.disk.isFull = true;
  await resume();
  site.disk.isFull = false;
  await check(await site.survivor(), answered);
});

/** A volume of format 2 with packed and unpacked changes gets format 3. */
const UPGRADING: Work = {
  format: 2,
  prepare: async (engine) => {
    for (const revision of upTo(2)) await write(engine, revision);
    await engine.history.compact();
    await write(engine, 3);
  },
  follow: async (engine) => {
    await engine.history.upgrade();
    await engine.history.compact();
  },
};

/** The survivor changes the paths in whatever format it finds, then completes the upgrade. */
async function checkUpgrade(site: Site): Promise<Engine> {
  const next = await site.survivor();
  assert.deepEqual(await keptOf(next, "a"), upTo(3));
  const before = await write(next, 4);
  await next.history.upgrade();
  await next.history.compact();
  assert.deepEqual(await next.volume.list(next.volume.control("batons")), []);
  const after = await write(next, 5);
  assert(after.record!.changes[0]!.epoch > before.record!.changes[0]!.epoch, "a fencing token has gone back");
  for (const path of ["a", "b"]) assert.deepEqual(await keptOf(next, path), upTo(5));
  await checkRequest(next);
  assert.deepEqual(site.warned, []);
  return next;
}

atEachStep("the upgrade to format 3 survives a power cut at any step", UPGRADING, 3, async ({ site, step }) => {
  site.cut(step);
  await checkUpgrade(site);
});

atEachStep("and a replica that stops at any step of it, and goes on late", UPGRADING, 4, async ({ site, resume }) => {
  const next = await checkUpgrade(site);
  await resume();
  await write(next, 6);
  await next.history.compact();
  assert.deepEqual(await keptOf(next, "a"), upTo(6));
});

/** Merges of head tables, a build of them, and retention by `due`. */
const TENDING: Work = {
  format: 3,
  prepare: async (engine) => {
    await engine.history.setPolicies(() => [policy({ last: 2 })]);
    await write(engine, 1);
    await engine.history.compact();
    for (const revision of upTo(4, 2)) await write(engine, revision);
  },
  follow: async (engine) => {
    await engine.history.tend();
    await engine.history.buildHeads();
    await engine.history.compact({ mergeAll: true });
  },
};

atEachStep(
  "H12-H14: nor does a power cut at any step of the work on head tables",
  TENDING,
  5,
  async ({ site, step }) => {
    site.cut(step);
    const next = await site.survivor();
    await assertHeads(next.history);
    await next.history.tend();
    assert.deepEqual(await keptOf(next, "a"), [3, 4]);
    await next.history.compact();
    await assertTidy(next);
    assert.deepEqual(site.warned, []);
  },
);

async function change(engine: Engine, intent: ReturnType<typeof toWrite>) {
  const options = { identity: "", validateOnly: false, lockWaitMs: 60_000, priority: 0, labels: {}, traceId: "" };
  const { signal } = new AbortController();
  const { receipt } = await engine.submit({ ...options, intents: [intent], requestId: "", signal });
  await engine.announcer.drained(signal);
  return receipt.record?.changes[0]?.revision;
}

/** Two packs have the path `gone`, whose revision 3 is its deletion. */
async function prepareDeleted(engine: Engine): Promise<void> {
  for (const revision of upTo(2)) {
    await write(engine, revision);
    await change(engine, toWrite("gone", `secret ${revision}`));
    if (revision === 1) await engine.history.compact();
  }
  await change(engine, toRemove("gone"));
  await write(engine, 3);
}

const PURGING: Work = {
  format: 3,
  prepare: prepareDeleted,
  follow: async (engine) => {
    await purge(engine, "a", { revision: 2 });
    await purge(engine, "gone");
  },
};

atEachStep("H16: a power cut at any step of a purge loses nothing else", PURGING, 13, async ({ site, step }) => {
  site.cut(step);
  const next = await site.survivor();
  assert.deepEqual(await keptOf(next, "b"), [1, 2, 3]);
  assert.match((await keptOf(next, "a")).join(), /^1,(2,)?3$/);
  await purge(next, "a", { revision: 2 });
  if ((await numbersOf(next, "gone")).length > 0) await purge(next, "gone");
  assert.deepEqual(await keptOf(next, "a"), [1, 3]);
  assert.equal(await change(next, toWrite("gone", "new")), 1);
  await next.history.compact();
  await assertTidy(next);
  assert.deepEqual(site.warned, []);
});

const FORGETTING: Work = {
  format: 3,
  prepare: async (engine) => {
    await prepareDeleted(engine);
    await engine.history.compact();
    await forgetAtOnce(engine);
  },
  follow: (engine) => prune(engine),
};

atEachStep(
  "H16: a write at any step of forgetting follows all of the old file or none, also after a power cut",
  FORGETTING,
  3,
  async ({ site, step, resume }) => {
    const revision = await change(await site.start(), toWrite("gone", "new"));
    assert(revision === 1 || revision === 4);
    if (step % 2 === 0) assert.equal(await resume(), undefined);
    site.cut(step);
    const next = await site.survivor();
    await next.history.compact();
    assert.deepEqual(await numbersOf(next, "gone"), upTo(revision));
    await assertTidy(next);
    assert.deepEqual(site.warned, []);
  },
);

const PRUNING: Work = {
  prepare: async (engine) => {
    for (const revision of upTo(6)) await write(engine, revision);
    await engine.history.setPolicies(() => [policy({ last: 2 })]);
  },
  follow: (engine) => prune(engine),
};

atEachStep("H4: a pin at any step of retention is refused or kept", PRUNING, 1, async ({ site, resume }) => {
  const other = await site.start({ losesReply: (call) => call === "rename" });
  const refusal = await other.history.pin("a" as FilePath, 3, true).catch((error: unknown) => error);
  assert.equal(await resume(), undefined);
  assert.deepEqual(await keptOf(other, "a"), refusal instanceof RevisionRemovedError ? [5, 6] : [3, 5, 6]);
});

atEachStep(
  "H5: a policy that keeps all, set at any step of retention, holds from its answer on",
  PRUNING,
  2,
  async ({ site, resume }) => {
    const other = await site.start();
    await other.history.setPolicies(() => []);
    const kept = await keptOf(other, "a");
    assert.equal(await resume(), undefined);
    assert.deepEqual(await keptOf(other, "a"), kept);
  },
);

test("H11: a replay leaves out a stopped record whose neighbours were removed", async () => {
  using _alive = setInterval(() => undefined, 1000);
  using site = new Site();
  const one = await site.start();
  await write(one, 1);
  const { record } = await write(one, 2);
  // The record of a rival that lost its batons to revision 2, in a journal without a checkpoint.
  const rival = await site.start();
  assert(record);
  const changes = record.changes.map((change) => ({ ...change, epoch: change.epoch - 1 }));
  await rival.journals.append({ ...record, changes, operation: rival.incarnation.nextOperation(), requestId: "rival" });
  for (const revision of upTo(6, 3)) await write(one, revision);
  await one.history.setPolicies(() => [policy({ last: 2 })]);
  await one.history.pin("a" as FilePath, 3, true);
  await prune(one);
  site.cut(1);
  await checkAgain(await site.survivor(), 6);
  assert.deepEqual(site.warned, []);
});

atEachStep("H1: a sweep by another replica spares what is about to count", PRUNING, 3, async ({ site, resume }) => {
  const other = await site.start();
  await new Sweep(Reflect.get(other.history, "dependencies")).run(Date.now());
  assert.equal(await resume(), undefined);
  assert.deepEqual(await keptOf(other, "a"), [5, 6]);
});
