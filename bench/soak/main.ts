/**
 * `make soak`: a mixed load on three replicas, one of which is killed every minute. All answers are checked in the end.
 */

import { rmSync } from "node:fs";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Rng } from "../../test/locks/leases/rng.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { publish } from "../results.js";
import { Cluster } from "./cluster.js";
import { describeEnd } from "./evidence.js";
import { figureOf } from "./figure.js";
import { budgetGoal, growthGoal, mirrorGoal, snapshotGoal } from "./goals.js";
import { credentialsOf } from "./guards.js";
import { KINDS } from "./meter.js";
import { Programs } from "./programs.js";
import { Protection } from "./protection.js";
import { READING_MS, Recording } from "./recording.js";
import { figureNameOf, sectionOf } from "./section.js";
import { settingsFrom, showsGrowth, workerNamesOf } from "./settings.js";
import { growthOf } from "./store-size.js";
import { judge } from "./verdict.js";
import { Watcher } from "./watcher.js";
import type { Order } from "./worker.js";
import { WorkerPool } from "./worker-pool.js";

const PROCESSES = 2;
const READINGS_A_LINE = 6;

const settings = settingsFrom(process.env);
const { minutes, killSeconds, seed, retentionMs, callsPerSecond } = settings;
const hasRetention = Number.isFinite(retentionMs);
process.stderr.write(`soak: MINUTES=${minutes} KILL_SECONDS=${killSeconds} SEED=${seed}\n`);
const untilMs = minutes * 60_000;

const cleanup = new Cleanup();
const base = await mkdtemp(path.join(process.env.SAFEFILE_BENCH_DIR ?? tmpdir(), "safefile-soak-"));
const books = path.join(base, "books");
await mkdir(books);
const recording = new Recording();

async function run(cluster: Cluster): Promise<void> {
  const { addresses, clients, volume, keys } = cluster;
  const names = workerNamesOf(settings);
  for (const directory of ["shared", ...names.map((name) => `own/${name}`)]) await clients[0]?.makeDirectory(directory);
  if (hasRetention) await clients[0]?.setRetention([{ keepWithin: { seconds: BigInt(retentionMs / 1_000) } }]);
  const watcher = await Watcher.start(addresses, credentialsOf(keys, "admin"), hasRetention);
  cleanup.defer(() => watcher.end());

  const startMs = Date.now();
  const now = (): number => Date.now() - startMs;
  const orders = Array.from({ length: PROCESSES }, (_, at): Order => {
    const workers = names.filter((_, index) => index % PROCESSES === at);
    const callMs = (1_000 * names.length) / callsPerSecond;
    return {
      name: `load-${at}`,
      workers,
      addresses,
      keys,
      seed,
      books,
      startMs,
      readingMs: READING_MS,
      retentionMs,
      callMs,
    };
  });
  const pool = WorkerPool.start(cleanup, orders, (reading, at) => recording.hear(reading, at));
  const protection = new Protection(settings, cluster, pool, watcher);
  const programs = settings.isProduction ? new Programs(cluster, seed) : undefined;
  const stop = AbortSignal.timeout(Math.ceil(untilMs));
  const beside = Promise.all([protection.run(stop), programs?.run(stop)]);
  const never = new Promise<never>(() => undefined);
  const failed = Promise.race([pool.failed, watcher.failed, cluster.failed, beside.then(() => never)]);

  const measureAll = async (): Promise<void> => {
    for (let at = 0; at * READING_MS <= untilMs; at++) {
      await sleep(Math.max(0, at * READING_MS - now()));
      recording.usages.push(await cluster.usage(now()));
      if (at > 0 && at % READINGS_A_LINE === 0) process.stderr.write(progress(now()));
    }
  };
  const killing = cluster.killAll(new Rng(seed), killSeconds * 1_000, untilMs, now, (kill) =>
    recording.kills.push(kill),
  );
  await Promise.race([Promise.all([measureAll(), killing, sleep(untilMs)]), failed]);
  const [worked] = await Promise.race([Promise.all([pool.stop(), beside]), failed]);
  const otherHeads = await Promise.race([programs?.judge(), failed]);
  const dues = [...worked, ...(protection.outsider?.dues ?? [])];
  const pictures = protection.snapshotter?.pictures ?? [];
  process.stderr.write(`${progress(now())}comparing ${dues.length} paths with their histories\n`);
  const judged = await Promise.race([
    judge({ clients, volume, dues, otherHeads, pictures, watcher, rng: new Rng(seed), retentionMs }),
    failed,
  ]);
  process.stderr.write(`${(now() / 60_000).toFixed(1)} min: compared ${judged.revisions} revisions\n`);
  await Promise.race([protection.judge(judged.heads), failed]);
  await writeFile(new URL(`../../../bench/${figureNameOf(settings)}`, import.meta.url), figureOf(recording));
  const snapshots = protection.snapshotter?.calls.map(({ fromMs, toMs }) => ({
    fromMs: fromMs - startMs,
    toMs: toMs - startMs,
  }));
  const { drill, outsider } = protection;
  const goals = [
    budgetGoal(await cluster.highestMb()),
    growthGoal(recording.usages),
    ...(snapshots ? [snapshotGoal(snapshots, recording.kills)] : []),
    ...(drill ? [mirrorGoal(drill.sentBytes, recording.writtenBytes + (outsider?.writtenBytes ?? 0))] : []),
  ];
  await publish(await sectionOf(settings, recording, judged, watcher, protection, programs, volume, goals));
  const missed = goals.filter(({ isMet }) => isMet === false);
  if (missed.length > 0) throw new Error(missed.map(({ what, found }) => `missed: ${what}; ${found}`).join("\n"));
  if (showsGrowth(settings) && !growthOf(recording.usages, retentionMs).every(({ isFlat }) => isFlat))
    throw new Error("the store has grown in spite of its retention");
}

function progress(atMs: number): string {
  const { all, kills, usages } = recording;
  const calls = KINDS.map((kind) => `${kind} ${all[kind].count} (p99 ${all[kind].percentileMs(99).toFixed(0)} ms)`);
  const memory = usages.at(-1)?.residentMb.map((mb) => mb?.toFixed(0) ?? "–");
  const store = `store ${usages.at(-1)?.storeMb.toFixed(1)} MiB, packs ${usages.at(-1)?.packsMb.toFixed(2)} MiB`;
  return `${(atMs / 60_000).toFixed(1)} min: ${calls.join(", ")}; ${kills.length} kills, ${memory?.join(" ")} MiB; ${store}\n`;
}

try {
  const cluster = await Cluster.start(cleanup, base, settings);
  // An hour leaves gigabytes behind, so they are removed even if the run is interrupted, after all processes have
  // ended. The data of a failed run stays.
  let isKept = false;
  process.once("exit", () => isKept || rmSync(base, { recursive: true, force: true, maxRetries: 10 }));
  try {
    await run(cluster);
  } catch (error) {
    isKept = true;
    process.exitCode = 1;
    process.stdout.write(await describeEnd(error, books, cluster.clients.at(-1)!));
    await cluster.keepLogs(base);
    process.stdout.write(
      `${progress(recording.usages.at(-1)?.atMs ?? 0)}SEED=${seed}; everything is kept in ${base}\n`,
    );
  }
} finally {
  await cleanup.end();
}
// Something may still wait for a process that is gone.
process.exit();
