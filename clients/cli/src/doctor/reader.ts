/** A thread that reads one file again and again while the file is replaced, and counts what it saw. */
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { isMainThread, parentPort, workerData } from "node:worker_threads";

export interface ReaderReport {
  readonly reads: number;
  /** Reads that found no file. */
  readonly missing: number;
  /**
   * Reads that failed because the file server had already deleted the replaced file: ESTALE, or ENOENT after a
   * successful open.
   */
  readonly dropped: number;
  /** Reads that failed for any other reason, and what the first of them said. */
  readonly failed: number;
  readonly firstError: string;
  /** Reads that returned neither the whole old content nor the whole new one. */
  readonly torn: number;
  /** Reads that returned other content than the read before. */
  readonly changes: number;
}

export interface ReaderTask {
  readonly file: string;
  readonly sizeBytes: number;
  /** A shared 32-bit flag. The thread ends when it is set to 1. */
  readonly stop: SharedArrayBuffer;
}

/**
 * Chooses the counter of `ReaderReport` for a failed read. ESTALE is matched by errno, because Node has no name for it.
 */
export function kindOf({ errno, code, syscall }: NodeJS.ErrnoException): "missing" | "dropped" | "failed" {
  if (code === "ENOENT") return syscall === "open" ? "missing" : "dropped";
  return errno === -constants.errno.ESTALE ? "dropped" : "failed";
}

if (!isMainThread && parentPort !== null) {
  const { file, sizeBytes, stop } = workerData as ReaderTask;
  const stopped = new Int32Array(stop);
  const report = { reads: 0, missing: 0, dropped: 0, failed: 0, firstError: "", torn: 0, changes: 0 };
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
      const kind = kindOf(error as Error);
      report[kind]++;
      if (kind === "failed") report.firstError ||= (error as Error).message;
    }
  }
  parentPort.postMessage(report);
}
