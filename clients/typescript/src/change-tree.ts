import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import { mutationOptions } from "./call-options.js";
import { present } from "./change.js";
import { cancelled, failed, isServiceError } from "./channel.js";
import { chunksOf } from "./chunks.js";
import type { Content } from "./content.js";
import { deferred } from "./deferred.js";
import { type MutationOptions, type MutationResult, Stage } from "./gen/safefile/v1/common_pb.js";
import {
  type ChangeTreeRequest,
  ChangeTreeRequestSchema,
  type ChangeTreeResponse,
  type TreeOperation,
  type TreeProgress,
  type TreeResult,
  TreeService,
} from "./gen/safefile/v1/tree_service_pb.js";
import type { ImportSettings } from "./import-tree.js";
import { type OutcomeName, SafefileError } from "./safefile-error.js";
import { timerDelay } from "./timer-delay.js";
import type { TransactionOptions } from "./transaction.js";
import {
  inBytes,
  type MeasuredStep,
  type MeasuredWrite,
  measured,
  operationOf,
  piecesOf,
  type TreeStep,
} from "./tree-steps.js";
import { encodeChunk } from "./upload-frame.js";

/** The most paths of one large transaction. */
export const TREE_PATHS_MAX = 250_000;
/**
 * The steps of a transaction are sent in several messages. A message is full when its estimated size reaches this. The
 * estimate is rough, so the value leaves a wide margin to the limit of 1 MiB.
 */
const MESSAGE_BYTES = 256 * 1024;
const OPERATION_BYTES = 128;

export type TreeChangeProgress =
  /** `doneBytes` includes what an earlier attempt left on the server. */
  | { readonly phase: "send"; readonly doneBytes: number; readonly totalBytes: number }
  /**
   * `stage` is the server's current stage, such as "lock" while it waits for locks, or "commit" while it applies
   * changes.
   */
  | { readonly phase: "apply"; readonly stage: string; readonly doneCount: number; readonly pathCount: number };

/** The call has no deadline: it ends when the server has been silent for the client's `idleMs`. */
export interface TreeChangeOptions extends Omit<TransactionOptions, "deadlineMs"> {
  readonly onProgress?: (progress: TreeChangeProgress) => void;
}

/** What a large transaction did. */
export interface TreeChanged {
  /** The whole change, with its one operation id. */
  readonly result: MutationResult;
  /** How many paths got a revision. */
  readonly changedCount: number;
  /** With `validateOnly`: the positions, among the writes, of those whose bytes a content rule has yet to judge. */
  readonly uncheckedWrites?: readonly number[];
}

export type TreeSteps<Data extends Content = Uint8Array> = Iterable<TreeStep<Data>> | AsyncIterable<TreeStep<Data>>;

type Part = NonNullable<MessageInitShape<typeof ChangeTreeRequestSchema>["part"]>;

export const progressOf = ({ stage, doneCount, pathCount }: TreeProgress): TreeChangeProgress => ({
  phase: "apply",
  stage: (Stage[stage] ?? "").toLowerCase(),
  doneCount: Number(doneCount),
  pathCount: Number(pathCount),
});

export const changedOf = ({ result, changedCount, uncheckedWrites }: TreeResult): TreeChanged => ({
  result: present(result),
  changedCount: Number(changedCount),
  ...(uncheckedWrites.length > 0 && { uncheckedWrites }),
});

/** Sends a large transaction, and resumes it while the service is UNAVAILABLE. */
export async function changeTree(
  source: TreeSteps<Content>,
  options: TreeChangeOptions,
  settings: ImportSettings,
): Promise<TreeChanged> {
  const given: TreeStep[] = [];
  for await (const step of source) given.push(inBytes(step));
  const paths = given.flatMap((step) =>
    step.action === "move" || step.action === "copy" ? [step.path, step.target] : step.path,
  );
  const { channel, volume } = settings;
  return channel.locks.under({ volume, paths }, options, (fencing) =>
    send(given, { ...options, ...fencing }, settings),
  );
}

async function send(
  given: readonly TreeStep[],
  options: TreeChangeOptions,
  settings: ImportSettings,
): Promise<TreeChanged> {
  const carried = mutationOptions(options, settings.channel.umask);
  // With too many steps, skip reading their contents. The server will reject the call by the count in its header.
  const steps: MeasuredStep[] = [];
  for (const step of given.length > TREE_PATHS_MAX ? [] : given) {
    if (options.signal?.aborted) throw cancelled(options.signal, carried.requestId, "NOT_COMMITTED");
    steps.push(await measured(step));
  }
  const retry = settings.channel.retry();
  let heldBytes = 0;
  for (;;) {
    const attempt = new TreeAttempt(steps, given.length, carried, options, settings);
    try {
      return changedOf(await attempt.run());
    } catch (failure) {
      // `retry.unsettled` is the error of an earlier attempt that may have committed. If this attempt failed locally,
      // as on an unreadable file, throw the earlier error, so that the caller learns that the outcome is UNKNOWN.
      if (!(failure instanceof SafefileError) && retry.unsettled) throw retry.unsettled.with({ cause: failure });
      if (attempt.heldBytes > heldBytes) retry.reset();
      heldBytes = Math.max(heldBytes, attempt.heldBytes);
      await retry.after(failure, options.signal);
    }
  }
}

/** One call of ChangeTree. */
class TreeAttempt {
  /** How many bytes the server had when this call began. */
  heldBytes = 0;
  readonly #call;
  readonly #ready = deferred<void>();
  readonly #result = deferred<TreeResult>();
  #timer: NodeJS.Timeout | undefined;
  #isSilent = false;
  #isOver = false;
  #outcome: OutcomeName = "NOT_COMMITTED";
  #wake = (): void => undefined;

  constructor(
    private readonly steps: readonly MeasuredStep[],
    private readonly operationCount: number,
    private readonly carried: MutationOptions,
    private readonly options: TreeChangeOptions,
    private readonly settings: ImportSettings,
  ) {
    this.#call = settings.channel.duplexStream(TreeService.method.changeTree, encodeRequest);
  }

  async run(): Promise<TreeResult> {
    const { signal } = this.options;
    const { requestId } = this.carried;
    const cancel = (): void => this.#call.cancel();
    this.#call.on("data", (response: ChangeTreeResponse) => this.#hear(response));
    this.#call.on("error", this.#result.reject);
    // After an error, grpc-js emits "end" before "error". Wait one turn, so that the real error wins over this generic
    // one.
    this.#call.on("end", () => setImmediate(() => this.#result.reject(this.#broken(Code.UNAVAILABLE, ENDED))));
    signal?.addEventListener("abort", cancel, { once: true });
    if (signal?.aborted) cancel();
    this.#send().catch(this.#result.reject);
    try {
      return await this.#result.promise;
    } catch (failure) {
      if (failure instanceof SafefileError || !isServiceError(failure)) throw failure;
      if (signal?.aborted) throw cancelled(signal, requestId, this.#outcome);
      throw this.#isSilent ? this.#broken(Code.UNAVAILABLE, SILENT) : failed(failure, requestId, this.#outcome);
    } finally {
      this.#isOver = true;
      clearTimeout(this.#timer);
      signal?.removeEventListener("abort", cancel);
      cancel();
      // Wake `#send` if it is waiting, so that it ends and closes the content that it is reading.
      this.#ready.resolve();
      this.#wake();
    }
  }

  #hear({ event }: ChangeTreeResponse): void {
    this.#timer?.refresh();
    if (event.case === "result") this.#result.resolve(event.value);
    else if (event.case === "progress") this.options.onProgress?.(progressOf(event.value));
    else if (event.case === "ready") {
      this.heldBytes = Number(event.value.offset);
      this.#ready.resolve();
    }
  }

  async #send(): Promise<void> {
    const { volume, chunkBytes } = this.settings;
    const header = {
      volume,
      options: this.carried,
      operationCount: BigInt(this.operationCount),
    };
    await this.#write({ case: "header", value: header });
    for (const operations of messagesOf(this.steps)) await this.#write({ case: "operations", value: { operations } });
    await this.#patiently(this.#ready.promise);
    const writes = this.steps.filter((step) => step.action === "write");
    const totalBytes = writes.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    let doneBytes = this.heldBytes;
    for await (const data of chunksOf(joined(this.#isOver ? [] : writes, doneBytes), chunkBytes)) {
      await this.#write({ case: "chunk", value: { data, offset: BigInt(doneBytes) } });
      if (this.#isOver) return;
      doneBytes += data.length;
      this.options.onProgress?.({ phase: "send", doneBytes, totalBytes });
    }
    if (this.#isOver) return;
    this.#outcome = "UNKNOWN";
    await this.#write({ case: "commit", value: {} });
    this.#call.end();
    await this.#patiently(this.#result.promise);
  }

  async #write(part: Part): Promise<void> {
    if (this.#isOver) return;
    const taken = new Promise<void>((resolve) => {
      this.#wake = resolve;
      this.#call.write(create(ChangeTreeRequestSchema, { part }), () => resolve());
    });
    await this.#patiently(taken);
  }

  /**
   * Awaits `step`, and cancels the call if the server is silent for `idleMsMax` meanwhile. The timer runs only here, so
   * time spent reading local contents does not count.
   */
  async #patiently(step: Promise<unknown>): Promise<void> {
    if (this.#isOver) return;
    this.#timer = setTimeout(() => {
      this.#isSilent = true;
      this.#call.cancel();
    }, timerDelay(this.settings.idleMsMax));
    await step;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #broken(code: Code, message: string): SafefileError {
    return new SafefileError(code, message, {
      outcome: this.#outcome,
      metadata: { request_id: this.carried.requestId },
    });
  }
}

function encodeRequest(request: ChangeTreeRequest): Uint8Array {
  if (request.part.case !== "chunk") return toBinary(ChangeTreeRequestSchema, request);
  const { data, offset, crc32c } = request.part.value;
  const field = ChangeTreeRequestSchema.field.chunk.number;
  return encodeChunk(field, { data, offset: Number(offset), crc32c }, Buffer.allocUnsafe);
}

const ENDED = "The server ended the transaction without a result.";
const SILENT = "The server was silent for too long during the transaction.";

function* messagesOf(steps: readonly MeasuredStep[]): Generator<TreeOperation[]> {
  let operations: TreeOperation[] = [];
  let sizeBytes = 0;
  for (const step of steps) {
    const operation = operationOf(step);
    operations.push(operation);
    sizeBytes += OPERATION_BYTES + Buffer.byteLength(step.path);
    if ("target" in step) sizeBytes += Buffer.byteLength(step.target);
    if (operation.action.case === "attributes") {
      const { setXattrs, removeXattrs } = operation.action.value;
      for (const part of [...Object.entries(setXattrs).flat(), ...removeXattrs])
        sizeBytes += Buffer.byteLength(part) + 8;
    }
    if (sizeBytes < MESSAGE_BYTES) continue;
    yield operations;
    [operations, sizeBytes] = [[], 0];
  }
  if (operations.length > 0) yield operations;
}

/** The concatenated contents of all writes, without the first `skipBytes`. */
async function* joined(writes: readonly MeasuredWrite[], skipBytes: number): AsyncGenerator<Uint8Array> {
  let skip = skipBytes;
  for (const { path, data, sizeBytes } of writes) {
    if (skip >= sizeBytes) {
      skip -= sizeBytes;
      continue;
    }
    let readBytes = 0;
    for await (const piece of piecesOf(data)) {
      readBytes += piece.length;
      if (readBytes > sizeBytes) break;
      if (piece.length > skip) yield piece.subarray(skip);
      skip = Math.max(0, skip - piece.length);
    }
    if (readBytes === sizeBytes) continue;
    const message = `The content of ${JSON.stringify(path)} no longer has ${sizeBytes} bytes. Nothing was changed.`;
    throw new SafefileError(Code.INVALID_ARGUMENT, message, { outcome: "NOT_COMMITTED", metadata: { path } });
  }
}
