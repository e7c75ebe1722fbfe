import { addAbortListener } from "node:events";
import { constants } from "node:fs";
import { availableParallelism } from "node:os";
import { Threads } from "../../model/async/threads.js";
import type { ChunkList } from "../../model/chunk-list.js";
import { durabilityFailure, PosixHandle } from "../handle.js";
import type { VolumeKind } from "../kind.js";
import { O_PATH } from "../native.js";
import { pool } from "../pool.js";
import { mayUseReserve } from "../reserve/reserve-use.js";
import { stallDetector } from "../stall-detector.js";
import { unpackStat } from "../stat.js";
import { type ThreadVolume, threadVolumes } from "../thread/thread.js";
import type { Handle, Stat, Volume } from "../volume.js";
import { Fallbacks, type Warn } from "./fallbacks.js";
import type {
  Answered,
  Filled,
  FillJob,
  FillStep,
  PackedMade,
  PackedProbe,
  ProbeStep,
  Removal,
  Removed,
  StageStep,
} from "./job.js";

/**
 * The most worker threads of a `Filler`. On a local file system, more threads would only contend for locks. On a
 * network volume, many threads hide the latency.
 */
const THREADS_MAX = { local: 4, network: 16 };
/** Jobs queued per thread, so that a thread does not idle while the event loop sends the next one. */
const JOBS_AHEAD_MAX = 8;

const threadsOf = (maxThreads: number, concurrentTasksPerWorker = 1): Threads =>
  new Threads({
    filename: new URL("./worker.js", import.meta.url).href,
    maxThreads,
    concurrentTasksPerWorker,
    // The workers open descriptors through libc, so Node would warn when they close them.
    trackUnmanagedFds: false,
  });

function send<Result>(threads: Threads, job: FillJob): Promise<Result> {
  const steps: readonly FillStep[] = job.to === "fill" ? job.steps : [];
  const buffers = steps.flatMap((step) => (step.is === "file" ? step.bytes.map(({ buffer }) => buffer) : []));
  if (job.to === "stage") buffers.push(job.bytes.buffer);
  const result = threads.run<Result>(job, [...new Set(buffers)] as ArrayBuffer[]);
  // `stallDetector` reports a hung volume when calls take too long. Exempt "read back" jobs, which hash a whole large
  // file and so are slow even on a healthy volume.
  return job.to === "read back" ? result : stallDetector.watch(result);
}

/**
 * Writes many entries straight to their live paths, on threads of its own. It makes nothing durable and publishes
 * nothing atomically, so it is only for a directory that no replica serves.
 */
export class Filler implements AsyncDisposable {
  private readonly workers: Threads;

  private constructor(
    private readonly root: number,
    readonly threads: number,
  ) {
    this.workers = threadsOf(threads);
  }

  static async open(directory: string, kind: VolumeKind): Promise<Filler> {
    const threads = kind === "local" ? Math.min(THREADS_MAX.local, availableParallelism()) : THREADS_MAX.network;
    return new Filler(await pool.open(directory, O_PATH | constants.O_DIRECTORY), threads);
  }

  /**
   * Runs the steps in order, and transfers their buffers to the thread. Throws on volume-wide errors such as ENOSPC.
   */
  async run(steps: readonly FillStep[]): Promise<Filled> {
    const filled = await send<Filled>(this.workers, { to: "fill", root: this.root, steps });
    if (!filled.failure) return filled;
    const { code, path } = filled.failure;
    throw Object.assign(new Error(`the file system answers ${code} for ${JSON.stringify(path)}`), { code });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.workers.end();
    await pool.close(this.root);
  }
}

/** The result of reading a staged file back after it was written. A hard link has no digest. */
export interface Made {
  readonly stat: Stat;
  readonly sha256?: Uint8Array | undefined;
  readonly chunkList?: ChunkList | undefined;
}

export interface LiveProbe {
  /** Undefined when nothing is there. */
  readonly stat: Stat | undefined;
  /** Whether `Volume.dryRun` would succeed. */
  readonly isChangeable: boolean;
  readonly isNoDump: boolean;
  readonly sha256: Uint8Array | undefined;
}

/**
 * The worker threads that all `VolumeFiller`s share. There are at most two: the event loop needs a core of its own, and
 * cannot produce work for more threads.
 */
const shared = threadsOf(availableParallelism() > 2 ? 2 : 1, JOBS_AHEAD_MAX);

const fallbacks = new WeakMap<ThreadVolume, Fallbacks>();

const digestOf = (text: string | undefined): Buffer | undefined =>
  text === undefined ? undefined : Buffer.from(text, "latin1");

const madeOf = (packed: PackedMade | undefined): Made | undefined =>
  packed && { stat: unpackStat(packed[0]), sha256: digestOf(packed[1]), chunkList: packed[2] };

/**
 * Bulk file calls for a volume that is being served: a large transaction probes, stages or removes many entries in one
 * round trip to a worker thread. Other writers do not use these threads.
 *
 * Only the common case is handled here. A step that meets anything unusual cleans up and returns undefined. The caller
 * then falls back to the per-file calls of `Volume`, which handle errors, read-only directories and the space reserve.
 */
export class VolumeFiller {
  private readonly directories: Pick<ThreadVolume, "root" | "control">;

  private constructor(private readonly volume: ThreadVolume) {
    this.directories = { root: volume.root, control: volume.control };
  }

  /**
   * Returns the bulk interface of `volume`, or undefined if the caller must use per-file calls. Only a real, local
   * volume has one. It is also withheld from work that may use the space reserve (disk space set aside for a full
   * volume), because only the per-file calls release that space after ENOSPC.
   */
  static of(volume: Volume): VolumeFiller | undefined {
    const local = mayUseReserve() ? undefined : threadVolumes.get(volume);
    return local && new VolumeFiller(local);
  }

  /** Registers `warn`, which is called when the bulk jobs for `volume` keep failing. */
  static watch(volume: Volume, warn: Warn): void {
    const local = threadVolumes.get(volume);
    if (local) fallbacks.set(local, new Fallbacks(warn));
  }

  async probe(steps: readonly ProbeStep[]): Promise<(LiveProbe | undefined)[]> {
    return (await this.run<PackedProbe>({ to: "probe", ...this.directories, steps })).answers.map(
      (each) =>
        each && {
          stat: each[0] && unpackStat(each[0]),
          isChangeable: each[1],
          sha256: digestOf(each[2]),
          isNoDump: each[3],
        },
    );
  }

  /**
   * Writes staged files, without an fsync. The buffer of `bytes` moves to the thread, and comes back in the result unless
   * the whole job has failed.
   */
  async stage(steps: readonly StageStep[], bytes: Uint8Array) {
    const answered = await this.run<PackedMade>({ to: "stage", ...this.directories, steps, bytes });
    return { made: answered.answers.map(madeOf), bytes: answered.bytes };
  }

  /** `Handle.inspect` for a large file, off the event loop. Throws the reason of `signal`. */
  async readBack(file: Handle, sizeBytes: number, listsChunks: boolean, signal: AbortSignal) {
    if (!(file instanceof PosixHandle)) return undefined;
    const cancelled = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    // Listen on a derived signal. Many files share `signal`, and Node warns if a signal has over ten listeners.
    using _listener = addAbortListener(AbortSignal.any([signal]), () => Atomics.store(cancelled, 0, 1));
    const step = { fd: file.fd, sizeBytes, listsChunks, cancelled };
    const [packed] = (await this.run<PackedMade>({ to: "read back", steps: [step] })).answers;
    signal.throwIfAborted();
    return madeOf(packed);
  }

  async remove(steps: readonly Removal[]): Promise<(Removed | undefined)[]> {
    return (await this.run<Removed>({ to: "remove", ...this.directories, steps })).answers;
  }

  /**
   * Runs a job on a worker thread. A failure normally yields undefined answers, so that the caller falls back to
   * per-file calls. A failed write-back throws DurabilityError instead, because a fallback would hide the data loss
   * (I10).
   */
  private async run<Answer>(job: FillJob): Promise<Answered<Answer>> {
    if (job.steps.length === 0) return { answers: [] };
    // A worker cannot start if the process is out of descriptors or memory. Return no answers then, so that the caller
    // falls back to per-file calls, which may still work.
    const answered = await send<Answered<Answer>>(shared, job).catch(
      (error: unknown): Answered<Answer> => ({ answers: [], cause: String(error) }),
    );
    if (answered.lost) throw durabilityFailure(this.volume.onDurabilityError, answered.lost);
    fallbacks.get(this.volume)?.note(job, answered);
    return answered;
  }
}
