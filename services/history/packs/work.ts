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

/** Jobs that the thread has at once, so that it does not wait for the event loop between two of them. */
const JOBS_AHEAD_MAX = 64;

const thread = new Threads({
  filename: new URL("./worker.js", import.meta.url).href,
  maxThreads: 1,
  concurrentTasksPerWorker: JOBS_AHEAD_MAX,
});

/** On one thread of the process, not on Node's pool: the flushes of callers must not wait behind compression. */
export const inThread: Work = async (name, ...values) => {
  const transferList = values.flatMap(buffersIn).filter((buffer) => given.has(buffer));
  return await thread.run({ name, values }, transferList);
};
