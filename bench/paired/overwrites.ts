import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { createInterface } from "node:readline";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { tempVolume } from "../../test/support/volume.js";
import { unary } from "../contenders/safefile.js";
import { median, Worker } from "../load.js";
import { processorUs } from "../processor-time.js";
import { checkoutOf, OWN_CHECKOUT } from "./checkout.js";

/** The most that an overwrite should cost, as a share of the processor time of 0.8.0. */
const GOAL = 0.85;
/** V8 compiles a replica's code during its first writes, so both versions make the same number before the rounds. */
const WARM_UP_WRITES = 2_000;
const ROUND_MS = 1_000;
/** The number of files is no multiple of three, so the replicas take turns on each. */
const LOAD = { workload: "write", paths: 200, sizeBytes: 1024, concurrency: 16, ms: ROUND_MS } as const;

async function startReplica(cleanup: Cleanup, top: string, volume: string, redis: string) {
  const main = path.join(top, "dist/services/server/main.js");
  const child = spawn(process.execPath, [main, volume, "--listen", "127.0.0.1:0", "--redis", redis], {
    cwd: await tempVolume(cleanup),
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  cleanup.defer(async () => void (child.kill() && (await exited)));
  const ready = Promise.withResolvers<string | undefined>();
  createInterface(child.stdout)
    .on("line", (line) => line.includes('"msg":"ready"') && ready.resolve(JSON.parse(line).address))
    .on("close", () => ready.resolve(undefined));
  const address = await ready.promise;
  if (!address) throw new Error(`A replica of ${top} did not start. Is that checkout built?`);
  const client = new SafefileClient({ address });
  cleanup.defer(() => client.close());
  return { pid: child.pid as number, client };
}

/** Starts and warms up the replicas of one checkout. The result runs a round, and gives the µs of one overwrite. */
async function startSide(cleanup: Cleanup, top: string, count: number) {
  const volume = await tempVolume(cleanup);
  const redis = await startRedis({ cleanup });
  const replicas = await Promise.all(
    Array.from({ length: count }, () => startReplica(cleanup, top, volume, redis.url)),
  );
  const worker = new Worker(unary(replicas.map(({ client }) => client)));
  const spentUs = (): number => [redis, ...replicas].reduce((sum, { pid }) => sum + processorUs(pid), 0);
  await worker.run({ ...LOAD, count: WARM_UP_WRITES * count });
  return async (concurrency: number): Promise<number> => {
    const [beforeUs, startMs] = [spentUs(), performance.now()];
    const { perSecond } = await worker.run({ ...LOAD, concurrency });
    return (spentUs() - beforeUs) / ((perSecond * (performance.now() - startMs)) / 1000);
  };
}

/**
 * Overwrites small files with both versions at the same moment, since the speed of a shared machine drifts. Prints the
 * processor time of the replicas and their Redis for one overwrite.
 */
export async function compareOverwrites(cleanup: Cleanup, against: string, rounds: number): Promise<void> {
  const tops = [OWN_CHECKOUT, await checkoutOf(against)];
  console.log(`µs of replicas and Redis: this / ${against} = median ratio of the rounds (range)`);
  for (const count of (process.env.REPLICAS ?? "1,3").split(",").map(Number)) {
    const running = new Cleanup();
    cleanup.defer(() => running.end());
    const sides = await Promise.all(tops.map((top) => startSide(running, top, count)));
    for (const callers of count === 1 ? [1, LOAD.concurrency] : [LOAD.concurrency]) {
      const pairs: number[][] = [];
      while (pairs.length < rounds) pairs.push(await Promise.all(sides.map((round) => round(callers))));
      const [own, other] = [0, 1].map((side) => median(pairs.map((pair) => pair[side]!)).toFixed(0));
      const ratios = pairs.map(([left, right]) => left! / right!);
      const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((x) => x.toFixed(2));
      console.log(
        `replicas ${count}, callers ${callers}: ${own} / ${other} = ${middle} (${least} to ${most}), goal ${GOAL}`,
      );
    }
    await running.end();
  }
}
