import { LimitExceededError } from "../../errors/index.js";
import { within } from "../../model/async/waiting.js";
import { spend } from "../../model/spent-buffers.js";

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
  if (result.done) return undefined;
  const { part } = result.value as { readonly part?: { readonly case?: string; readonly value?: unknown } };
  if (part?.case === "chunk") spend((part.value as { readonly data: Uint8Array }).data.length);
  return result.value;
}
