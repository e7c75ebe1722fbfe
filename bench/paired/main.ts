/**
 * Compares this replica with the one that AGAINST names: `plain`, which lacks the direct gRPC path, or a released version.
 * Both take the same load in turns, in ROUNDS (7) pairs. WORKLOADS (write,read,stat) chooses the calls.
 */
import { SafefileClient } from "@safefile/client";
import { releasedVersion } from "../../test/redis/first-version.js";
import { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import { tempVolume } from "../../test/support/volume.js";
import { unary } from "../contenders/safefile.js";
import { type Load, median, Worker } from "../load.js";
import { processorUs } from "../processor-time.js";

const ROUNDS = Number(process.env.ROUNDS ?? 7);
const ROUND_MS = 1_000;
const WARM_UP_MS = 5_000;
const FILES = { paths: 64, sizeBytes: 1024 };

interface Round {
  readonly perSecond: number;
  /** The processor time of the replica alone, for one call. */
  readonly callUs: number;
}

async function start(cleanup: Cleanup, main?: string): Promise<(load: Load) => Promise<Round>> {
  const [volume, redis] = [await tempVolume(cleanup), await startRedis({ cleanup })];
  const { address, pid } = await startReplica({ cleanup, volume, redis: [redis.url], ...(main && { main }) });
  const client = new SafefileClient({ address });
  cleanup.defer(() => client.close());
  const worker = new Worker(unary([client]));
  return async (load) => {
    const [startUs, startMs] = [processorUs(pid), performance.now()];
    const { perSecond } = await worker.run(load);
    return { perSecond, callUs: (processorUs(pid) - startUs) / ((perSecond * (performance.now() - startMs)) / 1000) };
  };
}

function summary(pairs: readonly (readonly [Round, Round])[], figure: keyof Round): string {
  const [own, other] = [0, 1].map((side) => Math.round(median(pairs.map((pair) => pair[side]?.[figure] ?? 0))));
  const ratios = pairs.map(([left, right]) => left[figure] / right[figure]);
  const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((x) => x.toFixed(2));
  return `${own} / ${other} = ${middle} (${least} to ${most})`;
}

async function compare(cleanup: Cleanup): Promise<void> {
  const { AGAINST: against = "", WORKLOADS: workloads = "write,read,stat" } = process.env;
  const isReleased = against === "0.1.0" || against === "0.2.0" || against === "0.3.0";
  const main = isReleased
    ? await releasedVersion(cleanup, against)
    : against === "plain" && "bench/paired/plain-replica.js";
  if (!main) throw new Error("AGAINST must be plain, 0.1.0, 0.2.0 or 0.3.0. A version needs the git history.");
  const [own, other] = await Promise.all([start(cleanup), start(cleanup, main)]);
  console.log(`call, callers: this / ${against} = median ratio of the pairs (range)`);
  for (const workload of workloads.split(",") as Load["workload"][]) {
    await Promise.all([own, other].map((run) => run({ ...FILES, workload, concurrency: 16, ms: WARM_UP_MS })));
    for (const concurrency of [1, 16]) {
      const load = { ...FILES, workload, concurrency, ms: ROUND_MS };
      const pairs: [Round, Round][] = [];
      for (let round = 0; round < ROUNDS; round++) {
        // Each goes first in every other round, so that a drift of the machine favours neither.
        const early = round % 2 === 0 ? undefined : await other(load);
        pairs.push([await own(load), early ?? (await other(load))]);
      }
      console.log(
        `${workload}, ${concurrency}: µs ${summary(pairs, "callUs")}; per second ${summary(pairs, "perSecond")}`,
      );
    }
  }
}

const cleanup = new Cleanup();
await compare(cleanup).finally(() => cleanup.end());
