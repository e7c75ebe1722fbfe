import type { LockRow } from "../leases/server.js";

export type LockEventKind =
  | "HELD"
  | "ACQUIRED"
  | "RELEASED"
  | "EXPIRED"
  | "BROKEN"
  | "WAIT_STARTED"
  | "WAIT_ENDED"
  | "DEADLOCK"
  | "GAP"
  | "HEARTBEAT";

/** A change of a lock or lease, or of a request that waits for one. */
export interface LockEvent {
  readonly kind: LockEventKind;
  readonly line?: LockRow;
  readonly reason?: string;
  /**
   * The callers, such as client sessions, that wait for each other in a deadlock. The first is the victim, whose wait
   * was aborted.
   */
  readonly parties?: readonly string[];
}
