// The client for one Redis lock server. A lease needs a grant, or *vote*, from a majority of these servers. A server
// that may have lost its data must not vote until the leases that it had granted have expired.

import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Redis } from "ioredis";
import { RedisFailure, type RedisServer, redisServer } from "../../errors/index.js";
import { SingleFlight } from "../../model/async/serial.js";
import { waitFor } from "../../model/async/waiting.js";
import type { LeaseId } from "../../model/operation.js";
import { AutoPipeline } from "../../redis/auto-pipeline.js";
import { type Connect, failingFast, silentMsMaxOf } from "../../redis/connecting.js";
import { RedisErrors, reconnectToPrimary } from "../../redis/errors.js";
import type { LockEntry, Owner } from "./entry.js";
import type { Mode, Scope, Target } from "./target.js";

export interface LockServerLimits {
  /** Term of a lease. A server that may have forgotten leases does not vote for this long. */
  readonly leaseMs: number;
  /** How long a command may take before the server counts as silent. */
  readonly commandTimeoutMs: number;
}

/** Receives what a server says to this replica's waiters and holders. */
export interface LockServerListener {
  /** The waiting request `id` may now be first in the queue of `server`, and should ask again. */
  go(server: LockServer, id: LeaseId): void;
  /** Another request waits for the lease `id`. `rank` is that request's sort key in the queue, lowest first. */
  want(id: LeaseId, rank: number): void;
  /**
   * Another replica has written a request into the manifest that all replicas must acknowledge, for example before a
   * compaction. This message asks them to read the manifest now, instead of at their next poll.
   */
  wake?(): void;
  pause?(words: readonly string[]): void;
  /** Whether the Redis process `run` votes already, under another URL. */
  hasVote(run: string): boolean;
}

/** What a server that may have forgotten leases needs before it votes again. */
export interface Safety {
  /** Whether it is certain that no replica holds a lease. The server may then vote without waiting. */
  isNothingGranted(): Promise<boolean>;
  /**
   * Copies the locks that clients hold from the volume into `server`. These locks are stored on the volume because they
   * must survive when a Redis server loses its data.
   */
  restore(server: LockServer): Promise<void>;
}

/** The server answers but may not vote yet: it may have forgotten leases that replicas rely on. */
export class NotVotingError extends Error {}

/** Receives each change of a server's lock table. */
export interface EventListener {
  /** `text` is `<what> <id> <entry>`, as script.ts publishes it. */
  event(server: LockServer, text: string): void;
  /** Events may have been missed. */
  missed(server: LockServer): void;
}

export type Verb =
  | "acquire"
  | "renew"
  | "yield"
  | "release"
  | "install"
  | "look"
  | "list"
  | "bless"
  | "replicate"
  | "abandon";
/**
 * A reply of the Lua script that manages the lock table (script.ts). `nowUs` is the server's clock in microseconds, and
 * `rest` depends on the verb. `result` is one of:
 *
 * - `1`: yes, for example the lease was granted or renewed.
 * - `0`: no.
 * - `-1`: the server may not vote, because it may have lost leases.
 * - `-2`: the request is for a sublease (a lease taken under a parent lease), and the parent lease has ended.
 */
export type Reply = readonly [result: number, nowUs: number, ...rest: unknown[]];

export interface LockRow {
  readonly entry: LockEntry;
  readonly state: "holding" | "waiting";
  readonly remainingMs: number;
}

const ADMIT_RETRY_MS = 50;
const PROBE_MS = 100;

/**
 * The client of one Redis server that stores leases. It has one connection for commands and one for pub/sub messages. A
 * server "votes" by granting or refusing a request for a lease. It is in one of three states:
 *
 * - Unreachable: the server is disconnected, or has not answered since a command timed out. It is not asked to vote
 *   until it answers again.
 * - Not admitted: the server answers, but may have lost leases in a restart, flush or failover, and so could grant them
 *   twice. `admitVoter` polls until voting is safe.
 * - Voting: the server is admitted, and `votingRun` holds the `run_id` of its Redis process. If a reply shows that
 *   Redis was restarted or flushed since then, `ask` returns the server to the state "not admitted".
 */
export class LockServer {
  private readonly client: Redis;
  private readonly subscriber: Redis;
  private readonly prefix: string;
  private readonly sha1: string;
  /** The `run_id` of the Redis process that was admitted as a voter; undefined while the server may not vote. */
  private votingRun: string | undefined;
  private silent = false;
  private subscriberPing: Promise<unknown> | undefined;
  private connections = 0;
  private readonly admission = new SingleFlight();
  private readonly eventListeners = new Set<EventListener>();
  private isClosed = false;
  private readonly clock = new Clock();
  /**
   * Times the wait before the server may vote again. `since` is a marker that the server creates anew after each loss
   * of data. `fromMs` is when this replica first saw that marker, by the monotonic clock.
   */
  private waiting = { since: "", fromMs: 0 };
  private readonly gathering: AutoPipeline;
  private readonly name: RedisServer;
  private readonly errors: RedisErrors;
  /** The last error reply that the server gave during an attempt to admit it as a voter. */
  private refusal: RedisFailure | undefined;

  constructor(
    /** The server's URL. It may contain a password, so it must never appear in logs, errors or traces (I15). */
    readonly url: string,
    volumeId: string,
    readonly limits: LockServerLimits,
    private readonly safety: Safety,
    private readonly listener: LockServerListener,
    private readonly onError: (error: Error) => void,
    connect: Connect,
    private readonly script: string,
  ) {
    this.sha1 = createHash("sha1").update(script).digest("hex");
    this.prefix = `safefile:{${volumeId}}:lock:`;
    this.name = redisServer(url);
    this.client = connect(url, { ...failingFast(limits.commandTimeoutMs), reconnectOnError: reconnectToPrimary() });
    this.errors = new RedisErrors(this.name, this.client, onError);
    const begin = (): void => {
      this.connections += 1;
      this.silent = false;
      this.votingRun = undefined;
      this.admitVoter();
    };
    if (this.client.status === "ready") begin();
    this.client.on("ready", begin);
    // Retry without limit, so that the subscription below succeeds even if the server is unreachable at startup.
    this.subscriber = connect(url, { maxRetriesPerRequest: null });
    new RedisErrors(this.name, this.subscriber, onError);
    this.subscriber.on("message", (channel: string, message: string) => {
      if (channel === `${this.prefix}e`) for (const each of this.eventListeners) each.event(this, message);
      else this.hear(message);
    });
    this.gathering = new AutoPipeline(this.client);
    this.subscriber.on("close", () => {
      for (const each of this.eventListeners) each.missed(this);
    });
    // A failure is ignored: without wake-up messages, waiters still make progress by polling.
    this.subscriber.subscribe(`${this.prefix}c`).catch(() => undefined);
  }

  get isConnected(): boolean {
    return this.client.status === "ready" && !this.silent;
  }

  /** Whether its vote counts at this moment. */
  get isVoting(): boolean {
    return this.votingRun !== undefined && this.isConnected;
  }

  /** Whether this is the Redis process `run`, and has been admitted on the present connection. */
  votesAs(run: string): boolean {
    return this.votingRun === run && this.client.status === "ready";
  }

  /** The server's clock minus this process's monotonic clock, in microseconds. */
  get offsetUs(): number | undefined {
    return this.clock.offsetUs;
  }

  /** Uses both connections, so that one that has fallen silent is made anew before a request needs it. */
  async keepAlive(): Promise<void> {
    this.client.ping().catch((error: unknown) => this.noteSilence(error));
    // The subscriber keeps its commands across reconnects, so one ping is enough.
    this.subscriberPing ??= this.subscriber.ping().catch(() => undefined);
    const { stream } = this.subscriber;
    if (await waitFor(this.subscriberPing, silentMsMaxOf(this.limits.commandTimeoutMs), undefined, false))
      this.subscriberPing = undefined;
    else stream?.destroy();
  }

  private hear(message: string): void {
    const [what, id, rank] = message.split(" ");
    if (what === "go") this.listener.go(this, id as LeaseId);
    if (what === "want") this.listener.want(id as LeaseId, Number(rank));
    if (what === "wake") this.listener.wake?.();
    if (what === "pause") this.listener.pause?.(message.split(" ").slice(1));
  }

  /** Sends a message to `hear` on all replicas. Errors are ignored, because each such message is only a hint. */
  broadcast(message: string): void {
    if (this.isConnected) this.client.publish(`${this.prefix}c`, message).catch(() => undefined);
  }

  /**
   * Subscribes `listener` to the changes of this server's lock table: a lease is granted, a request starts to wait, or
   * a lease or wait ends. Returns a function that unsubscribes the listener.
   */
  async listen(listener: EventListener): Promise<() => Promise<void>> {
    this.eventListeners.add(listener);
    if (this.eventListeners.size === 1) await this.briefly(this.subscriber.subscribe(`${this.prefix}e`));
    return async () => {
      this.eventListeners.delete(listener);
      if (this.eventListeners.size === 0) await this.briefly(this.subscriber.unsubscribe(`${this.prefix}e`));
    };
  }

  /**
   * Waits for a command of the subscriber connection, but at most for the command timeout. That connection queues
   * commands while the server is unreachable, which would otherwise hang a lock watch.
   */
  private async briefly(command: Promise<unknown>): Promise<void> {
    const answered = command.catch(() => undefined);
    if (this.isConnected) await waitFor(answered, this.limits.commandTimeoutMs);
  }

  /** Runs one verb of the script. Throws RedisFailure or NotVotingError. */
  async ask(verb: Verb, ...args: (string | number)[]): Promise<Reply> {
    if (verb === "acquire" || verb === "replicate") {
      if (this.silent) throw this.errors.of(new Error("timed out"));
      if (!this.votingRun && this.refusal) throw this.refusal;
      if (!this.votingRun) throw new NotVotingError(`Redis at ${this.name} may not vote yet`);
      args.unshift(this.votingRun);
    }
    const askedMs = performance.now();
    const reply = await this.evaluate(verb, args);
    this.clock.read(askedMs, reply[1], performance.now());
    if (reply[0] === -1) {
      this.votingRun = undefined;
      this.admitVoter();
      throw new NotVotingError(`Redis at ${this.name} has forgotten what was granted`);
    }
    return reply;
  }

  private async evaluate(verb: Verb, args: (string | number)[]): Promise<Reply> {
    try {
      return (await this.gathering.evaluate(this.sha1, this.script, this.prefix, [verb, ...args])) as Reply;
    } catch (error) {
      throw this.noteSilence(error);
    }
  }

  /** After a timeout, no request waits for this server until it has answered a probe. */
  private noteSilence(error: unknown): RedisFailure {
    const failure = this.errors.of(error);
    this.errors.reportFailure(failure);
    if (failure.code === "TIMEOUT" && !this.silent) {
      this.silent = true;
      this.probe();
    }
    return failure;
  }

  private probe(): void {
    if (this.isClosed || !this.silent) return;
    this.client
      .ping()
      .then(() => {
        this.silent = false;
      })
      .catch(() => setTimeout(() => this.probe(), PROBE_MS).unref());
  }

  /** Lets the server vote as soon as that is safe: when no lease that it may have forgotten can still be held. */
  private admitVoter(): void {
    void this.admission.run(() => this.untilAdmitted().catch((error: Error) => this.onError(error)));
  }

  private async untilAdmitted(): Promise<void> {
    let isFirst = true;
    while (!this.isClosed && this.client.status === "ready") {
      try {
        if (await this.isAdmitted(isFirst)) return;
        isFirst = false;
      } catch (error) {
        // Report the error and keep trying, because its cause may be temporary, such as a timeout.
        this.noteRefusal(error);
      }
      await sleep(ADMIT_RETRY_MS, undefined, { ref: false });
    }
  }

  private noteRefusal(error: unknown): void {
    if (!(error instanceof RedisFailure)) {
      this.onError(error as Error); // an error of the volume, for example
      return;
    }
    if (error.isReply) this.refusal = error;
    this.errors.reportFailure(error);
  }

  /**
   * Makes one attempt to admit the server as a voter. The waiting period is measured by this process's monotonic clock.
   * The server's clock may jump just after a restart, which could end the period early.
   */
  private async isAdmitted(isFirst: boolean): Promise<boolean> {
    const { connections } = this;
    const info = await this.client.info("server").catch((error: unknown) => {
      throw this.errors.of(error);
    });
    const run = runOf(info);
    let [isReady, , since] = await this.ask("bless", run, "look");
    if (isReady === 0) {
      if (this.waiting.since !== since) this.waiting = { since: String(since), fromMs: performance.now() };
      // Restore client locks right away, because clients may use and renew them during the waiting period.
      if (isFirst) await this.safety.restore(this);
      const isOver = performance.now() - this.waiting.fromMs >= this.limits.leaseMs;
      if (!isOver && !(await this.safety.isNothingGranted())) return false;
      await this.safety.restore(this);
      [isReady] = await this.ask("bless", run, "vote");
    }
    // If the client has reconnected meanwhile, `run` may name a Redis process that is gone, so try again.
    if (isReady !== 1 || this.connections !== connections) return false;
    // The start refuses two URLs of one server. But a server may have been down then, or a name may have moved since.
    if (run && this.listener.hasVote(run)) throw new RedisFailure(this.name, "SAME_SERVER");
    this.votingRun = run;
    this.refusal = undefined;
    return true;
  }

  close(): void {
    this.isClosed = true;
    for (const client of [this.client, this.subscriber]) {
      client.removeAllListeners("error").on("error", () => undefined);
      client.disconnect();
    }
  }
}

/**
 * Estimates the offset between a server's clock and this process's monotonic clock. The server reads its clock between
 * the request and the reply, so each reply gives an interval that contains the offset. The estimate is the middle of
 * the intersection of all intervals, which a slow reply cannot widen. An empty intersection means that the server's
 * clock was changed, and the estimate restarts from the last reply.
 */
class Clock {
  private fromUs = Number.NEGATIVE_INFINITY;
  private toUs = Number.POSITIVE_INFINITY;

  read(askedMs: number, serverUs: number, answeredMs: number): void {
    const fromUs = serverUs - answeredMs * 1000;
    const toUs = serverUs - askedMs * 1000;
    this.fromUs = Math.max(this.fromUs, fromUs);
    this.toUs = Math.min(this.toUs, toUs);
    if (this.fromUs > this.toUs) [this.fromUs, this.toUs] = [fromUs, toUs];
  }

  get offsetUs(): number | undefined {
    return this.toUs === Number.POSITIVE_INFINITY ? undefined : (this.fromUs + this.toUs) / 2;
  }
}

const runOf = (info: unknown): string => /^run_id:([0-9a-f]{40})\r?$/m.exec(String(info))?.[1] ?? "";

/** Formats an entry for the lock table. */
export function formatEntry({ targets, rank, under, owner }: LockEntry): string {
  return JSON.stringify({ r: rank, u: under, p: owner.party, t: tuplesOf(targets), o: owner });
}

export const tuplesOf = (targets: readonly Target[]): [string, string, string][] =>
  targets.map(({ path, scope, mode }) => [path, scope === "subtree" ? "s" : "p", mode === "shared" ? "s" : "x"]);

/** Parses an entry of the lock table. Returns undefined for text that this service did not write. */
export function parseRow(id: string, text: string, remainingMs: number): LockRow | undefined {
  try {
    const { r, u, t, o } = JSON.parse(text.slice(1)) as { r: number; u: LeaseId; t: string[][]; o: Owner };
    const targets = t.map(([path, scope, mode]) => ({
      path: path as Target["path"],
      scope: (scope === "s" ? "subtree" : "path") as Scope,
      mode: (mode === "s" ? "shared" : "exclusive") as Mode,
    }));
    const entry = { id: id as LeaseId, targets, rank: r, under: u, owner: o };
    return { entry, state: text.startsWith("h") ? "holding" : "waiting", remainingMs };
  } catch {
    return undefined;
  }
}
