import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { OverloadedError } from "../../errors/index.js";
import { type Difference, type Pair, unified } from "./unified.js";

/** Larger contents are compared by their digests only. */
export const SIDE_BYTES_MAX = 8 * 1024 * 1024;
/** Most diffs are small, and take less time than the start of a thread. */
const SMALL_BYTES_MAX = 128 * 1024;
const SMALL_MS_MAX = 10;
/** Each large diff has a thread, and both sides in memory. */
const LARGE_MAX = 4;

/** Compares contents without holding up the event loop. */
export class Diffs {
  private largeUnderWay = 0;

  /** `read` is called once there is room for `sizeBytes`, the size of both sides. */
  async compare(sizeBytes: number, read: () => Promise<Pair>, signal: AbortSignal): Promise<Difference> {
    const small = sizeBytes <= SMALL_BYTES_MAX ? await read() : undefined;
    const found = small && unified(small, SMALL_MS_MAX);
    if (found?.isShortest) return found;
    if (this.largeUnderWay >= LARGE_MAX) throw new OverloadedError({ what: "large diffs under way", limit: LARGE_MAX });
    this.largeUnderWay += 1;
    try {
      return await inThread(small ?? (await read()), signal);
    } finally {
      this.largeUnderWay -= 1;
    }
  }
}

async function inThread(pair: Pair, signal: AbortSignal): Promise<Difference> {
  // Without the arguments of the process, which would start telemetry in the thread.
  const worker = new Worker(new URL("./worker.js", import.meta.url), { workerData: pair, execArgv: [] });
  try {
    const [difference] = await once(worker, "message", { signal });
    return difference as Difference;
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    await worker.terminate();
  }
}
