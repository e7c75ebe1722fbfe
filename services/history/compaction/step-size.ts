/**
 * Size limits for one step of compaction or retention. A step must fit into the "reserve": disk space that is
 * preallocated so that these steps still work on a full volume (I20).
 */
import type { Manifest } from "../manifest/manifest.js";

/** How many segments of journals a step can pack. */
export const SEGMENTS_IN_STEP = 4;
/** Factor for what a step writes besides contents: tables and the manifest. */
export const OVERHEAD = 1.125;

/** The most that the contents of one pack may take. A single change may be larger. */
export const packBytesOf = ({ stepBytes }: { readonly stepBytes: number }): number => stepBytes / OVERHEAD;

/**
 * The size at which a journal starts a new segment. A segment file grows in preallocated units of `journalGrowBytes`,
 * and keeps `journalReserveBytes` free at its end. The limit is chosen so that the segment ends just before it would
 * need another unit.
 */
export function segmentBytesOf(
  stepBytes: number,
  {
    journalGrowBytes,
    journalReserveBytes,
  }: { readonly journalGrowBytes: number; readonly journalReserveBytes: number },
): number {
  const grows = Math.max(1, Math.floor(stepBytes / SEGMENTS_IN_STEP / journalGrowBytes));
  return Math.max(journalGrowBytes / 2, grows * journalGrowBytes - journalReserveBytes);
}

/** The free space needed to rewrite the largest pack, or to pack `journalBytes` of records. */
export const neededBytesOf = ({ packs }: Manifest, journalBytes: number): number =>
  Math.ceil(OVERHEAD * packs.reduce((most, { sizeBytes }) => Math.max(most, sizeBytes), journalBytes));
