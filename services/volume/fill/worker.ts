/** A thread of `Filler`. Tinypool calls the default export for each job. */
import type { FillJob } from "./job.js";

// No caller sees the stack of an error from here, and to record one costs several times the call.
Error.stackTraceLimit = 0;

/**
 * Loads the native code within a job, for which `Filler` waits: a thread that is ended while it loads koffi aborts the
 * process.
 */
export default async function run(job: FillJob): Promise<unknown> {
  return (await import("./sync-fill.js")).carryOut(job);
}
