/** The slowest rate at which a replica is expected to copy, verify or flush content. */
const COPY_BYTES_PER_MS = 1_000;
/** Two weeks. Timers overflow at 24 days. */
const COPY_MS_MAX = 14 * 86_400_000;

/** How much longer a wait may take while the replica works through so many bytes. */
export const copyMsOf = (sizeBytes: number): number => Math.min(COPY_MS_MAX, sizeBytes / COPY_BYTES_PER_MS);
