import { LimitExceededError } from "../../errors/index.js";
import { within } from "../../model/async/waiting.js";

/** The next message; undefined at the end. Throws when none comes for `idleMs`, so that every transfer ends. */
export async function nextMessage<T>(
  messages: AsyncIterator<T>,
  idleMs: number,
  signal?: AbortSignal,
): Promise<T | undefined> {
  signal?.throwIfAborted();
  const stalled = () => new LimitExceededError({ field: "chunk", limit: `${idleMs} ms between two messages` });
  const result = await within(idleMs, messages.next(), signal, stalled).catch((error: unknown) => {
    throw signal?.aborted ? signal.reason : error;
  });
  return result.done ? undefined : result.value;
}
