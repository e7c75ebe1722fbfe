const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * The memory limits of one `Spill`, a group of lists and maps that overflow to disk. Tests lower the limits, so that
 * even a small tree overflows.
 */
export const SPILL_LIMITS = {
  /** The limit for decoded values, over all collections. */
  residentBytes: 16 * MIB,
  /** The limit for compressed pages in memory. Further pages go to a temporary file. */
  compressedBytes: 4 * MIB,
  /** The decoded size of a list's page. A reader holds one page, and a merge holds one page per sorted run. */
  listPageBytes: 128 * KIB,
  /** The decoded size of a map's leaf, which is read and written whole. */
  leafBytes: 48 * KIB,
  /** The fan-in of the external merge sort. */
  mergedRuns: 32,
};
