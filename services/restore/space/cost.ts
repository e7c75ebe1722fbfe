/** What one step of a restore takes and frees, in bytes. */
import { isOutsideEtag } from "../../storage/protocol/heads.js";
import type { RestoreStep } from "../step.js";

export const DISK_BLOCK_BYTES = 4096;
/**
 * The estimated metadata for one change: a fixed size, plus a size per character of its path. It covers the job's plan
 * and log, the audit trail, and the history's records and index.
 */
const RECORD = { bytes: 1024, characterBytes: 6 };
/**
 * The fraction of that metadata for a step that changes nothing. Such a step appears only in the job's plan and log.
 */
const UNCHANGED_SHARE = 1 / 3;

export interface Cost {
  readonly step: RestoreStep;
  /** The bytes that the restored entry takes in the live tree. */
  readonly written: number;
  /** The bytes that removing the replaced file frees in the live tree. */
  readonly freed: number;
  /** Set if the replaced file has hard links. Only the removal of the last one frees its blocks. */
  readonly linked?: { readonly inode: bigint; readonly links: number };
  /** The bytes that saving the replaced file as a new revision takes in the history. */
  readonly kept: number;
  /**
   * The bytes freed by erasing the path's newest revision, if `--make-room` discards it. That is possible only after
   * this step has added a newer revision.
   */
  readonly erased: number;
  /** The step deletes a file that `--make-room` discards, and runs before any file is restored. */
  readonly isAhead?: true;
}

export const inBlocks = (sizeBytes: number): number => DISK_BLOCK_BYTES * Math.ceil(sizeBytes / DISK_BLOCK_BYTES);

export const recordBytesOf = ({ path, change }: RestoreStep): number =>
  (RECORD.bytes + RECORD.characterBytes * path.length) * (change ? 1 : UNCHANGED_SHARE);

/** A rough cost from file sizes alone. It ignores sparse files, compression and deltas. */
export function costOf(step: RestoreStep, liveBytes: number): Cost {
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
