import type { Announcement } from "../../index/feed/announcement.js";
import type { LookUpResult } from "../../index/redis/index.js";
import type { HeldLease } from "../../locks/leases/leases.js";
import { Emitter } from "../../model/async/emitter.js";
import type { LeaseWait } from "../../model/lease-wait.js";
import type { Lease } from "../../model/operation-request.js";
import type { Attempt } from "../../storage/protocol/attempt.js";
import type { Group } from "./group.js";
import type { Plan } from "./plan.js";

/** The lease of one operation: acquired for it, or supplied by its caller. */
export type OperationLease = Lease & Omit<HeldLease, "id" | "entry" | "leave">;

/**
 * The result of the pipeline stage `lock`: an operation that holds the lease (expiring lock) on all its paths. It has
 * not touched the volume yet. Later stages do that through `attempt`, which runs the commit protocol.
 */
export class LockedOperation implements AsyncDisposable {
  /** The directory and file handles that the stages have opened. They are closed when the operation ends. */
  readonly held = new AsyncDisposableStack();
  /** The pending update of the Redis index. Undefined until the stage `commit` journals the operation's record. */
  announcement: Announcement | undefined;
  /** The time at which the operation got its lease. It is the default mtime of the files that it writes. */
  readonly timeMs = Date.now();

  /** Emitted when the lease is released. */
  readonly released = new Emitter<[heldMs: number]>();
  private readonly sinceMs = performance.now();

  constructor(
    readonly plan: Plan,
    private readonly lease: OperationLease,
    readonly attempt: Attempt,
    /** The index's answer: an earlier operation with this request id, and the last indexed operation of each path. */
    readonly known: Promise<LookUpResult>,
    /** True if `known` has already shown that this request is the retry of a committed operation. */
    readonly isRepeated: boolean,
    /** Set if the operation is the leader of a group commit. */
    readonly group?: Group,
  ) {}

  /** Throws LOCK_LOST when the lease has run out, or the signal's reason when the caller is gone or out of time. */
  assertHeld(): void {
    this.lease.assertHeld();
    this.throwIfAborted();
  }

  /**
   * Throws if the lease is known to be lost, or the call was cancelled. `Attempt` uses this as its abort signal. It is
   * not called once the record is journaled, because from then on only the commit rename decides the outcome.
   */
  throwIfAborted(): void {
    this.lease.lost.throwIfAborted();
    this.plan.operation.signal.throwIfAborted();
    this.group?.throwIfAborted();
  }

  /**
   * Stores this operation's id in the lease, as the path's last operation. The next operation that reuses the lease
   * then need not ask the Redis index for that id.
   */
  committed(): void {
    const { id, intents, checks } = this.plan.operation;
    if (intents.length + checks.length === 1) this.lease.lastOperation = id;
  }

  /** How the operation got its lease, for spans and metrics. */
  get wait(): LeaseWait {
    const { waitedMs, hasWaited, isKept, waitedFor } = this.lease;
    return { waitedMs, hasWaited, isKept, holder: waitedFor };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.lease.release();
    this.released.emit(performance.now() - this.sinceMs);
    // Close the files in the background, so that the response need not wait. No error handling is needed here: the
    // volume layer ends the process after a failed close (I10).
    void Promise.all([this.held.disposeAsync(), this.attempt[Symbol.asyncDispose]()]);
  }
}
