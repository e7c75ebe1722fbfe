import { randomUUID } from "node:crypto";
import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import {
  type BreakLockResponse,
  type GetWaitGraphResponse,
  type Lock,
  type LockEntry,
  LockMode,
  LockScope,
  LockService,
  type WatchLocksResponse,
} from "./gen/safefile/v1/lock_service_pb.js";
import { HeldLock, RELEASE_MS } from "./held-lock.js";
import { LockWait } from "./lock-wait.js";
import { ownerName } from "./owner-name.js";
import { guard } from "./refusal.js";
import { POLICY, type PolicyOption } from "./retry.js";
import { isReason, SafefileError } from "./safefile-error.js";

/** What to lock: a path, alone or with everything below it, exclusively or shared. */
export type LockWish =
  | string
  | {
      /** "" is the root, which can only be locked with everything below it. */
      readonly path: string;
      /** Lock everything below the path, too. */
      readonly subtree?: boolean;
      /** Share the lock with others who ask for a shared one. Nothing can change the path meanwhile. */
      readonly shared?: boolean;
    };

export interface LockOptions extends CallOptions {
  /** How long the lock lasts unless it is renewed. Default: the server's own. */
  readonly ttlMs?: number;
  /** How long to wait for the lock. 0 does not wait. Default: the server's own. */
  readonly lockWaitMs?: number;
  /** The order among waiting operations: -100 to 100, higher first. */
  readonly priority?: number;
  /** The idempotency key, which makes it safe to retry the whole call. Default: a random UUID. */
  readonly requestId?: string;
  /** A name of the caller, shown to people who list locks. Default: `PROGRAM@HOST:PID`. */
  readonly owner?: string;
  /**
   * Groups the locks of one program for deadlock detection. Use the same session for all locks that are held together.
   * Default: the session of the enclosing `withLock`, or else the request id.
   */
  readonly session?: string;
  /** Shown to people who list locks. No secrets. */
  readonly labels?: Readonly<Record<string, string>>;
}

export interface LocksOptions extends CallOptions {
  /** Only locks that cover this path or lie below it. */
  readonly path?: string;
  /** List only the locks that clients have acquired, not the short leases that the service takes for each change. */
  readonly clientLocksOnly?: boolean;
  readonly pageSize?: number;
}

export interface LockWatchOptions extends Pick<CallOptions, "signal" | "volume"> {
  readonly path?: string;
  readonly clientLocksOnly?: boolean;
  /** The `resumeToken` of the last message seen. Default: first the locks held now, then what happens. */
  readonly resumeToken?: string;
}

export type Call = <I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  request: MessageInitShape<I>,
  options?: CallOptions,
) => Promise<MessageShape<O>>;

const PAGE_SIZE = 1_000;
/** The short first term of a lock. A caller that never gets the answer blocks others only so long. */
const FIRST_TTL_MS = 3_000;
/** How often a lock is acquired, even without a wait, if it keeps ending before its first renewal. */
const ACQUISITIONS_MIN = 3;
/** How long a failed call waits for the release of its request, so that a program that exits then has sent it. */
const ABANDON_WAIT_MS = 250;

/** A lock that lasts for at least `ttlMs` from `askedMs`, if it was renewed. */
interface Acquired {
  readonly lock: Lock;
  readonly ttlMs: number;
  readonly askedMs: number;
}

interface Ids {
  readonly requestId: string;
  readonly session: string;
}

/** Client locks, which last over several calls; `client.locks`. */
export class Locks {
  readonly #channel: Channel;
  readonly #call: Call;
  readonly #volumeOf: (options: CallOptions) => string;
  readonly #deadlineMs: number;

  constructor(channel: Channel, call: Call, volumeOf: (options: CallOptions) => string, deadlineMs: number) {
    this.#channel = channel;
    this.#call = call;
    this.#volumeOf = volumeOf;
    this.#deadlineMs = deadlineMs;
  }

  /** Locks all of the paths or none. The lock expires after its time to live unless it is renewed; `hold` does that. */
  async acquire(wishes: LockWish | readonly LockWish[], options: LockOptions = {}): Promise<Lock> {
    return (await this.#acquire(wishes, options, this.#idsOf(options))).lock;
  }

  async #acquire(
    wishes: LockWish | readonly LockWish[],
    options: LockOptions & PolicyOption,
    { requestId, session }: Ids,
  ): Promise<Acquired> {
    const { ttlMs, lockWaitMs, signal, priority = 0, owner = "", labels } = options;
    const request = {
      volume: this.#volumeOf(options),
      targets: (Array.isArray(wishes) ? wishes : [wishes]).map(targetOf),
      ...(ttlMs === undefined ? {} : { ttl: durationFromMs(ttlMs) }),
      priority,
      requestId,
      session,
      ownerName: owner,
      processName: ownerName(),
      labels: { ...labels },
      // Another call may hold the lock of a request id that the caller has chosen.
      releasesUnanswered: options.requestId === undefined,
    };
    const deadlineMs = options.deadlineMs ?? this.#deadlineMs + (lockWaitMs ?? 0);
    try {
      return await this.#confirmed(
        new LockWait(this.#channel, request, { deadlineMs, lockWaitMs, signal, policy: options[POLICY] }),
        options,
      );
    } catch (error) {
      if (request.releasesUnanswered && isUnanswered(error)) await this.#abandon(requestId);
      const reach = { volume: request.volume, paths: request.targets.map(({ path }) => path) };
      throw this.#channel.locks.explained(error, reach, undefined, "a second lock waits until that one is released.");
    }
  }

  /** Releases the lock that a request may have got. If this fails, the lock expires. */
  #abandon(acquireRequestId: string): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ABANDON_WAIT_MS);
      const end = (): void => {
        clearTimeout(timer);
        resolve();
      };
      this.#call(LockService.method.releaseLock, { acquireRequestId }, { deadlineMs: RELEASE_MS }).then(end, end);
    });
  }

  /** Acquires the lock, and renews it if it has a short first term, or if its answer was late. */
  async #confirmed(wait: LockWait, options: LockOptions): Promise<Acquired> {
    for (let count = 1, firstTtlMs = FIRST_TTL_MS; ; count++, firstTtlMs *= 2) {
      const sentMs = performance.now();
      const answer = await wait.acquire(firstTtlMs);
      const lock = this.#channel.locks.add(present(answer.lock));
      const ttlMs = durationMs(present(answer.ttl));
      const isShortened = durationMs(present(lock.remaining)) < ttlMs;
      const askedMs = performance.now();
      // The term began at an unknown time after the request was sent.
      const isLate = askedMs - sentMs > ttlMs / 10;
      if (!isShortened && !isLate) return { lock, ttlMs, askedMs: sentMs };
      try {
        return { lock: await this.renew(lock.lockId, { ...options, ttlMs }), ttlMs, askedMs };
      } catch (error) {
        // The caller never gets the id of the lock, so it could not release it.
        await this.release(lock.lockId, { deadlineMs: FIRST_TTL_MS }).catch(() => undefined);
        const mayRepeat = count < ACQUISITIONS_MIN || (isShortened && !wait.isOver);
        if (!isReason(error, "LOCK_LOST") || !mayRepeat) throw error;
      }
    }
  }

  #idsOf(options: LockOptions): Ids {
    const requestId = guard("request_id", options.requestId) ?? randomUUID();
    return { requestId, session: options.session ?? this.#channel.locks.scope[0]?.session ?? requestId };
  }

  /** Extends a lock to `ttlMs` from now. Fails with LOCK_LOST when the lock has ended. */
  async renew(lockId: string, options: CallOptions & { readonly ttlMs?: number } = {}): Promise<Lock> {
    const { ttlMs } = options;
    const request = { lockId, ...(ttlMs === undefined ? {} : { ttl: durationFromMs(ttlMs) }) };
    const { lock } = await this.#call(LockService.method.renewLock, request, options);
    return this.#channel.locks.add(present(lock));
  }

  /** Releases a lock. Returns false when it had ended before. */
  async release(lockId: string, options: CallOptions = {}): Promise<boolean> {
    const release = async () => (await this.#call(LockService.method.releaseLock, { lockId }, options)).released;
    return await this.#channel.locks.remove(lockId, release);
  }

  /**
   * Acquires a lock and renews it until it is disposed of. Its `signal` is aborted when the lock is lost:
   *
   *     await using held = await client.locks.hold("reports");
   *     await client.write("reports/a", bytes, { lockId: held.lockId, signal: held.signal });
   */
  async hold(wishes: LockWish | readonly LockWish[], options: LockOptions = {}): Promise<HeldLock> {
    return await this.#hold(wishes, options, this.#idsOf(options));
  }

  async #hold(wishes: LockWish | readonly LockWish[], options: LockOptions, ids: Ids): Promise<HeldLock> {
    const { lock, ttlMs, askedMs } = await this.#acquire(wishes, options, ids);
    const held = new HeldLock(this, lock, ttlMs, askedMs, this.#channel.closing);
    held.signal.addEventListener("abort", () => this.#channel.locks.lose(lock.lockId));
    return held;
  }

  /**
   * Runs `work` while holding the lock, and releases the lock afterwards. If the lock is lost meanwhile, `held.signal`
   * is aborted. `withLock` then fails even if `work` succeeds, since another holder may have made concurrent changes.
   *
   * The lock fences every change that `work` makes through this client, on any path: once the lock is lost, those
   * changes fail with LOCK_LOST. Other tasks that share the client wait for the lock like any other caller.
   */
  async withLock<T>(
    wishes: LockWish | readonly LockWish[],
    work: (held: HeldLock) => Promise<T>,
    options: LockOptions = {},
  ): Promise<T> {
    const ids = this.#idsOf(options);
    await using held = await this.#hold(wishes, options, ids);
    const result = await this.#channel.locks.within(held.lock, ids.session, () => work(held));
    held.throwIfLost();
    return result;
  }

  /** Lists locks with their holders, and the requests that wait for one, over all pages. */
  async *list(options: LocksOptions = {}): AsyncGenerator<LockEntry> {
    const { path = "", clientLocksOnly = false, pageSize = PAGE_SIZE } = options;
    const request = { volume: this.#volumeOf(options), path, clientLocksOnly, pageSize };
    for (let pageToken = ""; ; ) {
      const page = await this.#call(LockService.method.listLocks, { ...request, pageToken }, options);
      yield* page.locks;
      pageToken = page.nextPageToken;
      if (pageToken === "") return;
    }
  }

  /** Returns which operation waits for which, over all replicas. */
  waitGraph(options: CallOptions = {}): Promise<GetWaitGraphResponse> {
    return this.#call(LockService.method.getWaitGraph, { volume: this.#volumeOf(options) }, options);
  }

  /** Ends the lock of another holder, and stops the change that uses it. `reason` is recorded. */
  async break(
    lockId: string,
    reason: string,
    options: CallOptions & { readonly requestId?: string } = {},
  ): Promise<BreakLockResponse> {
    const requestId = guard("request_id", options.requestId) ?? randomUUID();
    return this.#call(LockService.method.breakLock, { lockId, reason, requestId }, options);
  }

  /**
   * Yields the locks held now, then every lock event, until `signal` is aborted. After a broken connection it resumes
   * by itself. If events may have been missed meanwhile, it first yields an event of the kind GAP.
   */
  watch(options: LockWatchOptions = {}): AsyncGenerator<WatchLocksResponse> {
    const { path = "", clientLocksOnly = false, resumeToken: from = "", signal } = options;
    const volume = this.#volumeOf(options);
    const request = (resumeToken: string) => ({ volume, path, clientLocksOnly, resumeToken });
    const positionOf = (event: WatchLocksResponse) => event.resumeToken;
    return follow(
      this.#channel,
      { method: LockService.method.watchLocks, from, request, positionOf, isEndless: true },
      signal,
    );
  }
}

/** Whether a call that failed so may have got its lock. After UNAVAILABLE, an earlier attempt may have. */
const isUnanswered = (error: unknown): boolean =>
  !(error instanceof SafefileError) || error.reason === undefined || error.code === Code.UNAVAILABLE;

function targetOf(wish: LockWish) {
  const { path, subtree = false, shared = false } = typeof wish === "string" ? { path: wish } : wish;
  return {
    path,
    scope: subtree ? LockScope.SUBTREE : LockScope.PATH,
    mode: shared ? LockMode.SHARED : LockMode.EXCLUSIVE,
  };
}
