/** Sizes the reserve: preallocated space that lets a full volume be emptied (docs/internals/compaction.md). */
import type { Capacity } from "../volume.js";

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
/** The size of a small reserve file: enough for a manifest, a checkpoint or a baton (a path's ownership record). */
const SMALL_BYTES = 16 * KIB;
/**
 * The size of a medium reserve file, meant for a journal segment. Deleting such a file also frees more than the 64
 * blocks that XFS requires before it lets a directory grow.
 */
export const MEDIUM_BYTES = 320 * KIB;
const STEP_BYTES_MAX = 2.25 * GIB;
export const HEADROOM_BYTES_MAX = 64 * MIB;
/** The usual minimum size of the large reserve file, which takes the output of one compaction step. */
const STEP_BYTES_USUAL = 8 * MIB;
/**
 * The free bytes and inodes above which a volume needs no large reserve file. `largeBytesOf` also requires free space
 * for four compaction steps.
 */
const AMPLE = { freeBytes: GIB, inodesFree: 20_000 };

/** One planned entry of the reserve: a preallocated file, or an empty directory if `sizeBytes` is 0. */
export interface Slot {
  readonly name: string;
  readonly sizeBytes: number;
}

const slots = (kind: string, count: number, sizeBytes: number): Slot[] =>
  Array.from({ length: Math.floor(count) }, (_, at) => ({ name: `${kind}.${at}`, sizeBytes: Math.ceil(sizeBytes) }));

const within = (least: number, value: number, most: number): number => Math.max(least, Math.min(value, most));

/** The most that one step of compaction may write: a sixteenth of the volume, or up to a twelfth of a tiny volume. */
export const stepBytesOf = ({ sizeBytes }: Capacity): number =>
  Math.floor(within(MIB, Math.max(sizeBytes / 16, Math.min(sizeBytes / 12, STEP_BYTES_USUAL)), STEP_BYTES_MAX));

/** The free space below which the volume counts as nearly full. */
export const headroomOf = (capacity: Capacity): number => Math.min(stepBytesOf(capacity), HEADROOM_BYTES_MAX);

/** The size of the reserve file for the largest compaction step; 0 while the volume is far from full. */
export function largeBytesOf(capacity: Capacity, neededBytes: number): number {
  const stepBytes = stepBytesOf(capacity);
  const isAmple =
    capacity.freeBytes > Math.max(AMPLE.freeBytes, 4 * stepBytes) && capacity.inodesFree > AMPLE.inodesFree;
  return isAmple ? 0 : Math.min(stepBytes, Math.max(STEP_BYTES_USUAL, neededBytes));
}

/** The entries of the reserve in allocation order. Those that a compaction needs to free more space come first. */
export function slotsOf({ inodes }: Capacity, largeBytes: number): Slot[] {
  const count = within(24, Math.min(inodes / 32, largeBytes / 4 / SMALL_BYTES), 256);
  return [
    ...slots("small", count, SMALL_BYTES),
    ...slots("medium", within(3, largeBytes / MIB / 2, 16), MEDIUM_BYTES),
    ...slots("directory", count / 2, 0),
    ...(largeBytes === 0 ? [] : slots("large", 1, largeBytes)),
  ];
}
