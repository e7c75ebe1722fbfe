/** A thread of `Filler`. Tinypool calls the default export for each job. */

import { Tinypool } from "tinypool";
import { assertOwnBuild } from "../../model/build.js";
import type { FillJob } from "./job.js";

// Turn off stack traces on this thread. No caller sees them, and capturing one costs several times as much as the
// failed system call.
Error.stackTraceLimit = 0;

/**
 * Runs one job. sync-fill.js is imported here rather than at the top, because it loads koffi, the native FFI library.
 * Terminating a thread while it loads koffi aborts the process. A thread may be terminated during its startup, but not
 * during a job, because `Filler` waits for running jobs.
 */
export default async function run(job: FillJob): Promise<unknown> {
  assertOwnBuild();
  const result = await (await import("./sync-fill.js")).carryOut(job);
  if (job.to !== "stage") return result;
  return Tinypool.move({ [Tinypool.transferableSymbol]: [job.bytes.buffer], [Tinypool.valueSymbol]: result } as never);
}
