/** The mistakes of the team "lab". They run in a thread, so that their clients do not delay those of the other team. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { SafefileClient } from "@safefile/client";
import type { TeamsCluster } from "./cluster.js";

const ROUNDS_MAX = 100_000;
const YAML = Array.from({ length: 10_000 }, (_, at) => `- { id: ${at}, host: h${at}.example }\n`).join("");

interface Mistake {
  readonly programs: number;
  readonly hasExpired?: true;
  /** One round of one program. It is repeated at once, also after an error. */
  round(lab: SafefileClient, program: number): Promise<unknown>;
}

export const MISTAKES = {
  "thirty dashboards poll 1,000 files": {
    programs: 30,
    round: (lab) => lab.readTree("lab/status").finally(() => sleep(1_000)),
  },
  "readers give up, and ask again": {
    programs: 8,
    round: (lab) => lab.readTree("lab/status", { signal: AbortSignal.timeout(100) }).finally(() => sleep(100)),
  },
  "two large YAML files take the parsers": {
    programs: 2,
    round: (lab, program) => lab.write(`lab/${program}.yaml`, `${YAML}# ${Math.random()}`).finally(() => sleep(100)),
  },
  "uploads fail halfway": {
    programs: 1,
    round: (lab) =>
      lab.upload("lab/dump", async function* () {
        yield randomBytes(8e6);
        await sleep(200);
        throw new Error("the dump failed");
      }),
  },
  "calls repeat with an expired token": {
    programs: 2,
    hasExpired: true,
    round: (lab) => lab.stat("lab").finally(() => sleep(5)),
  },
} as const satisfies Record<string, Mistake>;
export type MistakeName = keyof typeof MISTAKES;

/** Makes a mistake until disposal. Resolves when the programs have begun. `rounds` counts those that have ended. */
export async function makeMistake({ reach, token }: TeamsCluster, name: MistakeName) {
  const { hasExpired }: Mistake = MISTAKES[name];
  const options = { ...reach, token: await token("lab", hasExpired && -600) };
  const worker = new Worker(new URL(import.meta.url), { workerData: { name, options } });
  await once(worker, "message");
  const mistake = { rounds: 0, [Symbol.asyncDispose]: async () => void (await worker.terminate()) };
  worker.on("message", () => mistake.rounds++);
  return mistake;
}

if (!isMainThread) {
  const { programs, round }: Mistake = MISTAKES[workerData.name as MistakeName];
  const lab = new SafefileClient(workerData.options);
  parentPort?.postMessage("begun");
  await Promise.all(
    Array.from({ length: programs }, async (_, program) => {
      for (let count = 0; count < ROUNDS_MAX; count++) {
        await round(lab, program).catch(() => undefined);
        parentPort?.postMessage("round");
      }
    }),
  );
}
