/** A thread behind `inThread`. Tinypool calls the default export for each job. */
import { Tinypool } from "tinypool";
import { buffersIn, type PackJob, runJob } from "./jobs.js";

/** Smaller buffers may be parts of Node's shared pool, and are copied. */
const isLarge = ({ byteLength }: ArrayBuffer): boolean => byteLength > Buffer.poolSize;

/**
 * A job leaves about a megabyte outside the heap, and hardly anything in it, so V8 sees no reason to collect. So the
 * result is transferred without a copy, and the job's arguments are freed at once.
 */
export default function run(job: PackJob): unknown {
  const result = runJob(job);
  const moved = buffersIn(result).filter(isLarge);
  for (const buffer of job.values.flatMap(buffersIn))
    if (isLarge(buffer) && !moved.includes(buffer)) buffer.transfer(0);
  return Tinypool.move({ [Tinypool.transferableSymbol]: moved, [Tinypool.valueSymbol]: result } as never);
}
