import { fileURLToPath } from "node:url";
import { getHeapStatistics } from "node:v8";
import { budgetBytesOf } from "./memory/governor.js";

const here = (file: string): URL => new URL(file, import.meta.url);

/** The limit that V8 reports includes the young generation, by default up to this size. */
const YOUNG_BYTES_MAX = 192 * 2 ** 20;

/** Arguments of `node` for a process that moves many buffers. */
export const HEAP_ARGUMENTS: readonly string[] = [
  // By default V8 collects the whole heap after every 64 MiB of new buffers, and a stream allocates several times its
  // own size. With this, buffers count as part of the heap, also towards its limit.
  "--external-memory-accounted-in-global-limit",
  // The heap, with its buffers, may double before V8 collects it. By default it may grow several times as large, which
  // is 200 MiB with 64 uploads. A replica lowers this as its budget fills (memory/governor.ts).
  "--heap-growing-percent=100",
  // By default the young generation grows to 128 MiB under load, which saves a write hardly any CPU time.
  "--max-semi-space-size=16",
  // Lets transfers and captures collect their spent buffers (model/spent-buffers.ts), and lets the memory governor
  // collect the heap.
  "--expose-gc",
];

/**
 * Arguments of `node` for a replica: `node ...NODE_ARGUMENTS main.js`. A replica works without them, but uploads and
 * downloads then take three times the CPU time.
 */
export const NODE_ARGUMENTS: readonly string[] = [
  "--enable-source-maps",
  ...HEAP_ARGUMENTS,
  // Puts Node's own code on large pages, where the kernel has them. A small change runs through much of that code, and
  // looking up its pages is a good part of what a single caller waits for.
  "--use-largepages=silent",
  // Telemetry must be loaded before the modules that it instruments.
  "--import",
  here("./monitoring/telemetry/register.js").href,
];

/**
 * The argument that lets the heap hold the whole budget, if V8's own choice is smaller. A limit in NODE_OPTIONS is not
 * overridden.
 */
export function heapLimitFor({ memoryBytesMax }: { readonly memoryBytesMax?: number | undefined }): string[] {
  const budgetBytes = budgetBytesOf(memoryBytesMax);
  if (/--max.old.space.size/.test(process.env.NODE_OPTIONS ?? "")) return [];
  const isEnough = budgetBytes + YOUNG_BYTES_MAX <= getHeapStatistics().heap_size_limit;
  return isEnough ? [] : [`--max-old-space-size=${Math.ceil(budgetBytes / 2 ** 20)}`];
}

/**
 * The variables that go with NODE_ARGUMENTS. glibc and telemetry start before the replica reads its file of settings.
 */
export const nodeVariables = ({ metricsListen }: { readonly metricsListen?: string | undefined }) => ({
  // By default glibc makes eight arenas for each core, and each new thread gets the next. Each arena keeps up to 16 MiB
  // at its end, which no trim gives back. So a replica would grow for hours, as its threads for packs come and go.
  MALLOC_ARENA_MAX: process.env.MALLOC_ARENA_MAX ?? "2",
  ...(metricsListen !== undefined && { SAFEFILE_METRICS_LISTEN: metricsListen }),
});

/** The module of a replica's process: the bundle of `main.ts`, which starts in half the time. */
export const REPLICA_MAIN = fileURLToPath(here("../bundle/main.js"));
