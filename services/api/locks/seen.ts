import type { LockRecord } from "../../locks/client-locks/record.js";
import type { LockRow } from "../../locks/leases/server.js";
import type { Rights } from "../grpc/rights.js";

/**
 * Removes the paths that the caller may not read from a lock, lease or waiting request. Undefined if no path is left.
 */
export function seenRow(row: LockRow, rights: Rights): LockRow | undefined {
  if (!rights.isLimited) return row;
  const targets = row.entry.targets.filter(({ path }) => rights.mayRead(path));
  return targets.length === 0 ? undefined : { ...row, entry: { ...row.entry, targets } };
}

/** Applies `seenRow` to all rows, so that later steps cannot leak unreadable paths. */
export const seenRows = (rows: readonly LockRow[], rights: Rights): LockRow[] =>
  rows.flatMap((row) => seenRow(row, rights) ?? []);

/** A lock's record with only the fencing tokens of targets that the caller may read. */
export function seenRecord(record: LockRecord | undefined, rights: Rights): LockRecord | undefined {
  if (!record || !rights.isLimited) return record;
  const { targets } = record.entry;
  return { ...record, tokens: record.tokens.filter((_, at) => rights.mayRead(targets[at]?.path ?? "")) };
}
