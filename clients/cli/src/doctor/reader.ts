/** A thread that reads one file again and again while the file is replaced, and counts what it saw. */
import { readFileSync } from "node:fs";
import { isMainThread, parentPort, workerData } from "node:worker_threads";

export interface ReaderReport {
  readonly reads: number;
  /** Reads that found no file. */
  readonly missing: number;
  /** Reads that found a file, and then failed: a file server drops a replaced file that is still open. */
  readonly failed: number;
  /** Reads that returned neither the whole old content nor the whole new one. */
  readonly torn: number;
  /** Reads that returned other content than the read before. */
  readonly changes: number;
}

export interface ReaderTask {
  readonly file: string;
  readonly sizeBytes: number;
  /** The thread ends when this is set to 1. */
  readonly stop: SharedArrayBuffer;
}

if (!isMainThread && parentPort !== null) {
  const { file, sizeBytes, stop } = workerData as ReaderTask;
  const stopped = new Int32Array(stop);
  const report = { reads: 0, missing: 0, failed: 0, torn: 0, changes: 0 };
  let before = -1;
  parentPort.postMessage("reading");
  while (Atomics.load(stopped, 0) === 0) {
    report.reads++;
    try {
      const bytes = readFileSync(file);
      const [first = -1] = bytes;
      if (bytes.length !== sizeBytes || !bytes.every((byte) => byte === first)) report.torn++;
      if (first !== before) report.changes++;
      before = first;
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      report[code === "ENOENT" && syscall === "open" ? "missing" : "failed"]++;
    }
  }
  parentPort.postMessage(report);
}
