/**
 * Two volumes at rest, one with ten times the paths of the other: what a replica pays for paths that it does not touch.
 */
import assert from "node:assert/strict";
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient } from "@safefile/client";
import { Redis } from "ioredis";
import { listOf } from "../../test/history/packs/fixture.js";
import type { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { type Replica, startReplica } from "../../test/support/replica.js";
import { bytesIn } from "../contenders/job.js";
import { median } from "../load.js";
import { processorUs } from "../processor-time.js";
import type { Figure, Measure } from "./figure.js";
import { generate } from "./generated.js";
import { usedBytes } from "./revisions.js";

const PATHS = Number(process.env.SAFEFILE_BENCH_PATHS ?? 1_000_000);
const ROUNDS = 5;
const MiB = 1024 * 1024;
/**
 * Ten files make a directory. Only those of so many directories, spread over the volume, are live: no others are
 * touched.
 */
const LIVE_DIRECTORIES = 500;
const CALLS = 40;
const IDLE_MS = 6_000;
/** A run of compaction and retention every second, in the place of every five minutes. */
const IDLE = { compactMs: 1_000 };
const SETTINGS = { indexBytesMax: 16 * MiB, compactMs: 86_400_000 };

const directoryOf = (number: number): string => `projects/${number % 97}/${number}`;

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

class Site {
  /** By what was measured: one number from each round. */
  readonly found = new Map<string, number[]>();
  private used = 0;

  private constructor(
    private readonly cleanup: Cleanup,
    readonly volume: string,
    readonly paths: number,
    private readonly url: string,
    private readonly redis: Redis,
  ) {}

  static async make(cleanup: Cleanup, directory: string, paths: number): Promise<Site> {
    const volume = path.join(directory, `${paths}`);
    mkdirSync(volume);
    const stride = paths / 10 / LIVE_DIRECTORIES;
    await generate(volume, {
      changes: paths,
      pathOf: (sequence) => `${directoryOf(Math.floor((sequence - 1) / 10))}/file-${(sequence - 1) % 10}.txt`,
      live(file, bytes) {
        if (Number(file.split("/")[2]) % stride !== 0) return undefined;
        const at = path.join(volume, file);
        mkdirSync(path.dirname(at), { recursive: true });
        writeFileSync(at, bytes, { mode: 0o644 });
        const { ino, mtimeNs } = statSync(at, { bigint: true });
        return { inode: ino, mtimeNs };
      },
    });
    const { url } = await startRedis({ cleanup });
    const redis = new Redis(url);
    cleanup.defer(() => redis.disconnect());
    return new Site(cleanup, volume, paths, url, redis);
  }

  note(what: string, value: number): void {
    this.found.set(what, [...(this.found.get(what) ?? []), value]);
  }

  /** A live directory that no call has touched yet. */
  private nextDirectory(): string {
    const at = (this.used++ * 211) % LIVE_DIRECTORIES;
    return directoryOf((at * this.paths) / 10 / LIVE_DIRECTORIES);
  }

  async serving(config: object, work: (replica: Replica, client: SafefileClient) => Promise<void>): Promise<void> {
    const { cleanup, volume, url } = this;
    const replica = await startReplica({ cleanup, volume, redis: [url], config: { ...SETTINGS, ...config } });
    const client = new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } });
    await work(replica, client).finally(() => client.close());
    await replica.stop();
  }

  /** Lets the first replica merge the head tables, and fill Redis up to its budget. */
  async settle(): Promise<void> {
    await this.serving({}, async (replica, client) => {
      await client.applyRetention();
      const [counts] = await this.redis.keys("*:counts");
      assert(counts, "the index has no counts");
      // The next replica would begin the refill again, and not be idle.
      while (await this.redis.hexists(counts, "refill")) await sleep(250);
      assert.doesNotMatch(replica.logs(), /"level":[45]0/);
    });
    const control = path.join(this.volume, ".safefile");
    this.note("memory of Redis, with a budget of 16 MiB (MiB)", (await usedBytes(this.redis)) / MiB);
    this.note(
      "packs and head tables, with 45 bytes of content (bytes a path)",
      (await bytesIn(`${control}/history`)) / this.paths,
    );
    this.note("inodes below .safefile", (await readdir(control, { recursive: true })).length);
  }

  async atRest(): Promise<void> {
    const startMs = performance.now();
    await this.serving(IDLE, async (replica) => {
      const { pid } = replica;
      this.note("start of a replica (ms)", performance.now() - startMs);
      await sleep(2 * IDLE.compactMs);
      const beforeUs = processorUs(pid);
      await sleep(IDLE_MS);
      this.note(
        "idle processor time, with compaction every second (ms a second)",
        (processorUs(pid) - beforeUs) / IDLE_MS,
      );
      const kiB = /^VmRSS:\s+(\d+) kB$/m.exec(await readFile(`/proc/${pid}/status`, "utf8"))?.[1];
      this.note("its memory (MiB)", Number(kiB) / 1024);
      assert.doesNotMatch(replica.logs(), /"level":[45]0/);
    });
  }

  async calls(client: SafefileClient): Promise<void> {
    const each = async (what: string, count: number, call: (directory: string) => Promise<unknown>): Promise<void> => {
      const times: number[] = [];
      for (let at = 0; at < count; at++) times.push(await timed(() => call(this.nextDirectory())));
      this.note(what, median(times));
    };
    await each("write to a cold path (ms)", CALLS, async (directory) => {
      const { revision } = await client.write(`${directory}/file-3.txt`, Buffer.from("new"));
      assert.equal(revision?.revision, 2n);
    });
    await each("log of a cold path (ms)", CALLS, async (directory) => {
      assert.equal((await listOf(client.revisions(`${directory}/file-3.txt`))).length, 1);
    });
    const restores: number[] = [];
    for (let at = 0; at < 5; at++) restores.push(await this.restore(client, this.nextDirectory()));
    this.note("restore of ten files (ms)", median(restores));
  }

  private async restore(client: SafefileClient, directory: string): Promise<number> {
    const asOf = new Date(Date.now() - 3_600_000);
    await client.remove(directory, { recursive: true });
    return await timed(async () => {
      const { restoreId } = await client.startRestore(directory, { tree: true, asOf });
      let done = 0n;
      for await (const { event } of client.watchRestore(restoreId))
        if (event.case === "progress") done = event.value.filesRestored;
      assert.equal(done, 10n);
    });
  }

  async lossOfRedis(client: SafefileClient): Promise<void> {
    await client.applyRetention({ path: directoryOf(0) });
    await this.redis.flushall("ASYNC");
    const write = () => client.write("after the loss", Buffer.from("x")).catch(() => undefined);
    const ms = await timed(async () => {
      while (!(await write())) await sleep(2);
    });
    this.note("pause of changes after a loss of Redis (ms)", ms);
  }
}

export const scale: Measure = async (cleanup, directory) => {
  const sites = [await Site.make(cleanup, directory, PATHS / 10), await Site.make(cleanup, directory, PATHS)] as const;
  for (const site of sites) await site.settle();
  for (let round = 0; round < 3; round++) for (const site of sites) await site.atRest();
  const [small, large] = sites;
  await small.serving({}, (_, first) =>
    large.serving({}, async (_, second) => {
      for (let round = 0; round < ROUNDS; round++) await small.calls(first).then(() => large.calls(second));
    }),
  );
  // One at a time, because a replica refills Redis afterwards.
  for (const site of sites)
    await site.serving({}, async (_, client) => {
      for (let round = 0; round < ROUNDS; round++) await site.lossOfRedis(client);
    });
  const shown = (value: number): string => value.toFixed(value < 20 ? 1 : 0);
  const figures = [...small.found.keys()].map((what): Figure => {
    const [less, more] = sites.map(({ found }) => median(found.get(what) ?? [])) as [number, number];
    return { what, value: `${shown(less)} / ${shown(more)} = ${(more / less).toFixed(2)} times` };
  });
  return [
    { what: "generated paths", value: sites.map(({ paths }) => paths.toLocaleString("en")).join(" / ") },
    ...figures,
  ];
};
