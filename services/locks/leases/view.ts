import { LockUnavailableError } from "../../errors/index.js";
import { waitFor } from "../../model/async/waiting.js";
import type { LeaseId } from "../../model/operation.js";
import type { Quorum } from "./quorum.js";
import { type LockRow, type LockServer, parseRow } from "./server.js";

/** How many paths of a lock table one request lists. It is small, because Redis serves no other request meanwhile. */
const PAGE_PATHS = 200;
/**
 * How long to wait for the remaining lock servers once a majority has answered. Their answers can matter: if servers A
 * and B have an entry, the answers of A and C alone show no majority for it.
 */
const OTHERS_MS = 400;

/** Reads a server's whole lock table, page by page. A change made meanwhile may or may not show. */
export async function listServer(server: LockServer, pagePaths = PAGE_PATHS): Promise<LockRow[]> {
  const rows = new Map<LeaseId, LockRow>();
  for (let after = "-"; ; ) {
    const [count, , last, found] = await server.ask("list", after, pagePaths);
    for (const [id, text, remainingMs] of found as [string, string, number][]) {
      const row = parseRow(id, text, remainingMs);
      if (row) rows.set(row.entry.id, row);
    }
    if (count < pagePaths) return [...rows.values()];
    after = `(${last as string}`;
  }
}

/** Returns the entries that a majority of the servers has. Throws LOCK_UNAVAILABLE when no majority answers. */
export async function listAll({ servers, majority }: Quorum): Promise<LockRow[]> {
  const lists: LockRow[][] = [];
  const enough = Promise.withResolvers<void>();
  let failure: unknown;
  // Ask only the connected servers. Asking an unresponsive server would only add a timeout.
  const asked = servers
    .filter(({ isConnected }) => isConnected)
    .map(async (server) => {
      try {
        lists.push(await listServer(server));
        if (lists.length >= majority) enough.resolve();
      } catch (error) {
        failure = error;
      }
    });
  const all = Promise.all(asked);
  await Promise.race([enough.promise, all]);
  if (lists.length < majority) throw new LockUnavailableError({ path: "" }, failure);
  await waitFor(all, OTHERS_MS);
  return agreed([...lists], majority);
}

/**
 * Returns the entries that a majority of the servers has in the same state, sorted by id. See `agreedRow` for their
 * remaining time.
 */
export function agreed(lists: readonly (readonly LockRow[])[], majority: number): LockRow[] {
  const alike = Map.groupBy(lists.flat(), ({ state, entry }) => `${state} ${entry.id}`);
  return [...alike.values()]
    .flatMap((rows) => agreedRow(rows, majority) ?? [])
    .sort((left, right) => (left.entry.id < right.entry.id ? -1 : 1));
}

/**
 * Takes each server's row for one lease, and returns the row that says how long a majority will still have it. With
 * three servers, that is the row with the second longest remaining time. Undefined if no majority has the lease.
 */
export function agreedRow(rows: readonly LockRow[], majority: number): LockRow | undefined {
  return rows.toSorted((left, right) => right.remainingMs - left.remainingMs)[majority - 1];
}
