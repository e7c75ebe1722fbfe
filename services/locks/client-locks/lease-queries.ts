import { LockUnavailableError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";
import type { LockEntry } from "../leases/entry.js";
import type { Quorum } from "../leases/quorum.js";
import { type LockRow, type LockServer, parseRow, tuplesOf, type Verb } from "../leases/server.js";
import type { Target } from "../leases/target.js";
import { agreedRow, listServer } from "../leases/view.js";

const PATHS_PER_STEP = 1_000;

/** The path to show in error messages about `targets`: the first target's path, or "/" for the volume's root. */
export const errorPathOf = (targets: readonly Target[]): string => targets[0]?.path || "/";

/**
 * Runs `ask` on every lock server (an independent Redis instance), and returns the replies. Throws LOCK_UNAVAILABLE
 * when no majority answers.
 */
async function answersOf<T>(quorum: Quorum, path: string, ask: (server: LockServer) => Promise<T>): Promise<T[]> {
  const asked = quorum.servers.map(ask);
  for (const answer of asked) answer.catch(() => undefined);
  // Wait only for the connected servers if they form a majority. Waiting for an unresponsive server would add a timeout
  // to every call.
  const connected = asked.filter((_, at) => quorum.servers[at]?.isConnected);
  const answers = await Promise.allSettled(connected.length >= quorum.majority ? connected : asked);
  const replies = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
  if (replies.length >= quorum.majority) return replies;
  const failure = answers.find((answer) => answer.status === "rejected");
  throw new LockUnavailableError({ path }, failure?.reason);
}

/** Sends the same command to all lock servers. Throws LOCK_UNAVAILABLE when no majority answers. */
export const askAll = (quorum: Quorum, path: string, verb: Exclude<Verb, "acquire">, ...args: (string | number)[]) =>
  answersOf(quorum, path, (server) => server.ask(verb, ...args));

/** Takes an entry out of all lock tables. Watchers are told `why`. Returns whether it held on a majority. */
export async function releaseAll(quorum: Quorum, { id, targets }: LockEntry, why: string): Promise<boolean> {
  const replies = await askAll(quorum, errorPathOf(targets), "release", id, why, JSON.stringify(tuplesOf(targets)));
  return replies.filter(([, , held]) => held === 1).length >= quorum.majority;
}

/** Returns the lease `id` as a majority of the servers has it; undefined when it has ended. */
export async function getLease(quorum: Quorum, id: LeaseId, path: string): Promise<LockRow | undefined> {
  const replies = await askAll(quorum, path, "look", id);
  const lines = replies.flatMap(([found, , text, leftMs]) => {
    const line = found === 1 ? parseRow(id, String(text), Number(leftMs)) : undefined;
    return line?.state === "holding" ? [line] : [];
  });
  return agreedRow(lines, quorum.majority);
}

/**
 * Lists the held leases and the waiting requests. A lease counts as held if a majority of the servers has granted it. A
 * request counts as waiting if any server has it queued, even if a minority has granted it. Throws LOCK_UNAVAILABLE
 * when no majority answers.
 */
export async function listLeases(quorum: Quorum): Promise<LockRow[]> {
  const answers = await answersOf(quorum, "", (server) => listServer(server, PATHS_PER_STEP));
  const byId = Map.groupBy(answers.flat(), ({ entry }) => entry.id);
  return [...byId.values()].flatMap((lines) => {
    const holding = lines.filter(({ state }) => state === "holding");
    const waiting = lines.find(({ state }) => state === "waiting");
    return agreedRow(holding, quorum.majority) ?? waiting ?? [];
  });
}
