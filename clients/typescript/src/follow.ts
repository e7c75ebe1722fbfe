import type { DescMethodServerStreaming, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { ClientReadableStream } from "@grpc/grpc-js";
import { type Channel, cancelled, isServiceError } from "./channel.js";
import { SafefileError } from "./safefile-error.js";

/** A server stream that can resume after a message. */
export interface Followed<Method extends DescMethodServerStreaming> {
  readonly method: Method;
  /** The position to begin at; "" leaves it to the service. */
  readonly from: string;
  /** The request for the messages after `position`. */
  request(position: string): MessageInitShape<Method["input"]>;
  /** The position of a message. Undefined when the stream cannot resume after it. */
  positionOf(message: MessageShape<Method["output"]>): string | undefined;
}

/**
 * Yields the messages of a stream until it ends or `signal` is aborted. When the service is UNAVAILABLE, for example
 * because its replica drains, the stream resumes after the last message seen, on another replica if the address names
 * several. Each message resets the count of attempts.
 */
export async function* follow<Method extends DescMethodServerStreaming>(
  channel: Channel,
  { method, from, request, positionOf }: Followed<Method>,
  signal: AbortSignal | undefined,
): AsyncGenerator<MessageShape<Method["output"]>> {
  const retry = channel.retry();
  let position: string | undefined = from;
  for (;;) {
    if (signal?.aborted) throw cancelled(signal, undefined, undefined);
    const call: ClientReadableStream<unknown> = channel.serverStream(method, request(position));
    const abort = () => call.cancel();
    call.on("error", () => undefined);
    signal?.addEventListener("abort", abort, { once: true });
    try {
      for await (const message of call as AsyncIterable<MessageShape<Method["output"]>>) {
        position = positionOf(message);
        retry.reset();
        yield message;
      }
      return;
    } catch (error) {
      if (signal?.aborted) throw cancelled(signal, undefined, undefined);
      const failure = isServiceError(error) ? SafefileError.fromCall(error) : error;
      if (position === undefined) throw failure;
      await retry.after(failure, signal);
    } finally {
      signal?.removeEventListener("abort", abort);
      call.cancel();
    }
  }
}
