const KIB = 1024;
const MIB = 1024 * KIB;

/** The memory of one `Spill`. Tests lower these, so that a small tree spills. */
export const SPILL_LIMITS = {
  /** The values that all its collections hold as objects. */
  residentBytes: 16 * MIB,
  /** The compressed pages that stay in memory. Only further ones need the file. */
  compressedBytes: 4 * MIB,
  /** A page of a list. Each reader holds one, and a merge one for each run. */
  listPageBytes: 128 * KIB,
  /** A leaf of a map, which is read and written whole. */
  leafBytes: 48 * KIB,
  /** So many sorted runs are merged at once. */
  mergedRuns: 32,
};
