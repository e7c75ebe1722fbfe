import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { CallerLimitError, OverloadedError } from "../../errors/index.js";
import { shareOf, Tally } from "../../model/tally.js";
import { type Difference, type Pair, unified } from "./unified.js";

/** Larger contents are compared by their digests only. */
export const SIDE_BYTES_MAX = 8 * 1024 * 1024;
/** Most diffs are small, and take less time than the start of a thread. */
const SMALL_BYTES_MAX = 128 * 1024;
const SMALL_MS_MAX = 10;
/** Each large diff has a thread, and both sides in memory. */
const LARGE_MAX = 4;

/** By default, a thread would let a hundred megabytes of short-lived lines pile up before it collects them. */
const resourceLimits = { maxYoungGenerationSizeMb: 8 };

/** Compares contents without holding up the event loop. */
export class Diffs {
  private largeUnderWay = 0;
  private readonly largeOfCallers = new Tally();

  /** `read` returns buffers that it gives away. It is called once there is room for `sizeBytes`, the size of both sides. An identity gets a share of it. */
  async compare(
    sizeBytes: number,
    read: () => Promise<Pair>,
    identity: string,
    signal: AbortSignal,
  ): Promise<Difference> {
    const small = sizeBytes <= SMALL_BYTES_MAX ? await read() : undefined;
    const found = small && unified(small, SMALL_MS_MAX);
    if (found?.isShortest) return found;
    if (this.largeUnderWay >= LARGE_MAX) throw new OverloadedError({ what: "large diffs under way", limit: LARGE_MAX });
    if (identity && this.largeOfCallers.of(identity) >= shareOf(LARGE_MAX))
      throw new CallerLimitError({ what: "large diffs under way", limit: shareOf(LARGE_MAX), setting: "" });
    using _share = this.largeOfCallers.add(identity);
    this.largeUnderWay += 1;
    try {
      return await inThread(small ?? (await read()), signal);
    } finally {
      this.largeUnderWay -= 1;
    }
  }
}

async function inThread(pair: Pair, signal: AbortSignal): Promise<Difference> {
  const transferList = [pair.base, pair.target].flatMap((side) => (side ? [side.buffer as ArrayBuffer] : []));
  // Without the arguments of the process, which would start telemetry in the thread.
  const worker = new Worker(new URL("./worker.js", import.meta.url), {
    workerData: pair,
    transferList,
    execArgv: [],
    resourceLimits,
  });
  try {
    const [difference] = await once(worker, "message", { signal });
    return difference as Difference;
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    await worker.terminate();
  }
}
