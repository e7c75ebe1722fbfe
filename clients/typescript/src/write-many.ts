import { createHash } from "node:crypto";
import { setMaxListeners } from "node:events";
import { create } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import { type CallOptions, type ChangeOptions, mutationOptions } from "./call-options.js";
import { checkSize } from "./change.js";
import { type Channel, cancelled } from "./channel.js";
import { bytesOf, type Content } from "./content.js";
import { deferred } from "./deferred.js";
import type { MutationOptions, MutationResult } from "./gen/safefile/v1/common_pb.js";
import { WriteFileRequestSchema, type WriteFilesResponse } from "./gen/safefile/v1/file_ops_service_pb.js";
import { type ModifiedTime, updateTimeOf } from "./modified-time.js";
import type { ScopedLock } from "./own-locks.js";
import { newRequestId } from "./request-id.js";
import type { Retry } from "./retry.js";
import { SafefileError } from "./safefile-error.js";
import { type Break, type PendingWrite, WriteStream } from "./write-stream.js";

/** One write for `client.writeMany`. */
export interface FileWrite<Data extends Content = Uint8Array> extends Omit<ChangeOptions, keyof CallOptions> {
  readonly path: string;
  /** The whole new content, at most 1 MiB. Leave the bytes unchanged until the answer: they may be sent again. */
  readonly data: Data;
  /** The permission bits, 0 to 0o777. Default: as for `write`. */
  readonly mode?: number;
  /** The modification time to give the file, as `cp -p` does. Default: the time of the change. */
  readonly modifiedTime?: ModifiedTime;
}

export interface WriteManyOptions extends CallOptions {
  /**
   * The most writes that have been read from the source but whose answers the caller has not consumed. From 1 to 1,024;
   * default 64.
   */
  readonly inFlight?: number;
  /**
   * Lets the server reduce results to `file.revision`, `file.etag`, `replayed` and `validatedOnly`, which is faster.
   */
  readonly shortAnswers?: boolean;
}

/** How one write ended: with `result`, or with `error`, whose `outcome` says what became of the file. */
export type WriteAnswer = { readonly requestId: string; readonly path: string } & (
  | { readonly result: MutationResult; readonly error?: undefined }
  | { readonly result?: undefined; readonly error: SafefileError }
);

export type WriteSource<Data extends Content = Uint8Array> = AsyncIterable<FileWrite<Data>> | Iterable<FileWrite<Data>>;

export interface WriteManySettings {
  readonly channel: Channel;
  readonly volume: string;
  /** How long the answer to one write may take, its wait for a lock included. */
  readonly answerMsMax: (write: FileWrite<Content>) => number;
}

/** The default of `inFlight`. It matches the number of writes of one stream that the server works on at once. */
const IN_FLIGHT = 64;
const IN_FLIGHT_MAX = 1024;
/**
 * The limit on the total size of unanswered writes; above it, reading from the source pauses. A write stays in memory
 * until it is answered, because it may have to be sent again.
 */
const HELD_BYTES_MAX = 16 * 1024 * 1024;

/**
 * One `client.writeMany`: reads the source, sends the writes, yields their answers. A write moves through these states:
 *
 *     waiting   in `#waiting`, no `stream`.             #advance sends it
 *     sent      `stream` is where its answer will come. #answered ends it; #repeat (the service is UNAVAILABLE) and
 *               #broken (the stream broke) let it wait again
 *     answered  no longer in `#pending`; its answer is in `#answers` until the caller takes it
 */
export class WriteMany {
  readonly #inFlightMax: number;
  readonly #source: AsyncIterator<FileWrite<Content>> | Iterator<FileWrite<Content>>;
  /**
   * The locks of the caller's enclosing `withLock` blocks. They are saved here because writes are also prepared in the
   * connection's event handlers, which run outside the caller's async context.
   */
  readonly #scope: readonly ScopedLock[];
  readonly #retry: Retry;
  readonly #left = new AbortController();
  readonly #signal: AbortSignal;
  /** All writes that are waiting or sent, in the order in which they came from the source. */
  readonly #pending = new Map<string, PendingWrite>();
  #pendingBytes = 0;
  /** The waiting writes. */
  #waiting: PendingWrite[] = [];
  readonly #answers: WriteAnswer[] = [];
  readonly #streams = new Set<WriteStream>();
  /** The stream to which new writes go. */
  #open: WriteStream | undefined;
  #pausing = false;
  #reading = false;
  /** The source has no more writes. */
  #drained = false;
  #sourceFailure: { readonly error: unknown } | undefined;
  #failure: SafefileError | undefined;
  #wake: () => void = () => undefined;

  constructor(
    source: WriteSource<Content>,
    private readonly options: WriteManyOptions,
    private readonly settings: WriteManySettings,
  ) {
    this.#inFlightMax = options.inFlight ?? IN_FLIGHT;
    if (!(this.#inFlightMax >= 1 && this.#inFlightMax <= IN_FLIGHT_MAX)) {
      throw new RangeError(`inFlight must be from 1 to ${IN_FLIGHT_MAX}`);
    }
    this.#source = Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
    this.#scope = settings.channel.locks.scope;
    this.#retry = settings.channel.retry();
    this.#signal =
      options.signal === undefined ? this.#left.signal : AbortSignal.any([this.#left.signal, options.signal]);
    // Every write in flight listens to this signal, and Node 20 warns above ten listeners.
    setMaxListeners(0, this.#signal);
  }

  async *answers(): AsyncGenerator<WriteAnswer, void, void> {
    const { signal } = this.options;
    const abort = () => this.#fail(cancelled(signal!, undefined, undefined));
    signal?.addEventListener("abort", abort, { once: true });
    try {
      if (signal?.aborted) abort();
      for (;;) {
        this.#advance();
        const answer = this.#answers.shift();
        if (answer !== undefined) {
          yield answer;
          continue;
        }
        if (this.#failure !== undefined) throw this.#failure;
        if (this.#drained && this.#pending.size === 0) break;
        const { promise, resolve } = deferred<void>();
        this.#wake = resolve;
        await promise;
      }
      // Every write that was taken before the source failed has been answered by now.
      if (this.#sourceFailure !== undefined) throw this.#sourceFailure.error;
    } finally {
      signal?.removeEventListener("abort", abort);
      await this.#leave();
    }
  }

  /** Sends the waiting writes, and reads the source when the limits allow another write. */
  #advance(): void {
    if (this.#failure !== undefined || this.#left.signal.aborted) return;
    if (this.#waiting.length > 0 && !this.#pausing) {
      try {
        this.#open ??= this.#openStream();
        for (const write of this.#waiting.splice(0)) this.#open.send(write);
      } catch (failure) {
        this.#fail(failure);
        return;
      }
    }
    // Answers that the caller has not consumed also count towards the limit. This applies backpressure to the source.
    const hasRoom = this.#pending.size + this.#answers.length < this.#inFlightMax;
    if (hasRoom && this.#pendingBytes < HELD_BYTES_MAX && !this.#drained && !this.#reading) void this.#read();
  }

  async #read(): Promise<void> {
    this.#reading = true;
    try {
      const next = await this.#source.next();
      if (next.done === true) this.#drained = true;
      else this.#take(next.value);
    } catch (error) {
      this.#drained = true;
      this.#sourceFailure = { error };
    }
    this.#reading = false;
    this.#changed();
  }

  #take(write: FileWrite<Content>): void {
    const { channel, volume } = this.settings;
    const { path, mode, modifiedTime } = write;
    if (typeof path !== "string") throw new TypeError("the path of a write must be a string");
    const data = bytesOf(write.data, path);
    const fencing = channel.locks.fencing({ volume, paths: [path] }, write.lockId, this.#scope);
    fencing.fencingLockIds.push(...(write.fencingLockIds ?? []));
    const requestId = write.requestId ?? newRequestId();
    // Reject an empty or duplicate request id here. The service would end the whole stream, failing the other writes
    // too.
    if (requestId === "") throw new RangeError(`the request id of ${path} is empty`);
    if (this.#pending.has(requestId)) throw new RangeError(`the request id ${requestId} is in flight already`);
    let options: MutationOptions;
    try {
      options = mutationOptions({ ...write, requestId, ...fencing }, channel.umask);
      checkSize(data.length, "data", options);
      if (this.#failure !== undefined) {
        throw this.#failure.with({ outcome: "NOT_COMMITTED", metadata: { request_id: requestId } });
      }
    } catch (error) {
      if (!(error instanceof SafefileError)) throw error;
      this.#answers.push({ requestId, path, error });
      return;
    }
    const sha256 = createHash("sha256").update(data).digest();
    const request = create(WriteFileRequestSchema, {
      volume,
      path,
      options,
      data,
      sha256,
      ...(mode === undefined ? {} : { mode }),
      ...updateTimeOf(modifiedTime),
    });
    const retry = channel.retry();
    const answerMsMax = this.settings.answerMsMax(write);
    const pending = { requestId, path, request, sizeBytes: data.length, answerMsMax, retry };
    this.#waiting.push({ ...pending, stream: undefined, lost: false });
    this.#pending.set(requestId, this.#waiting.at(-1)!);
    this.#pendingBytes += data.length;
  }

  #openStream(): WriteStream {
    const stream: WriteStream = new WriteStream(
      this.settings.channel,
      {
        answered: (write, answer) => {
          this.#retry.reset();
          this.#answered(stream, write, answer);
        },
        broken: (broken, found) => void this.#broken(broken, found),
      },
      this.options.shortAnswers ?? false,
    );
    this.#streams.add(stream);
    return stream;
  }

  #answered(stream: WriteStream, write: PendingWrite, { case: kind, value }: WriteFilesResponse["answer"]): void {
    if (kind === "result") this.#settle(write, { result: value });
    else if (kind === "error") {
      const { channel, volume } = this.settings;
      const reach = { volume, paths: [write.path] };
      const said = channel.locks.explained(SafefileError.fromStatus(value), reach, write.request.options?.lockId);
      const error = said.with({ outcome: said.outcome ?? "UNKNOWN", metadata: { request_id: write.requestId } });
      const isRepeatable = error.code === Code.UNAVAILABLE || error.code === Code.UNAUTHENTICATED;
      if (isRepeatable) void this.#repeat(stream, write, error);
      else this.#settle(write, { error: write.retry.note(error) });
    } else {
      const error = new SafefileError(Code.INTERNAL, "The server's answer holds no result.");
      this.#settle(write, { error: error.with({ outcome: "UNKNOWN", metadata: { request_id: write.requestId } }) });
    }
    this.#changed();
  }

  /**
   * Sends a write again after a pause, on a new stream. The old stream is ended, because a draining replica waits for
   * its streams to end. The new stream may reach another replica, and gets a new token if the old token was rejected.
   */
  async #repeat(stream: WriteStream, write: PendingWrite, error: SafefileError): Promise<void> {
    stream.end();
    if (this.#open === stream) this.#open = undefined;
    try {
      await write.retry.after(error, this.#signal);
      if (this.#pending.get(write.requestId) === write) this.#waiting.push(write);
    } catch (failure) {
      this.#settle(write, { error: failure as SafefileError });
    }
    this.#changed();
  }

  /** Sends the unanswered writes of a broken stream again, in the same order and with the same request ids. */
  async #broken(stream: WriteStream, { error, left }: Break): Promise<void> {
    this.#streams.delete(stream);
    if (this.#open === stream) this.#open = undefined;
    if (left.length === 0) return;
    for (const write of left) if (write.lost) write.retry.note(error.with({ outcome: "UNKNOWN" }));
    this.#waiting.unshift(...left);
    this.#pausing = true;
    try {
      await this.#retry.after(error, this.#signal);
      this.#pausing = false;
      this.#changed();
    } catch (failure) {
      if (!this.#left.signal.aborted) this.#fail(failure);
    }
  }

  #settle(write: PendingWrite, how: { result: MutationResult } | { error: SafefileError }): void {
    const { requestId, path, sizeBytes } = write;
    if (!this.#pending.delete(requestId)) return;
    this.#pendingBytes -= sizeBytes;
    this.#answers.push({ requestId, path, ...how });
  }

  /** Fails the whole call. Each pending write is answered with the error, which is then thrown. */
  #fail(failure: unknown): void {
    if (this.#failure !== undefined) return;
    const error =
      failure instanceof SafefileError
        ? failure
        : new SafefileError(Code.INTERNAL, `The writes could not go on: ${failure}`, { cause: failure });
    const isOpen = (write: PendingWrite) =>
      write.lost || write.stream !== undefined || write.retry.unsettled !== undefined;
    const isUnknown = [...this.#pending.values()].some(isOpen);
    this.#failure = error.with({ outcome: isUnknown ? "UNKNOWN" : "NOT_COMMITTED" });
    for (const write of [...this.#pending.values()]) {
      const outcome = isOpen(write) ? "UNKNOWN" : "NOT_COMMITTED";
      this.#settle(write, { error: error.with({ outcome, metadata: { request_id: write.requestId } }) });
    }
    this.#changed();
  }

  #changed(): void {
    this.#advance();
    this.#wake();
  }

  async #leave(): Promise<void> {
    this.#left.abort();
    // If every write has been answered, close the streams normally. Otherwise cancel them, abandoning their writes.
    for (const stream of this.#streams) {
      if (this.#pending.size === 0 && this.#failure === undefined) stream.end();
      else stream.cancel();
    }
    const ended = this.#drained && this.#sourceFailure === undefined;
    if (ended || this.#source.return === undefined) return;
    // Close the source. If a read is in progress, the close is not awaited, because that read may block indefinitely.
    const closed = Promise.resolve(this.#source.return()).catch(() => undefined);
    if (!this.#reading) await closed;
  }
}
