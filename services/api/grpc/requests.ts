import * as grpc from "@grpc/grpc-js";
import { ArgumentInvalidError, CallEndedError } from "../../errors/index.js";
import { Unreadable } from "./definition.js";

export function readableOne(request: object): object {
  if (request instanceof Unreadable)
    throw new ArgumentInvalidError({ field: "request", problem: "is not a well-formed message of this RPC" });
  return request;
}

/** The requests of a stream, until the caller ends it. Throws when the call is cancelled or the replica drains. */
export async function* readable(
  call: grpc.ServerReadableStream<object, object>,
  drained: AbortSignal,
  admit: (message: object) => Promise<void> | undefined,
): AsyncGenerator<object> {
  const messages = (call as AsyncIterable<object>)[Symbol.asyncIterator]();
  /** Ends the current wait. One promise for all waits would keep every message of a long upload in memory. */
  let leave = (): void => undefined;
  const end = (): void => leave();
  drained.addEventListener("abort", end, { once: true });
  try {
    for (;;) {
      const next = await new Promise<IteratorResult<object>>((resolve, reject) => {
        leave = () => reject(drained.reason);
        if (drained.aborted) leave();
        else messages.next().then(resolve, reject);
      });
      if (next.done) break;
      const message = readableOne(next.value);
      const paced = admit(message);
      if (paced) await paced;
      yield message;
    }
  } finally {
    drained.removeEventListener("abort", end);
  }
  // The requests of a cancelled call end like those of a finished one, and grpc-js reports the cancellation only later.
  // Sending the headers makes it check at once. A cancellation that arrives in two packets, an end and a reset, still
  // looks like a finished call. That is why an upload declares its size.
  call.sendMetadata(new grpc.Metadata());
  await new Promise((resolve) => setImmediate(resolve));
  if (call.cancelled) throw new CallEndedError();
}
