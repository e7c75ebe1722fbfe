import type { DescMethodServerStreaming, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { type ClientReadableStream, status as Code } from "@grpc/grpc-js";
import { type Channel, cancelled, isServiceError } from "./channel.js";
import { DropGuard } from "./drop-guard.js";
import { IdleTimer } from "./idle-timer.js";
import type { RetryPolicy } from "./retry.js";
import { SafefileError } from "./safefile-error.js";
import { TroubleReporter } from "./trouble.js";

/** A server stream that can resume after a message. */
export interface Followed<Method extends DescMethodServerStreaming> {
  readonly method: Method;
  /** The position to begin at; "" leaves it to the service. */
  readonly from: string;
  /** The request for the messages after `position`. */
  request(position: string): MessageInitShape<Method["input"]>;
  /** The position of a message. Undefined when the stream cannot resume after it. */
  positionOf(message: MessageShape<Method["output"]>): string | undefined;
  /** The stream has heartbeats, and only the caller ends it. */
  readonly isEndless?: boolean;
  /** Called when the stream has broken after a message and the client tries again, and when the code changes. */
  readonly onInterrupted?: ((error: SafefileError) => void) | undefined;
}

/**
 * Yields the messages of a stream until it ends or `signal` is aborted. When the service is UNAVAILABLE, for example
 * because its replica drains, the stream resumes after the last message seen, on another replica if the address names
 * several. An endless stream also resumes when it falls silent, and never gives up once it has begun.
 */
export async function* follow<Method extends DescMethodServerStreaming>(
  channel: Channel,
  { method, from, request, positionOf, isEndless = false, onInterrupted }: Followed<Method>,
  signal: AbortSignal | undefined,
  policy?: Partial<RetryPolicy>,
): AsyncGenerator<MessageShape<Method["output"]>> {
  const retry = channel.retry(policy);
  const reporter = isEndless && !onInterrupted ? new TroubleReporter("a watch") : undefined;
  let isRunning = false;
  let toldCode: Code | undefined;
  let position: string | undefined = from;
  for (;;) {
    if (signal?.aborted) throw cancelled(signal, undefined, undefined);
    const call: ClientReadableStream<unknown> = channel.serverStream(method, request(position), isEndless);
    channel.untilClosed(call);
    using _guard = new DropGuard(call);
    const abort = () => call.cancel();
    const idle = new IdleTimer(channel.idleMsMax, abort);
    const messages: AsyncIterator<MessageShape<Method["output"]>> = call[Symbol.asyncIterator]();
    const take = () => (isEndless ? idle.during(messages.next()) : messages.next());
    let hasBegun = false;
    call.on("error", () => undefined);
    signal?.addEventListener("abort", abort, { once: true });
    try {
      for (let next = await take(); !next.done; next = await take()) {
        position = positionOf(next.value);
        if (!hasBegun) retry.persist(isEndless);
        hasBegun = true;
        isRunning = true;
        retry.reset();
        reporter?.recovered();
        yield next.value;
      }
      return;
    } catch (error) {
      if (signal?.aborted) throw cancelled(signal, undefined, undefined);
      const reported = isServiceError(error) ? SafefileError.fromCall(error) : error;
      const failure = idle.expired ? silent(channel.idleMsMax) : reported;
      if (position === undefined) throw failure;
      await retry.after(failure, signal).catch((last) => {
        throw signal?.aborted ? cancelled(signal, undefined, undefined) : last;
      });
      if (!isRunning || !(failure instanceof SafefileError)) continue;
      reporter?.failed(failure);
      if (hasBegun || failure.code !== toldCode) onInterrupted?.(failure);
      toldCode = failure.code;
    } finally {
      signal?.removeEventListener("abort", abort);
      call.cancel();
    }
  }
}

const silent = (idleMsMax: number): SafefileError =>
  new SafefileError(Code.UNAVAILABLE, `The replica sent nothing for ${idleMsMax} ms, not even a heartbeat.`);
