/**
 * Compares this replica with the one that AGAINST names: `plain`, which lacks the direct gRPC path, or a released
 * version. Both take the same load in turns, in ROUNDS (7) pairs. WORKLOADS (write,read,stat) chooses the calls. The
 * workload `restore` gives the latency of other writers while a lost tree of FILES (8000) files is restored, and
 * `trees` times the commands on a tree of that size. `create` writes a new file with each call.
 *
 * WORKLOADS=processor runs alone: see processor.ts. AGAINST may then be the directory of a built checkout, TREE a
 * directory to use as the tree, and ROWS a list of rows.
 *
 * WORKLOADS=overwrite runs alone, too, with the same AGAINST: see overwrites.ts. REPLICAS (1,3) chooses its cases.
 */

import { SafefileClient } from "@safefile/client";
import { COMMITS, releasedVersion } from "../../test/redis/first-version.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import { tempVolume } from "../../test/support/volume.js";
import { unary } from "../contenders/safefile.js";
import { type Load, median, Worker } from "../load.js";
import { processorUs } from "../processor-time.js";
import { digits } from "../report.js";
import { FILES_USUAL, RealTree } from "../trees/real-tree.js";
import { type RowName, rowOf } from "../trees/rows.js";
import { Served } from "../trees/served.js";
import { TreeRound } from "../trees/tree-round.js";
import { compareOverwrites } from "./overwrites.js";
import { compareProcessorTime } from "./processor.js";
import { restoreBesideWriters } from "./restoring.js";

const ROUNDS = Number(process.env.ROUNDS ?? 7);
const ROUND_MS = 1_000;
const WARM_UP_MS = 5_000;
const TREE_FILES = Number(process.env.FILES || FILES_USUAL);
const TREE_ROWS: readonly RowName[] = ["sync", "capture", "get", "export", "cp", "restore", "mv", "deploy"];
const FILES = { paths: 64, sizeBytes: 1024 };

interface Round {
  readonly perSecond: number;
  /** The processor time of the replica alone, for one call. */
  readonly callUs: number;
}

interface Side {
  readonly served: Served;
  readonly client: SafefileClient;
  run(load: Load): Promise<Round>;
}

async function start(cleanup: Cleanup, main?: string): Promise<Side> {
  const volume = await tempVolume(cleanup);
  const redis = await startRedis({ cleanup });
  const { address, pid } = await startReplica({ cleanup, volume, redis: [redis.url], ...(main && { main }) });
  const client = new SafefileClient({ address });
  cleanup.defer(() => client.close());
  const worker = new Worker(unary([client]));
  const run = async (load: Load): Promise<Round> => {
    const startUs = processorUs(pid);
    const startMs = performance.now();
    const { perSecond } = await worker.run(load);
    return { perSecond, callUs: (processorUs(pid) - startUs) / ((perSecond * (performance.now() - startMs)) / 1000) };
  };
  return { served: new Served(volume, { address, pid }), client, run };
}

type Pair<Each> = readonly [own: Each, other: Each];

async function pairsOf<Found>(
  [own, other]: Pair<Side>,
  measure: (side: Side) => Promise<Found>,
): Promise<Pair<Found>[]> {
  const pairs: Pair<Found>[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    // Each goes first in every other round, so that a drift of the machine favours neither.
    const early = round % 2 === 0 ? undefined : await measure(other);
    pairs.push([await measure(own), early ?? (await measure(other))]);
  }
  return pairs;
}

function summary<Name extends string>(pairs: readonly Pair<Record<Name, number>>[], figure: Name): string {
  const [own, other] = [0, 1].map((side) => digits(median(pairs.map((pair) => pair[side]?.[figure] ?? 0))));
  const ratios = pairs.map(([left, right]) => left[figure] / right[figure]);
  const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((x) => x.toFixed(2));
  return `${own} / ${other} = ${middle} (${least} to ${most})`;
}

async function compareCalls(sides: Pair<Side>, workload: Load["workload"] | "create"): Promise<void> {
  const load =
    workload === "create" ? ({ ...FILES, workload: "write", paths: "new" } as const) : { ...FILES, workload };
  await Promise.all(sides.map(({ run }) => run({ ...load, concurrency: 16, ms: WARM_UP_MS })));
  for (const concurrency of [1, 16]) {
    const pairs = await pairsOf(sides, ({ run }) => run({ ...load, concurrency, ms: ROUND_MS }));
    console.log(
      `${workload}, ${concurrency}: µs ${summary(pairs, "callUs")}; per second ${summary(pairs, "perSecond")}`,
    );
  }
}

async function compareRestores(cleanup: Cleanup, sides: Pair<Side>): Promise<void> {
  const source = await tempVolume(cleanup);
  new RealTree().write(source, TREE_FILES);
  await Promise.all(sides.map(({ served }) => served.run("sync", source, "tree")));
  await Promise.all(sides.map(({ run }) => run({ ...FILES, workload: "write", concurrency: 16, ms: WARM_UP_MS })));
  const pairs = await pairsOf(sides, ({ served, client }) => restoreBesideWriters(served, client, source));
  for (const figure of ["p50Ms", "p99Ms", "slowestMs"] as const)
    console.log(`writes during a restore, ${figure.slice(0, -2)}: ms ${summary(pairs, figure)}`);
  console.log(`that restore: ms ${summary(pairs, "restoreMs")}`);
}

async function compareTrees(cleanup: Cleanup, sides: Pair<Side>): Promise<void> {
  const site = {
    scratch: await tempVolume(cleanup),
    restic: undefined,
    tree: new RealTree(),
    wanted: new Set(TREE_ROWS),
  };
  let count = 0;
  const measure = async ({ served }: Side): Promise<Record<string, number>> => {
    await using round = new TreeRound({ ...site, served }, `round-${count++}`, TREE_FILES);
    await round.commands();
    return Object.fromEntries(Object.entries(round.rows).map(([row, { seconds }]) => [row, seconds]));
  };
  // V8 compiles the code during this round.
  await Promise.all(sides.map(measure));
  const pairs = await pairsOf(sides, measure);
  for (const row of TREE_ROWS) console.log(`${rowOf(row).title}: seconds ${summary(pairs, row)}`);
}

async function compare(cleanup: Cleanup): Promise<void> {
  const { AGAINST: against = "", WORKLOADS: workloads = "write,read,stat" } = process.env;
  if (workloads === "processor") return await compareProcessorTime(cleanup, against, TREE_FILES);
  if (workloads === "overwrite") return await compareOverwrites(cleanup, against, ROUNDS);
  const isReleased = Object.hasOwn(COMMITS, against);
  const main = isReleased
    ? await releasedVersion(cleanup, against as keyof typeof COMMITS)
    : against === "plain" && "bench/paired/plain-replica.js";
  if (!main) throw new Error(`AGAINST must be plain or one of ${Object.keys(COMMITS)}, which needs the git history.`);
  // The other replica is not bundled, so neither is this one.
  const sides = await Promise.all([start(cleanup, "services/main.js"), start(cleanup, main)]);
  console.log(`call, callers: this / ${against} = median ratio of the pairs (range)`);
  for (const workload of workloads.split(","))
    if (workload === "restore") await compareRestores(cleanup, sides);
    else if (workload === "trees") await compareTrees(cleanup, sides);
    else await compareCalls(sides, workload as Load["workload"]);
}

const cleanup = new Cleanup();
await compare(cleanup).finally(() => cleanup.end());
