import { fileURLToPath } from "node:url";
import { getHeapStatistics } from "node:v8";
import { budgetBytesOf } from "./memory/governor.js";

const here = (file: string): URL => new URL(file, import.meta.url);

/**
 * The largest default size of V8's young generation. V8's `heap_size_limit` includes the young generation, so
 * `heapLimitFor` adds this to the memory budget before comparing the two.
 */
const YOUNG_BYTES_MAX = 192 * 2 ** 20;

/** Arguments of `node` for a process that moves many buffers. */
export const HEAP_ARGUMENTS: readonly string[] = [
  // Counts buffers towards the heap's size and limit. By default, V8 instead runs a full GC after every 64 MiB of new
  // buffers, which is very often during an upload or a download.
  "--external-memory-accounted-in-global-limit",
  // Runs a full GC when the heap, including buffers, has doubled since the last one. By default V8 lets it grow several
  // times as much, which costs 200 MiB with 64 concurrent uploads. A replica lowers the percentage at run time as it
  // nears its memory budget (memory/governor.ts).
  "--heap-growing-percent=100",
  // Caps the young generation. By default it grows to 128 MiB under load, for hardly any gain in CPU time per write.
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
  // Maps Node's own code with huge pages, if the kernel supports them. A small write runs through much of that code,
  // and TLB misses are a significant part of its latency.
  "--use-largepages=silent",
  // Telemetry must be loaded before the modules that it instruments.
  "--import",
  here("./monitoring/telemetry/register.js").href,
];

/**
 * Returns the argument that raises V8's heap limit to the replica's memory budget, if the default limit is lower. A
 * limit in NODE_OPTIONS is not overridden.
 */
export function heapLimitFor({ memoryBytesMax }: { readonly memoryBytesMax?: number | undefined }): string[] {
  const budgetBytes = budgetBytesOf(memoryBytesMax);
  if (/--max.old.space.size/.test(process.env.NODE_OPTIONS ?? "")) return [];
  const isEnough = budgetBytes + YOUNG_BYTES_MAX <= getHeapStatistics().heap_size_limit;
  return isEnough ? [] : [`--max-old-space-size=${Math.ceil(budgetBytes / 2 ** 20)}`];
}

/**
 * The environment variables that a replica's process must be started with. The replica cannot apply these settings
 * itself, because glibc and the telemetry code initialize before it reads its configuration file.
 */
export const nodeVariables = ({ metricsListen }: { readonly metricsListen?: string | undefined }) => ({
  // Limits glibc's malloc arenas. By default there are eight per core, and each new thread uses the next one. Each
  // arena retains up to 16 MiB that `malloc_trim` cannot release, so memory would grow for hours as worker threads come
  // and go.
  MALLOC_ARENA_MAX: process.env.MALLOC_ARENA_MAX ?? "2",
  ...(metricsListen !== undefined && { SAFEFILE_METRICS_LISTEN: metricsListen }),
});

/** The module of a replica's process: the bundle of `main.ts`, which starts in half the time. */
export const REPLICA_MAIN = fileURLToPath(here("../bundle/main.js"));
