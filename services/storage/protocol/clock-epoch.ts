const ORIGIN_MS = Date.UTC(2025, 0);
/** No path changes its owner this often, so its epoch does not outrun the clock. */
const EPOCHS_PER_MS = 1_000;
/** Reached in 2096. Even after an absurd clock, epochs and the halves between them stay exact as doubles. */
const EPOCH_MAX = 2 ** 51;

/**
 * The lower bound for a fencing token that is issued now: the microseconds since 2025. A volume that is put back from a
 * copy has no trace of the tokens issued since, and Redis may have none either. Only the clock has not gone back.
 */
export const clockEpoch = (): number =>
  Math.min(EPOCH_MAX, Math.max(0, Math.floor(Date.now() - ORIGIN_MS) * EPOCHS_PER_MS));
