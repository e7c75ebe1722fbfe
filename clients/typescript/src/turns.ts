import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import type { ChangeOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import { type Deferred, deferred } from "./deferred.js";
import { LockMode, LockScope, LockService } from "./gen/safefile/v1/lock_service_pb.js";
import { LockWait } from "./lock-wait.js";
import { ownerName } from "./owner-name.js";

/** How long an update's function holds up the next update. It may be waiting for that very one. */
const FUNCTION_MS_MAX = 2_000;
/** A turn lock is never renewed. It lasts for this many rounds like the one before, within the bounds below. */
const LOCK_ROUNDS = 4;
const LOCK_MS_MIN = 2_000;
const LOCK_MS_MAX = 10_000;

/** The update whose function the running task is within. `id` is unset when that function has ended. */
const enclosing = new AsyncLocalStorage<{ id: number | undefined }>();
let runs = 0;

/** An update's place in its queue. Disposing of it lets the next update begin. */
export interface Place extends Disposable {
  /** Fulfilled when the update may begin. */
  readonly reached: Promise<void>;
  /** Runs the update's function. */
  run<T>(transform: () => T | Promise<T>): Promise<T>;
  /** Lets all waiting updates begin. In an outage, each would otherwise wait for the failures of all before it. */
  admitAll(): void;
}

export interface TurnLock extends AsyncDisposable {
  readonly lockId: string;
}

/**
 * Gives each update its turn: by a queue within the client, and by a short lock between clients. Both only prevent
 * conflicts. The precondition of the write keeps an update correct without them.
 */
export class Turns {
  readonly #queues = new Map<string, Set<Deferred<void>>>();

  constructor(
    private readonly channel: Channel,
    private readonly deadlineMs: number,
  ) {}

  enqueue(path: string, { volume, lockId, lockWaitMs }: ChangeOptions): Place {
    // The holder of a lock must not queue behind an update that waits for this lock, nor a short wait behind a long one.
    const scope = lockId ?? this.channel.locks.scope[0]?.lock.lockId;
    const key = JSON.stringify([volume, path, scope, enclosing.getStore()?.id, lockWaitMs]);
    const queue = this.#queues.get(key) ?? new Set();
    const own = deferred<void>();
    this.#queues.set(key, queue.add(own));
    if (queue.size === 1) own.resolve();
    let timer: NodeJS.Timeout | undefined;
    const leave = (): void => {
      clearTimeout(timer);
      if (!queue.delete(own)) return;
      const [next] = queue;
      if (next) next.resolve();
      else this.#queues.delete(key);
    };
    return {
      reached: own.promise,
      async run(transform) {
        const running: { id: number | undefined } = { id: ++runs };
        timer = setTimeout(leave, FUNCTION_MS_MAX);
        try {
          return await enclosing.run(running, transform);
        } finally {
          running.id = undefined;
          clearTimeout(timer);
        }
      },
      admitAll() {
        for (const each of queue) each.resolve();
      },
      [Symbol.dispose]: leave,
    };
  }

  /** Whether an update can take a turn lock without waiting for a lock of its own. */
  mayLock(path: string, { volume = "", lockId, validateOnly }: ChangeOptions): boolean {
    return lockId === undefined && !validateOnly && !this.channel.locks.encloses(volume, path);
  }

  /** Locks the path for one round. Undefined if the service refuses that, for whatever reason. */
  async lock(
    path: string,
    roundMs: number,
    { volume, priority, labels, lockWaitMs, signal }: ChangeOptions,
  ): Promise<TurnLock | undefined> {
    const { channel } = this;
    const requestId = randomUUID();
    const request = {
      volume,
      targets: [{ path, scope: LockScope.PATH, mode: LockMode.EXCLUSIVE }],
      ttl: durationFromMs(Math.min(LOCK_MS_MAX, Math.max(LOCK_MS_MIN, Math.ceil(LOCK_ROUNDS * roundMs)))),
      priority,
      // A policy may permit the write, and with it the turn, only for a label.
      labels: { ...labels },
      requestId,
      session: channel.locks.scope[0]?.session ?? requestId,
      processName: ownerName(),
    };
    const wait = new LockWait(channel, request, {
      deadlineMs: this.deadlineMs + (lockWaitMs ?? 0),
      lockWaitMs,
      signal,
    });
    const answer = await wait.acquire().catch(() => undefined);
    if (!answer) return undefined;
    const { lockId } = present(answer.lock);
    const context = { deadlineMs: LOCK_MS_MIN, signal: undefined, requestId: undefined };
    return {
      lockId,
      async [Symbol.asyncDispose]() {
        await channel.unary(LockService.method.releaseLock, { lockId }, context).catch(() => undefined);
      },
    };
  }
}
