import type { Announcement } from "../../index/feed/announcement.js";
import type { LookUpResult } from "../../index/redis/index.js";
import type { HeldLease } from "../../locks/leases/leases.js";
import { Emitter } from "../../model/emitter.js";
import type { LeaseWait } from "../../model/lease-wait.js";
import type { Lease } from "../../model/operation-request.js";
import type { Attempt } from "../../storage/protocol/attempt.js";
import type { Group } from "./group.js";
import type { Plan } from "./plan.js";

/** The lease of one operation: acquired for it, or supplied by its caller. */
export type OperationLease = Lease & Omit<HeldLease, "id" | "entry" | "leave">;

/** Result of `lock`: the operation holds the lease of all its paths. Its attempt has not begun. */
export class LockedOperation implements AsyncDisposable {
  /** Live names that the stages have opened. They are closed when the operation ends. */
  readonly held = new AsyncDisposableStack();
  /** What the index must learn of the operation; undefined until the stage `commit` hands its record to the journal. */
  announcement: Announcement | undefined;
  /** When the operation got its lease: the modification time of its files. */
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
    /** Whether that answer has come, and names an earlier operation. */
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
   * As `assertHeld`, for `Attempt`. Called only before the record is journaled: from then on only the commit rename
   * decides the outcome.
   */
  throwIfAborted(): void {
    this.lease.lost.throwIfAborted();
    this.plan.operation.signal.throwIfAborted();
    this.group?.throwIfAborted();
  }

  /** Notes this operation as the last one on its path, so that the next one need not ask the index. */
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
    // The answer does not wait for the files to be closed. A failed close ends the incarnation by itself (I10).
    void Promise.all([this.held.disposeAsync(), this.attempt[Symbol.asyncDispose]()]);
  }
}
