import { availableParallelism } from "node:os";
import { memory } from "../../memory/budget.js";
import { Threads } from "../../model/async/threads.js";
import { buffersIn, type PackJobs, runJob } from "./jobs.js";

/** Runs a CPU-heavy job on a pack block, such as compression or encryption. See `inline` and `inThread`. */
export type Work = <Name extends keyof PackJobs>(
  name: Name,
  ...values: Parameters<PackJobs[Name]>
) => Promise<ReturnType<PackJobs[Name]>>;

const given = new WeakSet<ArrayBufferLike>();

/** Marks a buffer for transfer to the worker thread without a copy. The caller must not use any part of it again. */
export function giveUp<Bytes extends Uint8Array>(bytes: Bytes): Bytes {
  given.add(bytes.buffer);
  return bytes;
}

/** Runs the job on the event loop. This is for small jobs, and for simulation tests, which must be deterministic. */
export const inline: Work = async (name, ...values) => runJob({ name, values }) as never;

/** How many jobs are sent to a thread in advance, so that it need not wait for the event loop between jobs. */
const JOBS_AHEAD_MAX = 64;
/**
 * There are two worker threads, started on demand. The second costs about 20 MiB. So it gets a job only if memory is
 * not short, and the first thread's queue is at least this many jobs longer than its own.
 */
const BACKLOG_MIN = availableParallelism() > 1 ? 2 : Number.POSITIVE_INFINITY;

const options = {
  filename: new URL("./worker.js", import.meta.url).href,
  maxThreads: 1,
  concurrentTasksPerWorker: JOBS_AHEAD_MAX,
};
const first = { thread: new Threads(options), jobs: 0 };
const second = { thread: new Threads(options), jobs: 0 };

/**
 * Runs the job on a dedicated worker thread. Node's own thread pool is avoided, because the fsyncs of client requests
 * run there, and must not wait behind compression.
 */
export const inThread: Work = async (name, ...values) => {
  const transferList = values.flatMap(buffersIn).filter((buffer) => given.has(buffer));
  const chosen = first.jobs - second.jobs >= BACKLOG_MIN && !memory.isTight ? second : first;
  chosen.jobs += 1;
  try {
    return await chosen.thread.run({ name, values }, transferList);
  } finally {
    chosen.jobs -= 1;
  }
};
