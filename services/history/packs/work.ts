import { availableParallelism } from "node:os";
import { Threads } from "../../model/threads.js";
import { buffersIn, type Jobs, runJob } from "./jobs.js";

/** Runs compression or encryption somewhere. */
export type Work = <Name extends keyof Jobs>(
  name: Name,
  ...values: Parameters<Jobs[Name]>
) => Promise<ReturnType<Jobs[Name]>>;

const given = new WeakSet<ArrayBufferLike>();

/** Marks bytes with a buffer of their own that the caller of a job does not use again. They travel without a copy. */
export function giveUp<Bytes extends Uint8Array>(bytes: Bytes): Bytes {
  given.add(bytes.buffer);
  return bytes;
}

/** On the event loop: for small jobs, and for simulations, whose order of steps must not depend on a thread. */
export const inline: Work = async (name, ...values) => runJob({ name, values }) as never;

/** Each takes about 10 MiB. The event loop and the threads that scan or stage need cores, too. */
const THREADS_MAX = 2;
/** Jobs that a thread has at once, so that it does not wait for the event loop between two of them. */
const JOBS_AHEAD_MAX = 64;

const threads = new Threads({
  filename: new URL("./worker.js", import.meta.url).href,
  maxThreads: Math.min(THREADS_MAX, availableParallelism()),
  concurrentTasksPerWorker: JOBS_AHEAD_MAX,
});

/** On threads of their own, not on Node's pool: the flushes of callers must not wait behind compression. */
export const inThread: Work = async (name, ...values) => {
  const transferList = values.flatMap(buffersIn).filter((buffer) => given.has(buffer));
  return await threads.run({ name, values }, transferList);
};
