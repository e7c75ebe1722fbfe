import type { LeaseId } from "../../model/operation.js";
import { formatEntry, type LockRow, parseRow } from "../leases/server.js";
import { fromText, type LockRecord, toText } from "./record.js";

/** The result of a BreakLock call. It is stored on the volume, so that a retry of the call gets the same answer. */
export interface Broken {
  readonly line: LockRow;
  /** The file of a client's lock; undefined for the lease of an operation. */
  readonly record: LockRecord | undefined;
  /** The outcome of the operation that ran under the broken lock or lease; undefined if there was no such operation. */
  readonly outcome: "COMMITTED" | "NOT_COMMITTED" | undefined;
  readonly requestId: string;
  readonly reason: string;
}

export function toBrokenText({ line, record, ...rest }: Broken): string {
  const { remainingMs } = line;
  return JSON.stringify({ ...rest, remainingMs, entry: formatEntry(line.entry), record: record && toText(record) });
}

/** Returns undefined for text that was not written completely. */
export function fromBrokenText(id: LeaseId, text: string): Broken | undefined {
  try {
    const { outcome, requestId, reason, remainingMs, entry, record } = JSON.parse(text) as Omit<Broken, "record"> &
      Record<"entry" | "record", string> & { remainingMs: number };
    const line = parseRow(id, `h${entry}`, remainingMs);
    return line && { line, record: record ? fromText(id, record) : undefined, outcome, requestId, reason };
  } catch {
    return undefined;
  }
}
