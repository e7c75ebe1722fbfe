import { LimitExceededError } from "../../errors/index.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { within } from "../../model/async/waiting.js";
import type { Admission } from "./admission.js";
import type { Allowance } from "./caller-limits.js";
import type { Ended } from "./ended.js";
import type { Wire } from "./wire.js";

/** The messages of a streamed response. An array means that all are available already, and are sent in one write. */
export type Several<T> = AsyncIterable<T> | readonly [T, ...T[]];

const isComplete = <T>(messages: Several<T>): messages is readonly [T, ...T[]] => Array.isArray(messages);

interface Sending {
  readonly ended: Ended;
  readonly admission: Admission | undefined;
  readonly idleMs: number | undefined;
  readonly onSent: (message: object) => void;
}

/** Sends the messages of a stream. A download whose caller takes no message for `idleMs` is ended. */
export async function sendStream(
  output: Several<object>,
  call: Wire,
  { ended, admission, idleMs, onSent }: Sending,
): Promise<void> {
  if (isComplete(output)) {
    if (ended.reason !== undefined) throw ended.reason;
    for (const message of output) onSent(message);
    call.write(output);
    return;
  }
  const { signal } = ended;
  const stalled = () => new LimitExceededError({ field: "stream", limit: `${idleMs} ms without taking a message` });
  for await (const message of output) {
    await yieldIfDue();
    const verifying = admission?.check();
    if (verifying) await verifying;
    signal.throwIfAborted();
    onSent(message);
    if (call.write(message)) continue;
    await within(idleMs ?? Infinity, new Promise<void>((resolve) => call.once("drain", resolve)), signal, stalled);
  }
}

export async function* paced(messages: Several<object>, pace: NonNullable<Allowance["pace"]>, signal: AbortSignal) {
  for await (const message of messages) {
    await pace(message, signal);
    yield message;
  }
}
