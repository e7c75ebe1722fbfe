/** A thread of `Filler`. Tinypool calls the default export for each job. */
import type { FillJob } from "./job.js";

// Turn off stack traces on this thread. No caller sees them, and capturing one costs several times as much as the
// failed system call.
Error.stackTraceLimit = 0;

/**
 * Runs one job. The module that needs koffi, the native FFI library, is imported here and not at the thread's start.
 * Terminating a thread while it loads koffi aborts the process. Within a job that is avoided, because `Filler` waits
 * for the job before it ends the thread.
 */
export default async function run(job: FillJob): Promise<unknown> {
  return (await import("./sync-fill.js")).carryOut(job);
}
