import { Redis, type RedisOptions } from "ioredis";
import { IndexUnavailableError, type RedisServer, redisServer } from "../../errors/index.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import { byBytes, type FilePath, pathHash } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import { Gathering } from "../../redis/gathering.js";
import { reconnectToPrimary, Trouble } from "../../redis/trouble.js";
import { NOTHING_PACKED, type Packed } from "../../storage/journal/packed.js";
import { Bounds, type Line } from "./bounds.js";
import { ChangesReader, ChangesTail, runOf } from "./changes.js";
import { Coverage } from "./coverage.js";
import { unpackOperation } from "./entry.js";
import { type Known, LookUps } from "./look-ups.js";
import { Pieces } from "./pieces.js";
import { RecentRequests } from "./recent-requests.js";
import { Roll } from "./roll.js";
import {
  ANNOUNCE,
  CLAIM_REBUILD,
  END_REBUILD,
  FORGET,
  LOOK_UP,
  PATHS,
  READY,
  RENEW_REBUILD,
  type Script,
} from "./scripts.js";
import { Untold } from "./untold.js";

export type { Known } from "./look-ups.js";

export interface IndexLimits {
  readonly commandTimeoutMs: number;
  readonly requestIdKeepMs: number;
  /** About how many changes the log for watchers keeps. */
  readonly changesKeptMax: number;
}

const isMissingScript = (error: unknown): boolean => error instanceof Error && error.message.startsWith("NOSCRIPT");

const DELETE_BATCH = 1000;
/** Ends each heartbeat, and `ready`. Version 0.2.0 takes a value without it for one of version 0.1.0. */
const LAYOUT_MARK = "/2";

/** How far the journal of `incarnation` is indexed. */
export interface Watermark {
  readonly incarnation: IncarnationId;
  /** How many batches Redis must have received before this one, and how many including it. */
  readonly expected: number;
  readonly batch: number;
  /** The sequence up to which the journal is indexed; 0 leaves the watermark unchanged. */
  readonly sequence: number;
}

const NO_WATERMARK = { incarnation: "", expected: 0, batch: 0, sequence: 0 };

/**
 * The index in Redis, and the only way to it. It holds hints, which `index/feed/rebuild.ts` makes anew (I8):
 *
 * - for each path a hash: `h` head, `p` path, and for each revision the operation that made it;
 * - all paths in a sorted set, request ids in a hash for each period, and how many there are of both;
 * - for each incarnation the watermark, up to which its journal is indexed;
 * - a bounded log of changes for watchers;
 * - `ready`, which names this build of the index and the life of the Redis process in which it was completed.
 *
 * On a volume of format 3 it is *bounded*: packed revisions may be missing, and whole paths that have no others.
 *
 * Only what may be lost without harm has an expiry: Redis may evict such keys when it is full (`volatile-*`).
 *
 * Invariant: when `h` names an operation, the request ids of that operation and of all before it on the path are
 * indexed. An operation that commits on top of one that is not indexed yet has that one indexed first.
 */
export class Index {
  private readonly redis: Redis;
  private readonly prefix: string;
  private readonly gathering: Gathering;
  private readonly lookUps = new LookUps((keys) => this.carryOut(LOOK_UP, ...keys) as Promise<(string | null)[]>);
  private readonly server: RedisServer;
  private readonly trouble: Trouble;
  private connections = 0;
  /** The connection over which a rebuild of this replica has cleared the index. */
  private clearedOver: number | undefined;
  private packed = NOTHING_PACKED;
  private readonly line: Line = {
    carryOut: (script, ...args) => this.carryOut(script, ...args),
    ask: (call) => this.ask(() => call(this.redis, (name) => this.key(name))),
  };
  readonly recent = new RecentRequests();
  readonly bounds = new Bounds(this.line);
  coverage = new Coverage(this, NOTHING_PACKED);
  /** Called when a change finds the index missing, so that a replica rebuilds it. */
  onMissing: () => void = () => undefined;
  /** Whether the volume has dropped the receipt of an operation. Redis may name its request id for longer than the term. */
  hasExpired: (operation: OperationId) => Promise<boolean> = async () => false;

  constructor(
    private readonly url: string,
    volumeId: string,
    private readonly limits: IndexLimits,
    private readonly onError: (error: Error) => void,
    /** Simulations pass a Redis of their own. */
    private readonly connect = (to: string, options: RedisOptions): Redis => new Redis(to, options),
  ) {
    this.prefix = `safefile:{${volumeId}}:`;
    this.redis = this.open(limits.commandTimeoutMs);
    this.server = redisServer(url);
    this.gathering = new Gathering(this.redis);
    this.trouble = new Trouble(this.server, this.redis, onError);
    this.redis.on("connect", () => {
      this.connections += 1;
    });
  }

  /** Names the packs that answer for what a bounded index lacks. */
  restOn(packed: Packed): void {
    this.packed = packed;
    this.coverage = new Coverage(this, packed);
  }

  private open(commandTimeout: number): Redis {
    return this.connect(this.url, {
      commandTimeout,
      enableOfflineQueue: false,
      maxRetriesPerRequest: 0,
      autoResendUnfulfilledCommands: false,
      retryStrategy: (attempt) => Math.min(50 * attempt, 1000),
      reconnectOnError: reconnectToPrimary(),
    });
  }

  private key(name: string): string {
    return this.prefix + name;
  }

  /** Runs `call`, and turns any failure of Redis into INDEX_UNAVAILABLE. */
  private async ask<T>(call: () => Promise<T>): Promise<T> {
    try {
      return await call();
    } catch (error) {
      if (error instanceof IndexUnavailableError) throw error;
      const failure = this.trouble.of(error);
      this.trouble.tell(failure);
      throw new IndexUnavailableError(failure);
    }
  }

  private carryOut(script: Script, ...args: (string | number | Buffer)[]): Promise<unknown> {
    this.gathering.begin();
    return this.ask(async () => {
      try {
        return await this.redis.evalsha(script.sha1, 1, this.prefix, ...args);
      } catch (error) {
        if (!isMissingScript(error)) throw error;
        return await this.redis.eval(script.text, 1, this.prefix, ...args);
      }
    });
  }

  /** Resolves once Redis has answered. A replica waits for it when it starts. */
  async connected(): Promise<void> {
    if (this.redis.status === "ready") return;
    await new Promise<void>((resolve) => this.redis.once("ready", resolve));
  }

  /**
   * Looks up a request (`ownedId`) and paths before a change, in one round trip. Throws INDEX_UNAVAILABLE while the index is
   * missing or being rebuilt.
   */
  async lookUp(request: string, paths: readonly FilePath[]): Promise<Known> {
    const known = await this.lookUps.ask(request, paths).catch((error: unknown) => {
      this.recent.learn(undefined);
      throw error;
    });
    // Any answer may end the search of a change. The next change under its lease then does not search that far (I5).
    this.recent.learn(known?.stamp);
    if (known?.earlier && (await this.hasExpired(known.earlier))) return { ...known, earlier: undefined };
    if (known) return known;
    this.onMissing();
    throw new IndexUnavailableError();
  }

  /** The last indexed operation of a path, as a hint: undefined also while Redis does not answer. */
  async headOf(path: FilePath): Promise<OperationId | undefined> {
    if (this.isInDoubt || path === "") return undefined;
    return (await this.lookUps.ask("", [path]).catch(() => undefined))?.heads.get(path);
  }

  /** Whether the last look-up failed. Then a change waits for the next one before it touches the volume. */
  get isInDoubt(): boolean {
    return this.lookUps.isInDoubt;
  }

  /** Whether the index is complete. The loss of a single key, by eviction or deletion, makes it incomplete. */
  async isReady(): Promise<boolean> {
    return (await this.carryOut(READY)) !== null;
  }

  /** Marks the index as incomplete, so that the next replica that looks rebuilds it. */
  async invalidate(): Promise<void> {
    await this.ask(() => this.redis.del(this.key("ready")));
  }

  /**
   * Indexes committed operations, then moves the watermark. If Redis has lost batches that it had received, the
   * watermark stays, and is returned.
   */
  async apply(records: readonly OperationRecord[], watermark?: Watermark): Promise<number | undefined> {
    const stands = await this.announce(records, this.limits.changesKeptMax, watermark);
    return stands >= 0 ? stands : undefined;
  }

  /** Like `apply`, for a rebuild. It adds nothing to the log of changes: a rebuild starts a new log when it ends. */
  async reapply(records: readonly OperationRecord[]): Promise<void> {
    await this.announce(records, 0, undefined);
  }

  /** Like `apply`, for `Coverage`, which cannot bridge before it has ended. */
  async applyPacked(receipts: readonly OperationRecord[]): Promise<void> {
    await this.announce(receipts, this.limits.changesKeptMax, undefined, false);
  }

  /**
   * Sends many changes by several script calls, and the watermark with the last. After a failure some may be indexed;
   * repeating them does no harm.
   */
  private async announce(
    records: readonly OperationRecord[],
    changesKeptMax: number,
    watermark: Watermark | undefined,
    bridges = true,
  ): Promise<number> {
    const { connections } = this;
    const pieces = new Pieces(records, this.limits.requestIdKeepMs);
    for (;;) {
      const { changes, args, isLast } = pieces.next();
      const { incarnation, expected, batch, sequence } = (isLast && watermark) || NO_WATERMARK;
      const reply = await this.carryOut(ANNOUNCE, changesKeptMax, incarnation, expected, batch, sequence, ...args);
      const [stands = -1, ...behind] = reply as number[];
      if (bridges && behind.length > 0) await this.coverage.bridge(behind.flatMap((at) => changes[at] ?? []));
      if (isLast) return stands;
      // After a reconnect, Redis may have restarted and lost what was just written.
      if (this.connections !== connections) throw new IndexUnavailableError();
    }
  }

  get untold(): Untold {
    return new Untold(this.line, this.limits.changesKeptMax);
  }

  get roll(): Roll {
    return new Roll(this.prefix, (call) => this.ask(() => call(this.redis)));
  }

  /** Reads the log of changes without waiting. */
  get changes(): ChangesReader {
    return new ChangesReader(this.redis, this.key("changes"), this.key("ready"), (call) => this.ask(call));
  }

  /** Reads the log of changes and can wait for more. It has a connection of its own, which the caller must close. */
  followChanges(waitMsMax: number): ChangesTail {
    const redis = this.open(this.limits.commandTimeoutMs + waitMsMax);
    new Trouble(this.server, redis, this.onError);
    // A command before the connection is open would fail, and be reported as a Redis that cannot be reached.
    const tried = new Promise((resolve) => redis.once("ready", resolve).once("close", resolve));
    return new ChangesTail(redis, this.key("changes"), this.key("ready"), (call) => tried.then(() => this.ask(call)));
  }

  /** The newest revision of `path` up to which all revisions are indexed; 0 for none. */
  async indexedRevision(path: FilePath): Promise<number> {
    const head = await this.ask(() => this.redis.hget(this.key(`f:${pathHash(path)}`), "h"));
    return Number.parseInt(head ?? "0", 10);
  }

  /** Names the period since the last start or failover of Redis. */
  async run(): Promise<string> {
    return runOf(await this.ask(() => this.redis.info()));
  }

  /** The `run` in which the index was built; undefined while the index is missing. */
  async builtIn(): Promise<string | undefined> {
    return (await this.ask(() => this.redis.get(this.key("ready"))))?.split("/")[1];
  }

  /** The number of the connection to Redis. After a reconnect, Redis may have lost recent writes. */
  get connection(): number {
    return this.connections;
  }

  /**
   * Sets the watermark of an incarnation that has ended. Throws INDEX_UNAVAILABLE when `connection` is not the current
   * one, since Redis may have lost what was indexed over it.
   */
  async account(incarnation: IncarnationId, sequence: number, connection: number): Promise<void> {
    if (this.connections !== connection) throw new IndexUnavailableError();
    await this.apply([], { incarnation, expected: 0, batch: 0, sequence });
  }

  /** While a bounded index is missing, all that is packed counts as indexed: the rebuild sees to that. */
  async watermark(incarnation: IncarnationId): Promise<number> {
    const read = async () => Number((await this.ask(() => this.redis.hget(this.key("watermarks"), incarnation))) ?? 0);
    const watermark = await read();
    const mark = this.coverage.isBounded ? (this.packed.markOf(incarnation)?.at.sequence ?? 0) : 0;
    if (watermark >= mark) return watermark;
    return (await this.isReady()) ? await read() : mark;
  }

  /** The operations that made revisions `newest` down to `newest - count + 1`, as far as the index has them. */
  async revisions(path: FilePath, newest: number, count: number): Promise<Map<number, OperationId>> {
    const wanted = Array.from({ length: Math.min(count, newest) }, (_, back) => newest - back);
    if (wanted.length === 0) return new Map();
    const key = this.key(`f:${pathHash(path)}`);
    const packed = await this.ask(() => this.redis.hmgetBuffer(key, ...wanted.map(String)));
    const made = wanted.flatMap((revision, at) => {
      const bytes = packed[at];
      const operation = bytes && unpackOperation(bytes);
      return operation ? [[revision, operation] as const] : [];
    });
    return new Map(made);
  }

  /**
   * Returns up to `count` paths after `after` that start with `prefix`, a directory with its slash, in byte order.
   * Throws INDEX_UNAVAILABLE when some may be missing.
   */
  async paths(prefix: string, after: string, count: number): Promise<FilePath[]> {
    // Redis sorts by bytes. In the order of JavaScript, `after` could pass for a path of the tree and lie before it.
    const from = Buffer.compare(Buffer.from(after), Buffer.from(prefix)) >= 0 ? `(${after}` : `[${prefix}`;
    const to = prefix === "" ? "+" : `[${prefix}\u{10ffff}`;
    const found = (await this.carryOut(PATHS, from, to, count)) as FilePath[] | null;
    if (!found) this.onMissing();
    if (!found) throw new IndexUnavailableError();
    // After Redis: a path that has left it meanwhile was packed before.
    const packed = await this.coverage.packedPaths(prefix.replace(/\/$/, ""), after, count);
    return packed.length === 0 ? found : [...new Set([...found, ...packed])].sort(byBytes).slice(0, count);
  }

  /** Takes out revisions that retention removes. */
  async forget(path: FilePath, revisions: readonly number[]): Promise<void> {
    await this.bounds.release(revisions.map((revision) => ({ path, first: revision, last: revision })));
  }

  /**
   * Takes paths out of a bounded index, each up to its packed head `revision`. Call it before the swap that forgets them,
   * with a durable manifest: it then drops nothing that the packs lack, and nothing of a later file of the same name.
   */
  async drop(heads: readonly { readonly path: FilePath; readonly revision: number }[]): Promise<void> {
    await this.bounds.release(heads.map(({ path, revision }) => ({ path, first: 1, last: revision })));
  }

  /** Claims the rebuild for `ms`. Returns false when another replica has it. */
  async claimRebuild(claim: string, ms: number): Promise<boolean> {
    return (await this.carryOut(CLAIM_REBUILD, claim, ms)) === 1;
  }

  /** Renews the claim. Returns false when it was lost, and with it everything written so far. */
  async renewRebuild(claim: string, ms: number): Promise<boolean> {
    return (await this.carryOut(RENEW_REBUILD, claim, ms)) === 1;
  }

  /**
   * Completes the rebuild, so that changes are accepted again. Returns false when the claim was lost, as by a flush:
   * then the rebuild has to start over.
   */
  async endRebuild(claim: string): Promise<boolean> {
    const run = await this.run();
    // A restart or a failover may keep the claim, and lose what was written after it.
    if ((this.clearedOver ?? this.connections) !== this.connections) {
      await this.renewRebuild(claim, 0);
      return false;
    }
    return (await this.carryOut(END_REBUILD, claim, `${claim}/${run}${LAYOUT_MARK}`)) === 1;
  }

  /**
   * Removes the whole index; changes are refused until `endRebuild`. Returns false when the claim was lost, since the
   * keys may then belong to the rebuild of another replica.
   */
  async clear(claim: string): Promise<boolean> {
    this.clearedOver = this.connections;
    const forget = async (...keys: string[]): Promise<boolean> =>
      (await this.carryOut(FORGET, claim, Number(this.coverage.isBounded), ...keys)) === 1;
    if (!(await forget(...["ready", "paths", "ages", "watermarks", "counts"].map((name) => this.key(name)))))
      return false;
    // The keys `r:` are request ids that version 0.1.0 has left.
    let cursor = "0";
    do {
      const [next, keys] = await this.ask(() =>
        this.redis.scan(cursor, "MATCH", `${this.prefix.replace(/[[\]{}*?]/g, "\\$&")}[fr]:*`, "COUNT", DELETE_BATCH),
      );
      if (keys.length > 0 && !(await forget(...keys))) return false;
      cursor = next;
    } while (cursor !== "0");
    return true;
  }

  /** Writes the heartbeat of `incarnation`, which lasts for `ms`. */
  async beat(incarnation: IncarnationId, count: number, ms: number): Promise<void> {
    await this.ask(() => this.redis.set(this.key(`alive:${incarnation}`), `${count}${LAYOUT_MARK}`, "PX", ms));
  }

  async lastBeat(incarnation: IncarnationId): Promise<string | undefined> {
    const beat = await this.ask(() => this.redis.get(this.key(`alive:${incarnation}`)));
    return beat?.split(LAYOUT_MARK)[0];
  }

  close(): void {
    this.redis.removeAllListeners("error").on("error", () => undefined);
    this.redis.disconnect();
  }
}
