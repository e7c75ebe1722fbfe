import type { Capacity } from "../../volume/volume.js";
import { isFileState } from "../step.js";
import { type Cost, DISK_BLOCK_BYTES } from "./cost.js";
import type { Meter } from "./usage.js";

/**
 * The inodes that one restored path needs for metadata. It is a fraction, since many paths share each plan, log or pack
 * file.
 */
const RECORD_INODES = 1 / 200;

function madeBy({ step: { change, makesParent } }: Cost): number {
  const isNew = change?.kind === "RESTORE" || (change?.kind === "MAKE_DIRECTORY" && !change.keepsDirectory);
  return Number(isNew) + Number(makesParent === true);
}

/** The inodes that steps take on the disk of the tree. */
export const INODES: Meter = {
  during: madeBy,
  after(cost) {
    const { change, seen } = cost.step;
    if (!change) return 0;
    const frees = change.kind === "REMOVE_DIRECTORY" || (isFileState(seen) && (!cost.linked || cost.freed > 0));
    return RECORD_INODES + (change.hardLink?.of ? 0 : madeBy(cost)) - Number(frees);
  },
};

/**
 * The free inodes of a disk, or infinity if blocks will run out first. XFS and ZFS allocate inodes from free blocks, so
 * a full disk reports no free inodes, although it will have enough once a restore has freed space.
 */
export const freeInodesOf = ({ inodesFree, freeBytes }: Capacity): number =>
  inodesFree < freeBytes / DISK_BLOCK_BYTES ? inodesFree : Number.POSITIVE_INFINITY;
