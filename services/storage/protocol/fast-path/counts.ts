/**
 * Counters for tests: operations that the fast path has finished, those that ran on the volume's I/O thread, those that
 * deferred the release of their baton, and speculatively written files (prefills) that had to be rewritten.
 */
export const fastPathCounts = { finished: 0, onThread: 0, kept: 0, wrongPrefills: 0 };
