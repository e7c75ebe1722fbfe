import {
  compressChecked,
  decompress,
  isBlockIntact,
  seal,
  sealCompressed,
  sealRun,
  sealSampled,
  sumRanges,
  unseal,
  unsealRun,
} from "./block.js";

/** The CPU-heavy operations on pack blocks. They are pure functions, so any thread can run them. */
const JOBS = {
  seal,
  sealRun,
  sealCompressed,
  sealSampled,
  isSound: isBlockIntact,
  unseal,
  unsealRun,
  sumRanges,
  compressChecked,
  decompress,
};
export type PackJobs = typeof JOBS;

export interface PackJob {
  readonly name: keyof PackJobs;
  readonly values: readonly unknown[];
}

export const runJob = ({ name, values }: PackJob): unknown => Reflect.apply(JOBS[name], undefined, values);

/** The buffers in an argument or a result of a job, which is either a byte array or an object with such fields. */
export function buffersIn(value: unknown): ArrayBuffer[] {
  const views = value instanceof Uint8Array ? [value] : Object.values(value ?? {});
  return views.flatMap((each) => (each instanceof Uint8Array ? (each.buffer as ArrayBuffer) : []));
}
