/**
 * Measures what metrics and traces at the default sampling cost: durable overwrites of 4 KiB at a replica that exports
 * both over OTLP, and at one that exports nothing. They take turns, so that other load on the machine meets both.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Cleanup } from "../../test/support/cleanup.js";
import { startOtlpSink } from "../../test/support/otlp.js";
import { startWorld } from "../../test/support/world.js";
import { unary } from "../contenders/safefile.js";
import { Worker } from "../load.js";

const ROUNDS = Number(process.env.ROUNDS ?? 15);
const ROUND_MS = 2_000;
const WARM_MS = 15_000;
const LOAD = { workload: "write", concurrency: 64, paths: 1_000, sizeBytes: 4096 } as const;

/** User and system time of a process; the kernel counts both in hundredths of a second. */
function processorUs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10_000;
}

function spread(values: readonly number[], digits: number): string {
  const sorted = values.toSorted((left, right) => left - right);
  const [low, median, high] = [0.25, 0.5, 0.75].map((at) => sorted[Math.floor(at * sorted.length)]!.toFixed(digits));
  return `${median} (quartiles ${low} to ${high})`;
}

const cleanup = new Cleanup();

async function contender(env: Record<string, string>) {
  const { client, replica } = await startWorld(cleanup, env);
  const worker = new Worker(unary([client]));
  await worker.run({ ...LOAD, ms: WARM_MS });
  const rates: number[] = [];
  const costsUs: number[] = [];
  const round = async (): Promise<void> => {
    const beforeUs = processorUs(replica.pid);
    const startMs = performance.now();
    const { perSecond } = await worker.run({ ...LOAD, ms: ROUND_MS });
    rates.push(perSecond);
    costsUs.push((processorUs(replica.pid) - beforeUs) / ((perSecond * (performance.now() - startMs)) / 1000));
  };
  return { rates, costsUs, round };
}

try {
  const sink = await startOtlpSink({ cleanup });
  const { OTEL_TRACES_SAMPLER: _default, ...exporting } = sink.env;
  const off = await contender({});
  // Exports are more frequent than by default, so that each round pays for its own.
  const often = {
    OTEL_BSP_SCHEDULE_DELAY: "1000",
    OTEL_METRIC_EXPORT_INTERVAL: "5000",
    OTEL_METRIC_EXPORT_TIMEOUT: "5000",
  };
  const on = await contender({ ...exporting, ...often, OTEL_METRICS_EXPORTER: "otlp" });
  for (let round = 0; round < ROUNDS; round++) for (const each of round % 2 ? [on, off] : [off, on]) await each.round();
  assert(sink.spans().length > 0 && sink.bodies().some((body) => body.includes("safefile.operation.duration")));
  for (const [title, key] of [
    ["overwrites a second", "rates"],
    ["µs of the replica's processor time for each", "costsUs"],
  ] as const) {
    const ratios = on[key].map((value, at) => value / off[key][at]!);
    process.stdout.write(
      `${title}\n  without ${spread(off[key], 0)}\n  with    ${spread(on[key], 0)}\n  ratio   ${spread(ratios, 2)}\n`,
    );
  }
} finally {
  await cleanup.end();
}
