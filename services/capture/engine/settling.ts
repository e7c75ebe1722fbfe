import type { CaptureDependencies } from "./dependencies.js";

/** This compaction only helps deduplication, so a capture waits at most this many heartbeats for another replica. */
const BEATS_MAX = 5;

/** Waits until the changes that any replica has begun are compacted into packs. Throws BarrierHeldError. */
export const settle = ({ history, limits }: CaptureDependencies, signal: AbortSignal | undefined): Promise<void> =>
  history.barrier.settle(() => history.pack(signal), BEATS_MAX * limits.heartbeatMs, signal);
