import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { type Channel, isServiceError, neverBegan } from "./channel.js";
import { AcquireLockRequestSchema, type AcquireLockResponse, LockService } from "./gen/safefile/v1/lock_service_pb.js";
import type { RetryPolicy } from "./retry.js";
import { SafefileError } from "./safefile-error.js";
import { LinkedAbort } from "./signals.js";

/** An attempt that lasted this long was waiting at a replica, so the pauses after it begin at their shortest. */
const WAITED_MS = 5_000;

/** One wait for a lock. Its time runs on across failovers, and across a second acquisition. */
export class LockWait {
  readonly #endMs: number;
  readonly #waitEndMs: number;

  constructor(
    private readonly channel: Channel,
    private readonly request: MessageInitShape<typeof AcquireLockRequestSchema>,
    private readonly options: {
      readonly deadlineMs: number;
      readonly lockWaitMs?: number;
      readonly signal?: AbortSignal;
      readonly policy?: Partial<RetryPolicy>;
    },
  ) {
    this.#endMs = performance.now() + options.deadlineMs;
    this.#waitEndMs = performance.now() + (options.lockWaitMs ?? options.deadlineMs);
  }

  get isOver(): boolean {
    return performance.now() >= this.#waitEndMs;
  }

  /** Asks for the lock. Once a replica has been reached, UNAVAILABLE is repeated for as long as the wait lasts. */
  async acquire(firstTtlMs?: number): Promise<AcquireLockResponse> {
    const { lockWaitMs } = this.options;
    using stop = new LinkedAbort(this.options.signal, this.channel.closing);
    const retry = this.channel.retry(this.options.policy);
    for (;;) {
      const startMs = performance.now();
      const request = create(AcquireLockRequestSchema, this.request);
      if (firstTtlMs !== undefined) request.firstTtl = durationFromMs(firstTtlMs);
      // A negative wait is sent as it is, for the service to refuse.
      if (lockWaitMs !== undefined)
        request.lockWait = durationFromMs(Math.min(lockWaitMs, Math.max(0, Math.ceil(this.#waitEndMs - startMs))));
      try {
        return await this.channel.once(LockService.method.acquireLock, request, this.#endMs, {
          signal: stop.signal,
          requestId: undefined,
        });
      } catch (failure) {
        const cause = failure instanceof SafefileError ? failure.cause : undefined;
        if (isServiceError(cause) && !neverBegan(cause)) {
          retry.persistUntil(this.#waitEndMs);
          if (performance.now() - startMs >= WAITED_MS) retry.reset();
        }
        await retry.after(failure, stop.signal, this.#endMs);
      }
    }
  }
}
