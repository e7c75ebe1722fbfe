/** What a call costs its caller, in the units of admission/work.ts. Rough figures suffice to order callers. */
import { work } from "../../admission/work.js";
import { loopOwners } from "../../model/async/event-loop.js";
import { sessionOf } from "./connection.js";
import { PreEncodedAnswer } from "./frames.js";
import { isWatch } from "./method-kind.js";
import type { OpenCall } from "./open-call.js";
import { rowOf } from "./rights.js";

const CALL_UNITS = 200;
const MESSAGE_UNITS = 20;
const ENTRY_UNITS = 20;
const BYTES_PER_UNIT = 256;

/** Runs a call's handler. Only a read gives way to other callers, because a change holds locks that they may need. */
export async function countingWork(call: OpenCall, handler: () => Promise<void>): Promise<void> {
  const { method, caller, wire } = call;
  const isReported = !(wire.isOfConsole && rowOf(method).isPolled);
  using open = work.begin(caller.identity, sessionOf(wire) ?? call, !isWatch(method), isReported);
  call.work = open;
  open.charge(CALL_UNITS + unitsOf(wire.request));
  await (rowOf(method).audit === "read" && !isWatch(method) ? loopOwners.run(open, handler) : handler());
}

/** Runs one read of a watch that sends contents. It counts and gives way as a call of its own would. */
export async function countingRead<T>({ caller, wire }: OpenCall, read: () => Promise<T>): Promise<T> {
  using open = work.begin(caller.identity, sessionOf(wire) ?? wire, true);
  open.charge(CALL_UNITS);
  return await loopOwners.run(open, read);
}

/** Counts the entries and the content of a message. They lie in its own fields, or in those of its `part`. */
export function unitsOf(message: object | undefined): number {
  if (!message) return 0;
  if (message instanceof PreEncodedAnswer)
    return MESSAGE_UNITS + message.entryCount + message.contentBytes / BYTES_PER_UNIT;
  const { part } = message as { part?: { value?: unknown } };
  let units = MESSAGE_UNITS;
  for (const field of Object.values(part?.value instanceof Object ? part.value : message))
    if (field instanceof Uint8Array) units += field.length / BYTES_PER_UNIT;
    else if (Array.isArray(field)) units += ENTRY_UNITS * field.length;
  return units;
}
