import { availableParallelism } from "node:os";
import { memory } from "../../memory/budget.js";
import { Threads } from "../../model/threads.js";
import { buffersIn, type PackJobs, runJob } from "./jobs.js";

/** Runs compression or encryption somewhere. */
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

/** On the event loop: for small jobs, and for simulations, whose order of steps must not depend on a thread. */
export const inline: Work = async (name, ...values) => runJob({ name, values }) as never;

/** Jobs that a thread has at once, so that it does not wait for the event loop between two of them. */
const JOBS_AHEAD_MAX = 64;
/**
 * The second thread costs about 20 MiB, so it is used only when the first has this many more jobs queued, and memory is
 * not tight.
 */
const BACKLOG_MIN = availableParallelism() > 1 ? 2 : Number.POSITIVE_INFINITY;

const options = {
  filename: new URL("./worker.js", import.meta.url).href,
  maxThreads: 1,
  concurrentTasksPerWorker: JOBS_AHEAD_MAX,
};
const first = { thread: new Threads(options), jobs: 0 };
const second = { thread: new Threads(options), jobs: 0 };

/** On threads of their own, not on Node's pool: the flushes of callers must not wait behind compression. */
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
