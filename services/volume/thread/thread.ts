/**
 * Runs quick file-system calls on one worker thread (kernel.ts), batched into messages. Slow calls use Node's thread
 * pool instead. A *job* is a function that runs on the worker, and makes many calls in one round trip.
 */
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { prepareThread } from "../../model/async/new-thread.js";
import type { FileCalls, FileFill } from "../calls.js";
import { pool, readInPool } from "../pool.js";
import { stallDetector } from "../stall-detector.js";
import { type PackedFound, unpackFound, unpackInspected, unpackStat } from "../stat.js";
import type { DurabilityError, Inspected, Volume, Writers } from "../volume.js";
import type { CallName, KernelResult, SentCall } from "./kernel.js";
import { Slots } from "./slots.js";
import { type listAheadSync, splitNames, unpackSurvey } from "./survey.js";

/**
 * The largest read or write that the worker handles. A larger one uses Node's pool, because it would delay the other
 * calls, and its bytes would have to be copied between the threads.
 */
const PIECE_BYTES_MAX = 64 * 1024;

/**
 * A message is sent once it has this many calls. Small batches let the worker and the event loop run in parallel,
 * whereas with one large batch each would wait for the other.
 */
const CALLS_MAX = 8;
/** The limit on messages in flight. Further calls are queued in batches of up to WEIGHT_MAX. */
const MESSAGES_MAX = 8;
const WEIGHT_MAX = 32;

/**
 * The calls that combine several system calls. They always use the worker, since the pool would need several round
 * trips.
 */
const SEVERAL: ReadonlySet<SentCall[0]> = new Set([
  "fill",
  "statBeneath",
  "findBeneath",
  "examineBeneath",
  "accessBeneath",
  "readPiece",
  "survey",
  "listBeneath",
  "listAhead",
  "listAll",
  "statAndRead",
  "inspect",
  "isChangeable",
  "isBare",
  "mappedWrite",
  "renameHeld",
  "writersAt",
  "askByLease",
  "writeBefore",
  "loadJobs",
  "job",
]);

interface Waiting {
  readonly name: SentCall[0];
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

/** Turns answers that travel as arrays back into objects. */
const UNPACKED: { readonly [Name in SentCall[0]]?: (packed: never) => unknown } = {
  survey: unpackSurvey,
  listAll: (lists: readonly (string | undefined)[]) => lists.map(splitNames),
  fstat: unpackStat,
  lstat: unpackStat,
  fill: unpackInspected,
  inspect: unpackInspected,
  findBeneath: (found: PackedFound | undefined) => found && unpackFound(found),
};

function deliver(caller: Waiting | undefined, answer: KernelResult): void {
  if (answer.length === 2) caller?.reject(Object.assign(new Error(answer[1]), { code: answer[0] }));
  else if (caller) caller.resolve(UNPACKED[caller.name]?.(answer[0] as never) ?? answer[0]);
}

/** Calls that wait to be sent together. */
class Message {
  readonly calls: SentCall[] = [];
  readonly callers: Waiting[] = [];
  /** The buffers of the calls, which are transferred. */
  readonly bytes: ArrayBuffer[] = [];
  /** The estimated work of this message. A call counts as 1, and a job as the number of paths that it handles. */
  weight = 0;
}

/**
 * Sends the quick calls of all volumes of this process to one worker thread, which makes them synchronously. That costs
 * a fifth as much as Node's pool, where every call has to wake a thread. The calls of one turn of the event loop are
 * sent in batches, and so are their results.
 */
class CallThread {
  private worker: Worker | undefined;
  /** The messages that are not sent yet, the oldest first. */
  private readonly waiting: Message[] = [];
  /** The buffers that `own` has copied for the call being queued. `push` moves them into that call's message. */
  private readonly bytes: ArrayBuffer[] = [];
  /** The callers of each message under way, the oldest first. */
  private readonly sent: Waiting[][] = [];

  call<T>(...sent: SentCall): Promise<T> {
    return this.weighed(1, sent);
  }

  /** As `call`, for a job that takes as long as `weight` calls. */
  weighed<T>(weight: number, sent: SentCall): Promise<T> {
    return new Promise<T>((resolve, reject) =>
      this.push(sent, { name: sent[0], resolve: resolve as Waiting["resolve"], reject }, weight),
    );
  }

  push(sent: SentCall, caller: Waiting, weight = 1): void {
    if (this.waiting.length === 0) this.sendSoon();
    if ((this.waiting.at(-1)?.weight ?? WEIGHT_MAX) >= WEIGHT_MAX) this.waiting.push(new Message());
    const message = this.waiting.at(-1) as Message;
    message.calls.push(sent);
    message.callers.push(caller);
    if (this.bytes.length > 0) message.bytes.push(...this.bytes.splice(0));
    message.weight += weight;
    if (message.weight >= CALLS_MAX) this.send();
  }

  write(fd: number, bytes: Uint8Array, position: number): Promise<number> {
    return this.call("write", fd, this.own(bytes), position);
  }

  fill(fd: number, { bytes, mode, mtimeNs, owner }: FileFill): Promise<Inspected> {
    return this.call("fill", fd, this.own(bytes), mode, mtimeNs, owner?.uid, owner?.gid);
  }

  /**
   * Copies `bytes` into a buffer that is transferred with the message. Posting a view would clone its whole underlying
   * buffer.
   */
  private own(bytes: Uint8Array): Uint8Array {
    const own = new Uint8Array(bytes);
    this.bytes.push(own.buffer);
    return own;
  }

  /** Sends at the end of this turn of the event loop, or, if too many messages are under way, after the next answer. */
  private sendSoon(): void {
    if (this.sent.length < MESSAGES_MAX) setImmediate(() => this.send());
  }

  private send(): void {
    while (this.sent.length < MESSAGES_MAX) {
      const message = this.waiting.shift();
      if (!message) return;
      if (message.calls.length === 1 && this.sent.length === 0 && this.sendAlone(message)) continue;
      this.worker ??= this.start();
      if (this.sent.length === 0) this.worker.ref();
      stallDetector.begin();
      this.sent.push(message.callers);
      this.worker.postMessage(message.calls, message.bytes);
    }
  }

  /** Sends a lone simple call through Node's pool, which is faster than a message. False if it needs the thread. */
  private sendAlone({ calls, callers }: Message): boolean {
    const [name, ...values] = calls[0] as SentCall;
    const caller = callers[0] as Waiting;
    if (SEVERAL.has(name) || name === "read") return false;
    (pool[name as keyof FileCalls] as (...given: unknown[]) => Promise<unknown>)(...values).then(
      caller.resolve,
      caller.reject,
    );
    return true;
  }

  private answered(answers: readonly KernelResult[]): void {
    stallDetector.end();
    const callers = this.sent.shift() ?? [];
    if (this.waiting.length > 0) this.sendSoon();
    // An idle worker must not keep the process alive.
    if (this.sent.length === 0) this.worker?.unref();
    for (const [at, answer] of answers.entries()) deliver(callers[at], answer);
  }

  private start(): Worker {
    const worker = new Worker(new URL("./kernel.js", import.meta.url), {
      resourceLimits: prepareThread(),
      // Descriptors belong to the whole process, and must not be closed when this thread ends.
      trackUnmanagedFds: false,
      workerData: slots.memory,
    });
    worker.on("message", (answers: readonly KernelResult[]) => this.answered(answers));
    // Rethrow as an uncaught exception, which ends the process: a replica cannot work without this thread.
    worker.on("error", (error) => {
      throw error;
    });
    return worker;
  }
}

const calls = new CallThread();

export const slots = new Slots();

/** What a job needs of a volume: the descriptors of its root directory and of `.safefile` (`control`). */
export interface ThreadVolume {
  readonly root: number;
  readonly control: number;
  readonly onDurabilityError: (error: DurabilityError) => void;
}

/**
 * The volumes that can run jobs on the worker. A job bypasses the methods of `Volume`, so a wrapper that must intercept
 * every call is not registered here.
 */
export const threadVolumes = new WeakMap<Volume, ThreadVolume>();

/** Has the thread load the `JOBS` that a module exports. A job makes many calls in one round trip. */
export const loadJobs = (module: URL): Promise<void> => calls.call("loadJobs", fileURLToPath(module));

/** Runs a job on the worker. For the size of a batch, the job counts as `paths` calls. */
export const sendJob = <T>(name: string, { root, control }: ThreadVolume, job: object, paths: number): Promise<T> =>
  calls.weighed(paths, ["job", name, root, control, job]);

export const listAhead = (...given: Parameters<typeof listAheadSync>): Promise<ReturnType<typeof listAheadSync>> =>
  calls.call("listAhead", ...given);

export const writersAt = (path: string): Promise<Writers> => calls.call("writersAt", path);
export const askByLease = (fd: number): Promise<Writers> => calls.call("askByLease", fd);

/** A rename onto a name from `holding`. `held` is the descriptor of its held file. */
export const renameHeld = (source: string, target: string, held: number): Promise<void> =>
  calls.call("renameHeld", source, target, held);

/** Makes one write, unless `performance.now()` has passed `untilMs` right before it. */
export function writeBefore(fd: number, bytes: Uint8Array, untilMs: number): Promise<number | "fenced"> {
  // Each thread has its own `performance.now()`, and all share this clock. It is read first, so a freeze adds no time.
  const untilNs = process.hrtime.bigint() + BigInt(Math.floor((untilMs - performance.now()) * 1e6));
  return calls.call("writeBefore", fd, new Uint8Array(bytes), untilNs);
}

const on =
  (name: CallName) =>
  (...values: unknown[]): Promise<never> =>
    calls.call(name, ...values);

export const thread: FileCalls = {
  open: on("open"),
  openBeneath: on("openBeneath"),
  close: on("close"),
  read: async (fd, into, position) => {
    if (into.length > PIECE_BYTES_MAX) return pool.read(fd, into, position);
    const bytes = await calls.call<Uint8Array>("read", fd, into.length, position);
    into.set(bytes);
    return bytes.length;
  },
  write: (fd, bytes, position) =>
    bytes.length > PIECE_BYTES_MAX ? pool.write(fd, bytes, position) : calls.write(fd, bytes, position),
  mappedWrite: on("mappedWrite"),
  writeBack: on("writeBack"),
  fill: (fd, filling) => (filling.bytes.length > PIECE_BYTES_MAX ? pool.fill(fd, filling) : calls.fill(fd, filling)),
  statBeneath: on("statBeneath"),
  findBeneath: on("findBeneath"),
  survey: on("survey"),
  listBeneath: on("listBeneath"),
  listAll: on("listAll"),
  statAndRead: on("statAndRead"),
  examineBeneath: (root, path, name, sizeBytes) =>
    sizeBytes > PIECE_BYTES_MAX
      ? pool.examineBeneath(root, path, name, sizeBytes)
      : calls.call("examineBeneath", root, path, name, sizeBytes),
  isChangeable: on("isChangeable"),
  isBare: on("isBare"),
  accessBeneath: on("accessBeneath"),
  readPiece: (path, sizeBytes, position) =>
    sizeBytes > PIECE_BYTES_MAX
      ? readInPool(path, sizeBytes, position)
      : calls.call("readPiece", path, sizeBytes, position),
  inspect: (fd, sizeBytes) =>
    sizeBytes > PIECE_BYTES_MAX ? pool.inspect(fd, sizeBytes) : calls.call("inspect", fd, sizeBytes),
  fstat: on("fstat"),
  lstat: on("lstat"),
  fchmod: on("fchmod"),
  chmod: on("chmod"),
  fchown: on("fchown"),
  futimens: on("futimens"),
  utimes: on("utimes"),
  rename: on("rename"),
  renameNew: on("renameNew"),
  link: on("link"),
  unlink: on("unlink"),
  mkdir: on("mkdir"),
  rmdir: on("rmdir"),
  readdir: on("readdir"),
};
