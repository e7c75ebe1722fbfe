/** What one step of a restore takes and frees, in bytes. */
import { isOutsideEtag } from "../../storage/protocol/heads.js";
import type { Step } from "../step.js";

export const DISK_BLOCK_BYTES = 4096;
/**
 * What the plan, the log, the audit trail, a pack and a head table take for one change, and for each character of its
 * path.
 */
const RECORD = { bytes: 1024, characterBytes: 6 };
/** A step without a change is only in the plan and the log. */
const UNCHANGED_SHARE = 1 / 3;

export interface Cost {
  readonly step: Step;
  /** The restored entry, in the tree. */
  readonly written: number;
  /** The replaced file, in the tree. */
  readonly freed: number;
  /** Set if the replaced file has hard links. Only the removal of the last one frees its blocks. */
  readonly linked?: { readonly inode: bigint; readonly links: number };
  /** The replaced file as a new revision, in the history. */
  readonly kept: number;
  /**
   * The size of a dropped revision that can be erased only after this step, since it is the path's newest until then.
   */
  readonly erased: number;
  /** The step deletes a dropped file before any file is restored. */
  readonly isAhead?: true;
}

export const inBlocks = (sizeBytes: number): number => DISK_BLOCK_BYTES * Math.ceil(sizeBytes / DISK_BLOCK_BYTES);

export const recordBytesOf = ({ path, change }: Step): number =>
  (RECORD.bytes + RECORD.characterBytes * path.length) * (change ? 1 : UNCHANGED_SHARE);

/** The cost by the sizes alone: as if no file had holes, compressed, or shared bytes with a revision. */
export function costOf(step: Step, liveBytes: number): Cost {
  const { change, seen = "", sizeBytes } = step;
  const isNewDirectory = change?.kind === "MAKE_DIRECTORY" && !change.keepsDirectory;
  const directoryBytes = isNewDirectory || step.makesParent ? DISK_BLOCK_BYTES : 0;
  return {
    step,
    written: directoryBytes + (change?.kind === "RESTORE" ? inBlocks(sizeBytes) : 0),
    freed: inBlocks(liveBytes),
    kept: isOutsideEtag(seen) ? liveBytes : 0,
    erased: 0,
  };
}
