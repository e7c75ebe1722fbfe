/** What a caller that sends ten times its limit does to the latency of another one. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { parentPort, Worker, workerData } from "node:worker_threads";
import { isReason, SafefileClient } from "@safefile/client";
import { clientOf } from "../../test/monitoring/audit/events.js";
import { Guarded } from "../../test/system/guarded.js";
import { contentOf } from "../contender.js";
import { median } from "../load.js";
import { digits } from "../report.js";
import type { Measure } from "./figure.js";

const LIMIT = 50;
const OTHERS = ["a", "b", "c", "d"];
const OTHERS_PER_SECOND = 25;
const ROUNDS = 15;
const WARM_ROUNDS = 3;
const ROUND_MS = 2_000;

/** Writes at random moments, whatever the answers take. Returns the latency of each write, or NaN for a refused one. */
function send(client: SafefileClient, name: string, perSecond: number): Promise<number[]> {
  const write = async (_: unknown, at: number): Promise<number> => {
    await sleep(((at + Math.random()) * 1_000) / perSecond);
    const startMs = performance.now();
    try {
      await client.write(`${name}/${at % LIMIT}`, contentOf(4_096));
      return performance.now() - startMs;
    } catch (error) {
      if (OTHERS.includes(name) || !isReason(error, "LIMIT_EXCEEDED")) throw error;
      return Number.NaN;
    }
  };
  return Promise.all(Array.from({ length: (perSecond * ROUND_MS) / 1_000 }, write));
}

// The greedy caller has a thread of its own. Otherwise the others would wait for its client, and not for the replica.
if (parentPort) {
  const client = new SafefileClient({ address: workerData as string, token: "greedy" });
  parentPort.on("message", async (perSecond: number) =>
    parentPort?.postMessage(await send(client, "greedy", perSecond)),
  );
}

export const callerLimits: Measure = async (cleanup) => {
  const callers = Object.fromEntries(["greedy", ...OTHERS].map((name) => [name, []]));
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", callers);
  const replica = await guarded.start({ callerCallsPerSecondMax: LIMIT });
  const greedy = new Worker(new URL(import.meta.url), { workerData: replica.address });
  cleanup.defer(() => greedy.terminate());
  const others = OTHERS.map((name) => ({ name, client: clientOf(cleanup, replica, name) }));
  const p99Ms = async (factor: number): Promise<number> => {
    greedy.postMessage(factor * LIMIT);
    const sent = others.map(({ name, client }) => send(client, name, OTHERS_PER_SECOND));
    const [, ...latencies] = await Promise.all([once(greedy, "message"), ...sent]);
    const sorted = latencies.flat().sort((left, right) => left - right);
    return sorted[Math.ceil(0.99 * sorted.length) - 1] as number;
  };
  const rounds: { within: number; beyond: number }[] = [];
  while (rounds.length < WARM_ROUNDS + ROUNDS) rounds.push({ within: await p99Ms(1), beyond: await p99Ms(10) });
  rounds.splice(0, WARM_ROUNDS);
  const ratio = median(rounds.map(({ within, beyond }) => beyond / within));
  const [withinMs, beyondMs] = [median(rounds.map(({ within }) => within)), median(rounds.map(({ beyond }) => beyond))];
  return [
    {
      what: `p99 of other callers' writes: one caller sends ten times its limit of ${LIMIT} a second, to the same at its limit`,
      value: `${digits(ratio)} × (${digits(beyondMs)} to ${digits(withinMs)} ms)`,
    },
  ];
};
