import { type ClientReadableStream, status as Code } from "@grpc/grpc-js";
import { cancelled, isServiceError } from "./channel.js";
import { IdleTimer } from "./idle-timer.js";
import { SafefileError } from "./safefile-error.js";

export interface PartsOptions {
  readonly path: string;
  readonly idleMsMax: number;
  readonly signal: AbortSignal | undefined;
}

/** Reads the messages of the call one at a time. Unread messages stay on the connection, which applies backpressure. */
export class Parts<Part> {
  readonly #iterator: AsyncIterator<Part>;
  readonly #idle: IdleTimer;
  readonly #abort = () => this.cancel();
  #ended = false;

  constructor(
    private readonly call: ClientReadableStream<Part>,
    readonly options: PartsOptions,
  ) {
    // An error can arrive after the last read, for example from cancelling. This listener keeps it from going
    // unhandled.
    call.on("error", () => undefined);
    // grpc-js reads 16 messages ahead, which is 4 MiB for each paused download, and has no option for that.
    (call as unknown as { _readableState: { highWaterMark: number } })._readableState.highWaterMark = 1;
    this.#iterator = call[Symbol.asyncIterator]() as AsyncIterator<Part>;
    this.#idle = new IdleTimer(options.idleMsMax, () => call.cancel());
    options.signal?.addEventListener("abort", this.#abort, { once: true });
    if (options.signal?.aborted) this.cancel();
  }

  async next(): Promise<Part | undefined> {
    try {
      const { done, value } = await this.#idle.during(this.#iterator.next());
      if (!done) return value;
      this.#end();
      return undefined;
    } catch (error) {
      const { signal, idleMsMax, path } = this.options;
      this.cancel();
      if (signal?.aborted) throw cancelled(signal, undefined, undefined);
      if (this.#idle.expired) {
        throw silent(path, idleMsMax);
      }
      throw isServiceError(error) ? SafefileError.fromCall(error) : error;
    }
  }

  cancel(): void {
    if (this.#end()) this.call.cancel();
  }

  /** Returns true at the first call only. */
  #end(): boolean {
    if (this.#ended) return false;
    this.#ended = true;
    this.options.signal?.removeEventListener("abort", this.#abort);
    return true;
  }
}

/** The error of a download that made no progress for too long. */
export function silent(path: string, idleMsMax: number): SafefileError {
  return new SafefileError(
    Code.DEADLINE_EXCEEDED,
    `The server sent nothing of ${path} for ${idleMsMax} ms. Read it again.`,
  );
}
