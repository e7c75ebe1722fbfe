import { LockUnavailableError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";
import { waitFor } from "../../model/waiting.js";
import type { State } from "./entry.js";
import type { Quorum } from "./quorum.js";
import { type LockRow, type LockServer, parseRow } from "./server.js";

/** Paths per request: a server answers no other request while it collects them. */
const PAGE_PATHS = 200;
/**
 * How long to wait for the remaining servers once a majority has answered. An entry may stand on a majority that
 * includes one of them.
 */
const OTHERS_MS = 400;

/** Reads a server's whole lock table, page by page. A change made meanwhile may or may not show. */
export async function listServer(server: LockServer): Promise<LockRow[]> {
  const rows = new Map<LeaseId, LockRow>();
  for (let after = "-"; ; ) {
    const [count, , last, found] = await server.ask("list", after, PAGE_PATHS);
    for (const [id, text, remainingMs] of found as [string, string, number][]) {
      const row = parseRow(id, text, remainingMs);
      if (row) rows.set(row.entry.id, row);
    }
    if (count < PAGE_PATHS) return [...rows.values()];
    after = `(${last as string}`;
  }
}

/** Returns the entries that a majority of the servers has. Throws LOCK_UNAVAILABLE when no majority answers. */
export async function listAll({ servers, majority }: Quorum): Promise<LockRow[]> {
  const lists: LockRow[][] = [];
  const enough = Promise.withResolvers<void>();
  let failure: unknown;
  // A server that is known to be silent would only cost a timeout.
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

/** Picks what a majority has in the same state, with the time for which a majority will have it. Sorted by id. */
export function agreed(lists: readonly (readonly LockRow[])[], majority: number): LockRow[] {
  const counted = new Map<string, { id: LeaseId; state: State; rows: LockRow[] }>();
  for (const list of lists)
    for (const row of list) {
      const { state, entry } = row;
      const key = `${state} ${entry.id}`;
      const same = counted.get(key) ?? { id: entry.id, state, rows: [] };
      same.rows.push(row);
      counted.set(key, same);
    }
  return [...counted.values()]
    .filter(({ rows }) => rows.length >= majority)
    .sort((left, right) => (left.id < right.id ? -1 : 1))
    .map(({ rows }) => rows.sort((left, right) => right.remainingMs - left.remainingMs)[majority - 1] as LockRow);
}
