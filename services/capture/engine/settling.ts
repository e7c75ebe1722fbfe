import type { CaptureDependencies } from "./dependencies.js";

/** A capture can do without the barrier, so it waits only so many heartbeats for a replica. */
const BEATS_MAX = 5;

/** Packs all that any replica has begun. Throws BarrierHeldError. */
export const settle = ({ history, limits }: CaptureDependencies, signal: AbortSignal | undefined): Promise<void> =>
  history.barrier.settle(() => history.pack(signal), BEATS_MAX * limits.heartbeatMs, signal);
