/** Runs a target in a thread of its own, so that a parser that hangs is noticed, too. */
import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { Rng } from "../locks/leases/rng.js";
import { Cleanup } from "../support/cleanup.js";
import type { FuzzTarget } from "./target.js";

export const TARGETS: Readonly<Record<string, () => Promise<FuzzTarget>>> = {
  tar: async () => (await import("./tar.js")).tarTarget,
  pack: async () => (await import("./pack.js")).packTarget,
  journal: async () => (await import("./journal.js")).journalTarget,
  glob: async () => (await import("./glob.js")).globTarget,
  "page-token": async () => (await import("./page-token.js")).pageTokenTarget,
};

/** An input that takes this long counts as a hang. Sound ones take milliseconds. */
const HANG_MS = 20_000;

export interface FuzzRun {
  readonly target: string;
  /** Each input has a seed of its own, from this one on. */
  readonly from: number;
  readonly inputs: number;
  readonly msMax: number;
}

/** Returns how many inputs were taken and refused. Rejects with the seed of the first that crashes or hangs. */
export async function fuzz(run: FuzzRun): Promise<Record<string, number>> {
  /** The seed of the input under way; 0 before the first and after the last. */
  const current = new Float64Array(new SharedArrayBuffer(8));
  const worker = new Worker(new URL(import.meta.url), { workerData: { run, current } });
  const hung = Promise.withResolvers<never>();
  let seen = 0;
  const watch = setInterval(() => {
    if (seen !== 0 && current[0] === seen) hung.reject(new Error(`${run.target}: seed ${seen} hangs`));
    seen = current[0] as number;
  }, HANG_MS);
  try {
    return (await Promise.race([once(worker, "message"), hung.promise]))[0];
  } finally {
    clearInterval(watch);
    await worker.terminate();
  }
}

async function work({ target, from, inputs, msMax }: FuzzRun, current: Float64Array): Promise<Record<string, number>> {
  const cleanup = new Cleanup();
  try {
    const trial = await (await TARGETS[target]!())(cleanup);
    const counts: Record<string, number> = {};
    const untilMs = performance.now() + msMax;
    for (let seed = from; seed < from + inputs && performance.now() < untilMs; seed++) {
      current[0] = seed;
      const result = await trial(new Rng(seed)).catch((error: Error) => {
        throw new Error(`${target}: seed ${seed} fails: ${error.stack}`);
      });
      counts[result] = (counts[result] ?? 0) + 1;
    }
    return counts;
  } finally {
    current[0] = 0;
    await cleanup.end();
  }
}

if (!isMainThread && workerData?.run) parentPort?.postMessage(await work(workerData.run, workerData.current));
