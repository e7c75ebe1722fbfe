/**
 * Stops a replica's work before each of its calls to a simulated volume, whose directories lose names independently.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Config, schema } from "../../services/config/config.js";
import { inline } from "../../services/history/packs/work.js";
import { Index } from "../../services/index/redis/index.js";
import { Leases } from "../../services/locks/leases/leases.js";
import { buildEngine, type Engine } from "../../services/replica/wiring/engine.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import type { VolumeKind } from "../../services/volume/kind.js";
import { FakeDisk, failure } from "../sim/fake-disk.js";
import { FakeRedis, FakeRedisClient } from "../sim/fake-redis.js";
import { FakeVolume } from "../sim/fake-volume.js";
import { type Interference, UNDISTURBED } from "../sim/interference.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { RUN_SEED } from "../support/seed.js";
import { INLINE } from "./kept.js";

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

export class Site implements Disposable {
  disk: FakeDisk;
  redis = new FakeRedis(Date.now);
  readonly warned: unknown[] = [];
  private bootId = "first";
  private readonly leases: Leases[] = [];

  constructor(
    isJournaling = false,
    private readonly packedBytesMax?: number,
  ) {
    this.disk = new FakeDisk(isJournaling ? "ordered" : "loose", Date.now);
    this.disk.keepsFlushedTimes = isJournaling;
  }

  cut(seed: number): void {
    this.disk = this.disk.powerCut(randomFrom(seed));
    this.redis = new FakeRedis(Date.now);
    this.bootId += "+";
  }

  async start(interference: Partial<Interference> = {}, kind: VolumeKind = "local"): Promise<Engine> {
    const { redis, bootId } = this;
    const volume = new FakeVolume(this.disk, kind, bootId, { ...UNDISTURBED, ...interference });
    const { volumeId } = await openFormat(volume);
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
    const outside = {
      volume,
      host,
      index,
      leases,
      observer,
      packs: { work: inline, packedBytesMax: this.packedBytesMax },
    };
    const engine = await buildEngine(outside, CONFIG, { leave: warn, warn, stuck: warn });
    await engine.replay.runIfNeeded();
    await engine.rebuild.runIfMissing();
    return engine;
  }

  /** Starts a replica that takes all others for dead. The claim of a stopped rebuild ends without the wait. */
  async survivor(): Promise<Engine> {
    for (const key of this.redis.keys) if (key.includes(":rebuild")) this.redis.del(key);
    const engine = await this.start();
    await engine.survivor.poll();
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

export interface Work {
  /** The disk keeps what ext4 and XFS keep, and not only what POSIX demands. */
  readonly isJournaling?: boolean;
  /** Larger contents get content packs. */
  readonly packedBytesMax?: number;
  prepare(engine: Engine): Promise<void>;
  follow(engine: Engine, tell: (answered: string) => void): Promise<unknown>;
}

export function atEachStep(name: string, work: Work, stride: number, then: (stopped: Stopped) => Promise<void>): void {
  test(name, { timeout: 1_800_000 }, async (t) => {
    // The timers of replicas do not keep a process alive.
    using _alive = setInterval(() => undefined, 1000);
    for (let step = IS_FULL ? 1 : 1 + (RUN_SEED % stride), tried = 0; ; step += IS_FULL ? 1 : stride, tried++) {
      using site = new Site(work.isJournaling, work.packedBytesMax);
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
        // TAP, which the tests of planted bugs read, leaves out causes.
        throw new Error(`stopped before step ${step}: ${call}\n${cause}`, { cause });
      } finally {
        await resume(failure("EIO", "the test is over"));
      }
    }
  });
}
