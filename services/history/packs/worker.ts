/**
 * The worker thread of `inThread` (work.ts), which compresses and encrypts blocks. Tinypool calls `run` for each job.
 */
import { Tinypool } from "tinypool";
import { assertOwnBuild } from "../../model/build.js";
import { buffersIn, type PackJob, runJob } from "./jobs.js";

/** Whether a buffer may be transferred or freed. A smaller one may be Node's shared buffer pool, and must be copied. */
const isLarge = ({ byteLength }: ArrayBuffer): boolean => byteLength > Buffer.poolSize;

/**
 * Runs a job, transfers its result without a copy, and frees its arguments at once. Garbage collection would free them
 * too late: a job allocates about a megabyte outside the heap and almost nothing inside, so V8 rarely collects.
 */
export default function run(job: PackJob): unknown {
  assertOwnBuild();
  const result = runJob(job);
  const moved = buffersIn(result).filter(isLarge);
  for (const buffer of job.values.flatMap(buffersIn))
    if (isLarge(buffer) && !moved.includes(buffer)) buffer.transfer(0);
  return Tinypool.move({ [Tinypool.transferableSymbol]: moved, [Tinypool.valueSymbol]: result } as never);
}
