import type { KeptTreeLimits } from "./kept-tree-lease.js";
import type { LockServerLimits } from "./server.js";

export interface LeaseLimits extends LockServerLimits, KeptTreeLimits {
  /** The interval at which a waiting request polls the lock servers, in case its wake-up message is lost. */
  readonly wakeUpMsMax: number;
  /** The head start per point of priority: a request is queued as if it had arrived this much earlier. */
  readonly agingMs: number;
}

/**
 * How long the lock servers keep a waiting request queued after its last poll: three polling intervals plus one command
 * timeout. If the waiter's replica dies, the request blocks those behind it for this long. A replica with many waiters
 * polls less often, and passes its actual interval as `wakeUpMsMax`.
 */
export const queueMs = ({ wakeUpMsMax, commandTimeoutMs }: LeaseLimits): number =>
  Math.ceil(3 * wakeUpMsMax + commandTimeoutMs);
