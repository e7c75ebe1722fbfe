/**
 * Counters for tests of the fast path, which batches the file calls of small changes. `finished` counts the operations
 * that it completed, and `onThread` those of them that ran on the volume's I/O thread. `kept` counts operations that
 * kept ownership of their path for its next change. `wrongPrefills` counts speculatively written files that had to be
 * rewritten.
 */
export const fastPathCounts = { finished: 0, onThread: 0, kept: 0, wrongPrefills: 0 };
