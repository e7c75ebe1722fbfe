import type { KeptTreeLimits } from "./kept-tree-lease.js";
import type { LockServerLimits } from "./server.js";

export interface LeaseLimits extends LockServerLimits, KeptTreeLimits {
  /** After how long a waiter asks again by itself, in case the message that wakes it is lost. */
  readonly wakeUpMsMax: number;
  /** By how much one point of priority moves a request's arrival forward in the queue. */
  readonly agingMs: number;
}

/**
 * How long lock servers keep a waiter in the queue after it last asked. A waiter that died at the head of the queue
 * holds up the others for this long. It gets longer, up to a term, when more than 20 requests of one replica are in the
 * queues, since they ask less often then.
 */
export const queueMs = ({ wakeUpMsMax, commandTimeoutMs }: LeaseLimits): number =>
  Math.ceil(3 * wakeUpMsMax + commandTimeoutMs);
