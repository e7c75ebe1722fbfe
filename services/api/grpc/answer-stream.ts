import { LimitExceededError } from "../../errors/index.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { within } from "../../model/async/waiting.js";
import type { Allowance } from "./caller-limits.js";
import type { CallerWait } from "./caller-wait.js";
import type { Ended } from "./ended.js";
import type { Reauthorization } from "./reauthorization.js";
import type { Wire } from "./wire.js";

/** The messages of a streamed response. An array means that all are available already, and are sent in one write. */
export type Several<T> = AsyncIterable<T> | readonly [T, ...T[]];

const isComplete = <T>(messages: Several<T>): messages is readonly [T, ...T[]] => Array.isArray(messages);

interface Sending {
  readonly ended: Ended;
  readonly wait?: CallerWait;
  readonly reauthorization: Reauthorization | undefined;
  readonly idleMs: number | undefined;
  readonly onSent: (message: object) => void;
}

/** Sends the messages of a stream. A download whose caller takes no message for `idleMs` is ended. */
export async function sendStream(
  output: Several<object>,
  call: Wire,
  { ended, wait, reauthorization, idleMs, onSent }: Sending,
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
    const verifying = reauthorization?.check();
    if (verifying) await verifying;
    signal.throwIfAborted();
    onSent(message);
    wait?.restart();
    if (call.write(message)) continue;
    const drained = new Promise<void>((resolve) => call.once("drain", resolve));
    const taken = within(idleMs ?? Infinity, drained, signal, stalled);
    await (wait?.excuse(taken) ?? taken);
  }
}

export async function* paced(
  messages: Several<object>,
  pace: NonNullable<Allowance["pace"]>,
  { ended, wait }: Required<Pick<Sending, "ended" | "wait">>,
) {
  for await (const message of messages) {
    await wait.excuse(pace(message, ended.signal));
    yield message;
  }
}
