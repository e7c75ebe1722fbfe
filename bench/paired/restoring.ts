import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafefileClient } from "@safefile/client";
import { run } from "../contenders/job.js";
import { assertSame, type Served } from "../trees/served.js";

const WRITERS = 4;
const PAUSE_MS = 10;
const WRITE_BYTES = 4096;

/** What other writers have met during one restore. */
export interface Beside {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly slowestMs: number;
  readonly restoreMs: number;
}

/** Loses the directory `tree`, which equals `source`, and restores it while some callers overwrite files elsewhere. */
export async function restoreBesideWriters(served: Served, client: SafefileClient, source: string): Promise<Beside> {
  const asOf = new Date().toISOString();
  await run({ command: ["rm", "-r", `${served.volume}/tree`] });
  const write = (writer: number) => client.write(`writers/${writer}`, randomBytes(WRITE_BYTES));
  const writers = Array.from({ length: WRITERS }, (_, writer) => writer);
  await Promise.all(writers.map(write));
  await served.settle();
  const latenciesMs: number[] = [];
  let isOver = false;
  const keepWriting = async (writer: number): Promise<void> => {
    for (; !isOver; await sleep(PAUSE_MS)) {
      const startMs = performance.now();
      await write(writer);
      latenciesMs.push(performance.now() - startMs);
    }
  };
  const restoring = served.run("restore", "tree", "--tree", "--as-of", asOf).finally(() => {
    isOver = true;
  });
  const [{ seconds }] = await Promise.all([restoring, ...writers.map(keepWriting)]);
  await assertSame(source, `${served.volume}/tree`);
  latenciesMs.sort((left, right) => left - right);
  const at = (share: number): number => latenciesMs[Math.ceil(share * latenciesMs.length) - 1] as number;
  return { p50Ms: at(0.5), p99Ms: at(0.99), slowestMs: at(1), restoreMs: 1000 * seconds };
}
