/** Histogram buckets: from half a millisecond, for work in memory, to half a minute, for a long wait for a lease. */
export const BOUNDARIES_SECONDS: readonly number[] = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
];
