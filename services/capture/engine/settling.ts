import type { CaptureDependencies } from "./dependencies.js";

/**
 * The number of heartbeat intervals for which `settle` waits for another replica. The wait is short, because a capture
 * calls `settle` only to improve deduplication.
 */
const BEATS_MAX = 5;

/**
 * Waits until the changes that any replica has begun are compacted into packs. Throws BarrierHeldError on a timeout.
 */
export const settle = ({ history, limits }: CaptureDependencies, signal: AbortSignal | undefined): Promise<void> =>
  history.barrier.settle(() => history.pack(signal), BEATS_MAX * limits.heartbeatMs, signal);
