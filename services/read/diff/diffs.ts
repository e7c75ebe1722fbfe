import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { drawFor } from "../../admission/call-memory.js";
import { type Permit, Shares } from "../../admission/shares.js";
import { prepareThread } from "../../model/async/new-thread.js";
import { retry } from "../../model/async/waiting.js";
import { type Pair, type UnifiedDiff, unified } from "./unified.js";

/** Larger contents are compared by their digests only. */
export const SIDE_BYTES_MAX = 8 * 1024 * 1024;
/**
 * Diffs up to this size are first tried on the event loop, for at most `SMALL_MS_MAX`. Most finish in less time than a
 * worker thread needs to start.
 */
const SMALL_BYTES_MAX = 128 * 1024;
const SMALL_MS_MAX = 10;
/** Added to the input size when memory is reserved for a large diff, to cover the overhead of the worker thread. */
const THREAD_BYTES = 4 * 1024 * 1024;

/** The quota of concurrent large diffs, shared by all calls of the process. */
const LARGE = new Shares("diffs", {});
/**
 * How long and how often to poll for a slot in that quota. A large diff takes only seconds, so the limit is generous.
 */
const WAIT = { msMax: 300_000, pauseMs: 20 };

/** Compares contents without holding up the event loop. */
export class Diffs {
  /**
   * `whenFull` says what to do when all slots for large diffs are taken. A call that streams the patch of a whole tree
   * uses "wait", because failing midway would waste the output that it has already sent.
   */
  constructor(private readonly whenFull: "refuse" | "wait") {}

  /**
   * Computes a unified diff. `read` loads both sides, which have `sizeBytes` together. For large inputs it is called
   * only after memory is reserved. Do not use its buffers afterwards: they may be transferred to a worker thread.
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
  // `execArgv` is empty because the process's Node.js arguments would start telemetry in the worker, too.
  const worker = new Worker(new URL("./worker.js", import.meta.url), {
    workerData: pair,
    transferList,
    execArgv: [],
    resourceLimits: prepareThread(),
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
