import type { LockRecord } from "../../locks/client-locks/record.js";
import type { LockRow } from "../../locks/leases/server.js";
import type { Rights } from "../grpc/rights.js";

/**
 * Removes the paths that the caller may not read from a lock, lease or waiting request. Undefined if no path is left.
 * Client locks also keep `granted`, a path whose holders the caller may know.
 */
export function seenRow(row: LockRow, rights: Rights, granted?: string): LockRow | undefined {
  if (!rights.isLimited) return row;
  const { isClientLock } = row.entry.owner;
  const targets = row.entry.targets.filter(({ path }) => (isClientLock && path === granted) || rights.mayRead(path));
  return targets.length === 0 ? undefined : { ...row, entry: { ...row.entry, targets } };
}

/** Applies `seenRow` to all rows, so that later steps cannot leak unreadable paths. */
export const seenRows = (rows: readonly LockRow[], rights: Rights, granted?: string): LockRow[] =>
  rows.flatMap((row) => seenRow(row, rights, granted) ?? []);

/** A lock's record with only the fencing tokens of the targets that `seenRow` keeps. */
export function seenRecord(record: LockRecord | undefined, rights: Rights, granted?: string): LockRecord | undefined {
  if (!record || !rights.isLimited) return record;
  const { targets } = record.entry;
  const isSeen = (path: string): boolean => path === granted || rights.mayRead(path);
  return { ...record, tokens: record.tokens.filter((_, at) => isSeen(targets[at]?.path ?? "")) };
}
