import type { Cleanup } from "../test/support/cleanup.js";

/** The kinds of operations that are measured. Each call is one operation. */
export type Workload =
  /** Durably replaces a file, or creates it. */
  | "write"
  /** Durably replaces ten files. */
  | "ten"
  | "read"
  | "stat"
  /** Lists the first 1,000 entries of the path's directory. */
  | "list"
  /** Lists the newest 100 revisions. */
  | "revisions"
  /** Like "write" and "read", with contents too large for one message. */
  | "upload"
  | "download";

export type Operation = (path: string, sizeBytes: number) => Promise<unknown>;

/** One program or method to compare. It has a function for each workload that it supports. */
export type Contender = Partial<Readonly<Record<Workload, Operation>>> & {
  /** Makes the files before the measurement, if there is a faster way than the contender's own writes. */
  readonly prepare?: (paths: readonly string[], sizeBytes: number) => Promise<void>;
};

/** What a contender may use. Everything is removed after the run. */
export interface Environment {
  readonly cleanup: Cleanup;
  /** An empty directory on the measured file system. */
  readonly directory: string;
}

export type Start = (environment: Environment) => Promise<Contender>;

/** All contenders write the same bytes. Large contents consist of many chunks of this size. */
export const CHUNK_BYTES = 256 * 1024;
const BYTES = Buffer.alloc(1024 * 1024, "safefile");

export function contentOf(sizeBytes: number): Buffer {
  if (sizeBytes > BYTES.length) throw new RangeError(`${sizeBytes} bytes are sent in chunks`);
  return BYTES.subarray(0, sizeBytes);
}

/** A large content as a stream of chunks. */
export async function* chunksOf(sizeBytes: number): AsyncGenerator<Buffer> {
  for (let left = sizeBytes; left > 0; left -= CHUNK_BYTES) yield BYTES.subarray(0, Math.min(left, CHUNK_BYTES));
}

/** The ten files that the workload "ten" replaces. */
export const tenOf = (path: string): string[] => Array.from({ length: 10 }, (_, at) => `${path}.${at}`);
