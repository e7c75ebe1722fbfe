// Acquires, renews and releases leases by a majority vote of independent Redis lock servers (Redlock). Each server also
// queues waiting requests by *rank*: their arrival time adjusted for priority, lowest first.

import { createHash } from "node:crypto";
import type { Redis } from "ioredis";
import Redlock, { type Lock } from "redlock";
import { RedisFailure } from "../../errors/index.js";
import { until } from "../../model/async/waiting.js";
import type { LeaseId } from "../../model/operation.js";
import { type LockEntry, soloPath } from "./entry.js";
import { formatEntry, type LockRow, type LockServer, parseRow, type Reply, tuplesOf } from "./server.js";
import type { Target } from "./target.js";

/**
 * The allowance for clock drift, as in Redlock. A lease is treated as expired early, by 1 % of its term (time to live)
 * plus 2 ms.
 */
const DRIFT_FACTOR = 0.01;
const DRIFT_MS = 2;
const REACHED_STEP_MS = 5;

/** Until when to rely on a lease that was asked for at `askedMs` with a term of `termMs`, by the monotonic clock. */
export const leaseEndOf = (askedMs: number, termMs: number): number => askedMs + termMs * (1 - DRIFT_FACTOR) - DRIFT_MS;

export interface Granted {
  readonly is: "granted";
  readonly lock: Lock;
  /** Until when the lease may be relied on, by the monotonic clock. */
  readonly endsMs: number;
  /** The lowest rank among the requests that wait for this lease; undefined if none waits. */
  readonly wanted: number | undefined;
  readonly passedLocks: readonly LockEntry[];
}

/**
 * Why an entry ended, as the lock servers publish it: released, left the queue, broken, or aborted in a deadlock
 * (`circles`). Replicas of other versions parse these strings, so they must not change. The details after a dot are in
 * base64url.
 */
export type EndReason = "releases" | "leaves" | "breaks" | `circles.${string}`;

/** What a majority of the servers answered. */
export type Vote =
  | Granted
  /**
   * The request must wait, and `blocker` is an entry that blocks it. `parties` says whether a deadlock is possible:
   * some caller, such as a client session, may hold one lease while it waits for another.
   */
  | { readonly is: "refused"; readonly blocker: LockRow | undefined; readonly parties: boolean }
  /** The request depends on an outer lease (`entry.under`), such as a client's lock, and that lease has ended. */
  | { readonly is: "lost" }
  /**
   * "early": a majority is reachable, but too few servers may vote, because a restarted server must wait until the
   * leases that it has forgotten have expired. "silent": too many servers are unreachable or answer with errors.
   */
  | { readonly is: "early"; readonly error: unknown }
  | { readonly is: "silent"; readonly error: unknown };

export interface Renewed {
  readonly lock: Lock;
  readonly endsMs: number;
  readonly wanted: number | undefined;
  readonly missing: Promise<readonly LockServer[]>;
}

/**
 * A renewal was undecided: some servers renewed the lease, but no majority either renewed it or reported it missing.
 * This happens when a bare majority had granted the lease, and one of those servers has failed.
 */
export class SplitRenewalError extends Error {
  constructor(readonly missing: readonly LockServer[]) {
    super("too few lock servers have the lease");
  }
}

/** Releases that are sent to the servers together. */
interface Releases {
  readonly args: string[];
  readonly known: PromiseWithResolvers<boolean>;
}

/** At most this many releases are sent at once: a server answers no other request while it runs the script. */
const RELEASES_MAX = 64;

/** The arguments of the script's verb `release`. */
const releaseArgs = (id: LeaseId, why: EndReason | "ends", targets: readonly Target[]): [string, string, string] => [
  id,
  why,
  JSON.stringify(tuplesOf(targets)),
];

interface Asking {
  readonly entry: LockEntry;
  /** The entry as the lock table stores it; empty for a renewal. */
  readonly text: string;
  readonly waitMs: number;
  readonly termMs: number;
  readonly replies: Reply[];
  /**
   * The servers that did not grant the request, and so need no release if the vote fails. For a renewal, the servers
   * that lack the lease.
   */
  readonly without: Set<LockServer>;
  /** Errors of servers that failed to answer the question at all. */
  readonly failures: RedisFailure[];
}

const grants = (replies: readonly Reply[]): Reply[] => replies.filter(([result]) => result === 1);

/** The lowest rank of the waiters for the lease, as far as the servers that granted it know. */
function wantedOf({ replies }: Asking): number | undefined {
  const ranks = grants(replies).flatMap(([, , , first]) => (first ? [Number(first)] : []));
  return ranks.length > 0 ? Math.min(...ranks) : undefined;
}

/** The client locks that any granting server has passed. Two majorities share a server, so no held lock is missing. */
function passedLocksOf({ entry, replies }: Asking): LockEntry[] {
  if (entry.owner.atLocks !== "pass") return [];
  const lines = new Map(grants(replies).flatMap(([, , , , passed]) => passed as [id: string, text: string][]));
  return [...lines].flatMap(([id, text]) => parseRow(id, text, 0)?.entry ?? []);
}

const VERBS = ["acquire", "extend", "release"] as const;
const verbOf = new Map(VERBS.map((verb) => [createHash("sha1").update(verb).digest("hex"), verb]));

/**
 * Runs a vote among all lock servers. The `redlock` library asks them concurrently, counts the grants, and undoes them
 * if they are only a minority. Its Lua scripts are not used: each call is redirected to script.ts, and redlock's key
 * only identifies the request.
 */
export class Quorum {
  readonly majority: number;
  private readonly redlock: Redlock;
  private readonly asking = new Map<string, Asking>();
  private releases: Releases | undefined;
  private unanswered = 0;

  constructor(
    readonly servers: readonly LockServer[],
    private readonly termMs: number,
  ) {
    this.majority = Math.floor(servers.length / 2) + 1;
    const voters = servers.map((server) => ({
      evalsha: (hash: string, _keys: number, [id = ""]: string[]) =>
        this.vote(server, verbOf.get(hash) as (typeof VERBS)[number], id as LeaseId),
    }));
    const scripts = { acquireScript: () => "acquire", extendScript: () => "extend", releaseScript: () => "release" };
    const settings = { retryCount: 0, driftFactor: DRIFT_FACTOR };
    this.redlock = new Redlock(voters as unknown as Redis[], settings, scripts);
    this.redlock.on("error", () => undefined); // refusals are counted anyway
    this.redlock._random = () => ""; // saves 16 random bytes for each vote: the request's id is unique already
  }

  /** Asks once. A server that refuses keeps the request in its queue for `waitMs`; with 0 it keeps nothing. */
  async acquire(entry: LockEntry, waitMs: number, termMs = this.termMs): Promise<Vote> {
    this.sendReleases();
    const askedMs = performance.now();
    const text = formatEntry(entry);
    const asking: Asking = { entry, text, waitMs, termMs, replies: [], without: new Set(), failures: [] };
    this.asking.set(entry.id, asking);
    try {
      const lock = await this.redlock.acquire([entry.id], termMs, { retryCount: 0 });
      const endsMs = this.leaseEndOf(askedMs, asking);
      return { is: "granted", lock, endsMs, wanted: wantedOf(asking), passedLocks: passedLocksOf(asking) };
    } catch (error) {
      return this.refusal(asking, error);
    } finally {
      this.asking.delete(entry.id);
    }
  }

  private refusal({ entry, replies, failures }: Asking, error: unknown): Vote {
    const ended = replies.filter(([result]) => result === -2).length;
    if (this.servers.length - ended < this.majority) return { is: "lost" };
    // An error reply, such as "out of memory", would recur on every retry. If such replies rule out a majority, fail
    // now instead of waiting.
    const refusing = failures.filter(({ isReply }) => isReply);
    if (this.servers.length - refusing.length < this.majority) return { is: "silent", error: refusing[0] };
    // Check whether a majority is available by the servers' states, not by the number of replies. redlock returns as
    // soon as the vote is lost, so the reply of a healthy server may still be on its way.
    const voting = this.servers.filter(({ isVoting }) => isVoting).length;
    if (voting < this.majority) {
      const answering = this.servers.filter(({ isConnected }) => isConnected).length;
      return { is: answering >= this.majority ? "early" : "silent", error: failures[0] ?? error };
    }
    for (const [result, , id, text, parties] of replies)
      if (result === 0 && id !== entry.under)
        return { is: "refused", blocker: parseRow(String(id), String(text), 0), parties: Number(parties) > 0 };
    return { is: "refused", blocker: undefined, parties: false };
  }

  /**
   * Restarts the lease's term. Returns until when the lease may be relied on, the lowest rank that waits for it, and
   * the servers that lack it, once all have answered. Throws when no majority has it.
   */
  async renew(entry: LockEntry, lock: Lock, termMs: number): Promise<Renewed> {
    const askedMs = performance.now();
    const asking: Asking = { entry, text: "", waitMs: 0, termMs, replies: [], without: new Set(), failures: [] };
    this.asking.set(entry.id, asking);
    try {
      // redlock refuses to extend a lock that has expired by the wall clock, which can jump. Disable that check. The
      // caller tracks the expiry by the monotonic clock (`endsMs`).
      lock.expiration = Number.POSITIVE_INFINITY;
      const renewed = await this.redlock.extend(lock, termMs, { retryCount: 0 });
      const missing = Promise.all(renewed.attempts).then(() => [...asking.without]);
      return { lock: renewed, endsMs: this.leaseEndOf(askedMs, asking), wanted: wantedOf(asking), missing };
    } catch (error) {
      const isMinority = grants(asking.replies).length > 0 && asking.without.size < this.majority;
      throw isMinority ? new SplitRenewalError([...asking.without]) : error;
    } finally {
      this.asking.delete(entry.id);
    }
  }

  /**
   * Copies a held lease to servers that lack it, because they had granted a competing request or have restarted.
   * Otherwise successive restarts would leave the lease on only a minority. The copies count from the next renewal on.
   */
  async replicate(entry: LockEntry, missing: readonly LockServer[], termMs: number): Promise<void> {
    const text = formatEntry(entry);
    await Promise.allSettled(missing.map((server) => server.ask("replicate", entry.id, text, termMs)));
  }

  /** Whether a server has granted a request on which no majority has decided yet. */
  get isGranting(): boolean {
    return [...this.asking.values()].some(({ replies }) => replies.some(([result]) => result === 1));
  }

  /** When the granted lease expires. A lease that acts under an outer lease expires no later than the outer lease. */
  private leaseEndOf(askedMs: number, { entry, termMs, replies }: Asking): number {
    const ends =
      entry.under === ""
        ? []
        : grants(replies).map(([, , remainingMs]) => leaseEndOf(askedMs, Math.max(0, Number(remainingMs))));
    return Math.min(leaseEndOf(askedMs, termMs), ...ends);
  }

  private async vote(server: LockServer, verb: (typeof VERBS)[number], id: LeaseId): Promise<number> {
    const asking = this.asking.get(id);
    if (!asking) return 0;
    const { entry, waitMs, termMs, replies, without } = asking;
    if (verb === "release") {
      if (without.has(server)) return 1;
      const [result] =
        waitMs > 0
          ? await server.ask("yield", id, waitMs)
          : await server.ask("release", ...releaseArgs(id, "ends", entry.targets));
      return result;
    }
    // `LockServer.ask` does not send `acquire` to a server that may not vote, so that server needs no release if the
    // vote fails. Note that in `without`. Otherwise needless releases would pile up in the connection of an
    // unresponsive server.
    if (verb === "acquire" && !server.isVoting) without.add(server);
    const asked =
      verb === "acquire"
        ? server.ask("acquire", id, asking.text, termMs, waitMs, soloPath(entry) ?? "")
        : server.ask("renew", id, termMs);
    const reply = await asked.catch((error: unknown) => {
      if (error instanceof RedisFailure) asking.failures.push(error);
      throw error;
    });
    replies.push(reply);
    if (reply[0] !== 1) without.add(server);
    return reply[0] === 1 ? 1 : 0;
  }

  /**
   * Removes `id` from all servers, whether it holds or waits. Releases of one turn of the event loop are sent together,
   * before any other request. Resolves to whether a majority has confirmed the release.
   */
  release(id: LeaseId, targets: readonly Target[], why: EndReason): Promise<boolean> {
    if (!this.releases) {
      this.releases = { args: [], known: Promise.withResolvers() };
      queueMicrotask(() => this.sendReleases());
    }
    const { args, known } = this.releases;
    args.push(...releaseArgs(id, why, targets));
    if (args.length >= RELEASES_MAX * 3) this.sendReleases();
    return known.promise;
  }

  private sendReleases(): void {
    const { releases } = this;
    if (!releases) return;
    this.releases = undefined;
    this.unanswered += 1;
    void Promise.allSettled(this.servers.map((server) => server.ask("release", ...releases.args))).then((answers) => {
      this.unanswered -= 1;
      releases.known.resolve(answers.filter(({ status }) => status === "fulfilled").length >= this.majority);
    });
  }

  /** Whether a release is under way that the servers have not answered. */
  get isReleasing(): boolean {
    return this.releases !== undefined || this.unanswered > 0;
  }

  /** Resolves once `isSo` holds for a majority of the servers. */
  async reached(isSo: (server: LockServer) => boolean): Promise<void> {
    await until({ pauseMs: REACHED_STEP_MS }, () => this.servers.filter(isSo).length >= this.majority);
  }

  /**
   * The time by the median of the servers' clocks, in microseconds. The median keeps ranks comparable even if one
   * server's clock jumps.
   */
  nowUs(): number {
    const offsets = this.servers.flatMap(({ offsetUs }) => (offsetUs === undefined ? [] : [offsetUs]));
    offsets.sort((left, right) => left - right);
    const offset = offsets[Math.floor(offsets.length / 2)] ?? performance.timeOrigin * 1000;
    return Math.round(offset + performance.now() * 1000);
  }
}
