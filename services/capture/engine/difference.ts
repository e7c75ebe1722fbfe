import type { FilePath } from "../../model/path.js";
import type { ScanObstacle } from "../../volume/scan/scanner.js";
import type { Stat } from "../../volume/volume.js";

/** How a path differs from its newest revision. */
export interface PathDifference {
  /** "new" is an entry without a history, or one at a path whose newest revision is a deletion. */
  readonly state: "new" | "changed" | "deleted" | "unchanged";
  readonly path: FilePath;
  /** Of the live entry; for "deleted", of the newest revision. */
  readonly type: "file" | "directory" | "symlink";
  /** From the same source as `type`. 0 for a directory. */
  readonly sizeBytes: number;
  /** The newest revision of the path; 0 for none. From a capture, it is the one that the capture has made. */
  readonly revision: number;
  /** Undefined for "deleted". */
  readonly stat: Stat | undefined;
  /**
   * From a capture: the new revision is a fuzzy read, as the file changed while it was read. From a comparison: the
   * file keeps changing, or its newest revision is a fuzzy read.
   */
  readonly isUnsteady?: true;
  /** The sort key in the walk, with one character per byte of the path. For an ASCII path it equals the path. */
  readonly position: string;
}

/** An entry that cannot be captured. Its history stays as it is, and so does that of all below it. */
export interface LeftOutEntry {
  readonly state: "left out";
  /** Printable. It ends with a slash for the entries of a directory that cannot be listed. */
  readonly path: string;
  /** "reserved" names belong to the file system or to Safefile, such as `.nfs0001`. */
  readonly reason:
    | "name"
    | "reserved"
    | "special"
    | "mount"
    | "unreadable"
    | "changing"
    | "sparse"
    | "locked"
    | "withheld";
  /** The rest of a sentence that begins with the path, such as "is a mount point". */
  readonly why: string;
  readonly position: string;
}

export type CaptureDifference = PathDifference | LeftOutEntry;

const WHY = {
  mount: "is a mount point, or lies below one",
  special: "is a special file: a socket, a FIFO or a device",
  sparse: "is a huge sparse file, whose digest takes very long: exclude it, or capture it once by its own path",
  changing: "changed each time while it was read",
};

export function leftOutBy({ is, code }: ScanObstacle, path: string, position: string): LeftOutEntry {
  const cause = code === "ERANGE" ? "it has more than 64 KiB of extended attributes" : `the volume answers ${code}`;
  return {
    state: "left out",
    path,
    reason: is,
    why: is === "unreadable" ? `cannot be read: ${cause}` : WHY[is],
    position,
  };
}
