/** Compares the direct gRPC path with plain grpc-js: two replicas take the same load in turns, in ROUNDS (7) pairs. */
import { SafefileClient } from "@safefile/client";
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
  const [direct, plain] = [0, 1].map((side) => Math.round(median(pairs.map((pair) => pair[side]?.[figure] ?? 0))));
  const ratios = pairs.map(([left, right]) => left[figure] / right[figure]);
  const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((x) => x.toFixed(2));
  return `${direct} / ${plain} = ${middle} (${least} to ${most})`;
}

async function compare(cleanup: Cleanup): Promise<void> {
  const [direct, plain] = await Promise.all([start(cleanup), start(cleanup, "bench/direct/plain-replica.js")]);
  console.log("call, callers: direct / plain = median ratio of the pairs (range)");
  for (const workload of ["write", "read", "stat"] as const) {
    await Promise.all([direct, plain].map((run) => run({ ...FILES, workload, concurrency: 16, ms: WARM_UP_MS })));
    for (const concurrency of [1, 16]) {
      const load = { ...FILES, workload, concurrency, ms: ROUND_MS };
      const pairs: [Round, Round][] = [];
      for (let round = 0; round < ROUNDS; round++) {
        // Each goes first in every other round, so that a drift of the machine favours neither.
        const early = round % 2 === 0 ? undefined : await plain(load);
        pairs.push([await direct(load), early ?? (await plain(load))]);
      }
      console.log(
        `${workload}, ${concurrency}: µs ${summary(pairs, "callUs")}; per second ${summary(pairs, "perSecond")}`,
      );
    }
  }
}

const cleanup = new Cleanup();
await compare(cleanup).finally(() => cleanup.end());
