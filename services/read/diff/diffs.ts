import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { drawFor } from "../../access/call-memory.js";
import { type Permit, Shares } from "../../access/shares.js";
import { retry } from "../../model/waiting.js";
import { type Pair, type UnifiedDiff, unified } from "./unified.js";

/** Larger contents are compared by their digests only. */
export const SIDE_BYTES_MAX = 8 * 1024 * 1024;
/** Most diffs are small, and take less time than the start of a thread. */
const SMALL_BYTES_MAX = 128 * 1024;
const SMALL_MS_MAX = 10;
/** The overhead of a worker thread, expressed as the size of input that takes as much memory. */
const THREAD_BYTES = 4 * 1024 * 1024;

/** By default, a thread would let a hundred megabytes of short-lived lines pile up before it collects them. */
const resourceLimits = { maxYoungGenerationSizeMb: 8 };

/** The quota of concurrent large diffs, shared by all calls of the process. */
const LARGE = new Shares("diffs", {});
/** A large diff takes seconds, so a slot is free long before this time. */
const WAIT = { msMax: 300_000, pauseMs: 20 };

/** Compares contents without holding up the event loop. */
export class Diffs {
  /**
   * `whenFull` applies when all slots for large diffs are taken. A patch of a tree waits, because a refusal would waste
   * all that it has sent.
   */
  constructor(private readonly whenFull: "refuse" | "wait") {}

  /**
   * `read` returns buffers whose ownership passes to this method. For a large diff it is called only after memory is
   * reserved for `sizeBytes`, the size of both sides.
   */
  async compare(
    sizeBytes: number,
    read: () => Promise<Pair>,
    permit: Permit,
    signal: AbortSignal,
  ): Promise<UnifiedDiff> {
    const small = sizeBytes <= SMALL_BYTES_MAX ? await read() : undefined;
    const found = small && unified(small, SMALL_MS_MAX);
    if (found?.isShortest) return found;
    const waits = (): boolean => this.whenFull === "wait";
    using _slot = await retry({ ...WAIT, signal }, waits, async () => LARGE.take(permit));
    using _drawn = drawFor(permit, "diffs", THREAD_BYTES + sizeBytes);
    return await inThread(small ?? (await read()), signal);
  }
}

async function inThread(pair: Pair, signal: AbortSignal): Promise<UnifiedDiff> {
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
    return difference as UnifiedDiff;
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    await worker.terminate();
  }
}
