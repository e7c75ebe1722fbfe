import { Worker } from "node:worker_threads";
import { type JobResult, type Jobs, type PackJob, runJob } from "./jobs.js";

/** Runs chunking, compression or encryption somewhere. */
export type Work = <Name extends keyof Jobs>(
  name: Name,
  ...values: Parameters<Jobs[Name]>
) => Promise<ReturnType<Jobs[Name]>>;

/** On the event loop: for small jobs, and for simulations, whose order of steps must not depend on a thread. */
export const inline: Work = async (name, ...values) => runJob({ name, values }) as never;

/** An idle thread ends after this time, and its memory is free again. */
const IDLE_MS = 30_000;

class JobThread {
  // No options of the process: they would load telemetry, which has nothing to measure here.
  private readonly worker = new Worker(new URL("./worker.js", import.meta.url), { execArgv: [] });
  private readonly waiting: PromiseWithResolvers<unknown>[] = [];
  private readonly idle = setTimeout(() => this.waiting.length === 0 && this.end(undefined), IDLE_MS).unref();
  isEnded = false;

  constructor() {
    this.worker.on("message", (answer: JobResult) => this.answered(answer));
    this.worker.on("error", (error) => this.end(error));
  }

  run(job: PackJob): Promise<unknown> {
    const caller = Promise.withResolvers<unknown>();
    this.worker.postMessage(job);
    this.waiting.push(caller);
    this.worker.ref();
    return caller.promise;
  }

  private answered(answer: JobResult): void {
    const caller = this.waiting.shift();
    if ("error" in answer) caller?.reject(answer.error);
    else caller?.resolve(answer.value);
    this.idle.refresh();
    if (this.waiting.length === 0) this.worker.unref();
  }

  private end(error: unknown): void {
    this.isEnded = true;
    for (const caller of this.waiting.splice(0)) caller.reject(error);
    void this.worker.terminate();
  }
}

let thread: JobThread | undefined;

/** On one thread of the process, not on Node's pool: the flushes of callers must not wait behind compression. */
export const inThread: Work = async (name, ...values) => {
  if (!thread || thread.isEnded) thread = new JobThread();
  return (await thread.run({ name, values })) as never;
};
