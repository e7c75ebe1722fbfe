import { LockUnavailableError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";
import type { Quorum } from "../leases/quorum.js";
import { type LockRow, type LockServer, parseRow, type Reply, type Verb } from "../leases/server.js";

const PATHS_PER_STEP = 1_000;

/** Asks all lock servers the same. Throws LOCK_UNAVAILABLE when no majority answers. */
export async function askAll(
  quorum: Quorum,
  path: string,
  verb: Exclude<Verb, "acquire">,
  ...args: (string | number)[]
): Promise<Reply[]> {
  const asked = quorum.servers.map((server) => server.ask(verb, ...args));
  const answers = await Promise.allSettled(asked);
  const replies = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (replies.length >= quorum.majority) return replies;
  const failure = answers.find((answer) => answer.status === "rejected");
  throw new LockUnavailableError({ path }, failure?.reason);
}

/** Returns the lease `id` as a majority of the servers has it; undefined when it has ended. */
export async function look(quorum: Quorum, id: LeaseId, path: string): Promise<LockRow | undefined> {
  const replies = await askAll(quorum, path, "look", id);
  const lines = replies.flatMap(([found, , text, leftMs]) => {
    const line = found === 1 ? parseRow(id, String(text), Number(leftMs)) : undefined;
    return line?.state === "holding" ? [line] : [];
  });
  return agreed(lines, quorum.majority);
}

/** Picks the row with the time for which a majority still has the lease; undefined when no majority has it. */
function agreed(lines: readonly LockRow[], majority: number): LockRow | undefined {
  return lines.toSorted((left, right) => right.remainingMs - left.remainingMs)[majority - 1];
}

/**
 * Lists the leases that a majority of the servers has, and the requests that wait at any of them: a request that only a
 * minority granted waits at the others. Throws LOCK_UNAVAILABLE when no majority answers.
 */
export async function everyone(quorum: Quorum): Promise<LockRow[]> {
  const answers = await Promise.allSettled(quorum.servers.map(linesOf));
  const told = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (told.length < quorum.majority) {
    const failure = answers.find((answer) => answer.status === "rejected");
    throw new LockUnavailableError({ path: "" }, failure?.reason);
  }
  const byId = Map.groupBy(told.flat(), ({ entry }) => entry.id);
  return [...byId.values()].flatMap((lines) => {
    const holding = lines.filter(({ state }) => state === "holding");
    const waiting = lines.find(({ state }) => state === "waiting");
    return agreed(holding, quorum.majority) ?? waiting ?? [];
  });
}

async function linesOf(server: LockServer): Promise<LockRow[]> {
  const lines = new Map<string, LockRow>();
  for (let after = "-"; ; ) {
    const [count, , last, found] = await server.ask("list", after, PATHS_PER_STEP);
    for (const [id, text, leftMs] of found as [string, string, number][]) {
      const line = parseRow(id, text, Number(leftMs));
      if (line) lines.set(id, line);
    }
    if (Number(count) < PATHS_PER_STEP) return [...lines.values()];
    after = `(${String(last)}`;
  }
}
