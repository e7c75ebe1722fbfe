import type { FilePath } from "../../model/paths/path.js";
import type { ScanObstacle } from "../../volume/scan/scanner.js";
import type { Stat } from "../../volume/volume.js";

/** How a path differs from its newest revision. */
export interface PathDifference {
  /** "new" is an entry without a history, or one at a path whose newest revision is a deletion. */
  readonly state: "new" | "changed" | "deleted" | "unchanged";
  readonly path: FilePath;
  /** The type of the live entry. For "deleted", the type of the newest revision. */
  readonly type: "file" | "directory" | "symlink";
  /** The size of the live entry, or for "deleted" the size of the newest revision. 0 for a directory. */
  readonly sizeBytes: number;
  /**
   * The newest revision of the path; 0 for none. When a capture reports the difference, this is the revision just made.
   */
  readonly revision: number;
  /** The attributes of the live entry. Undefined for "deleted". */
  readonly stat: Stat | undefined;
  /**
   * Marks a fuzzy read: the file changed while it was read. A capture sets this if the new revision is a fuzzy read. A
   * comparison sets it if the file keeps changing, or if the file's newest revision is a fuzzy read.
   */
  readonly isUnsteady?: true;
  /** The sort key in the walk, with one character per byte of the path. For an ASCII path it equals the path. */
  readonly position: string;
}

/** An entry that cannot be captured. Neither the entry nor any path below it gets a new revision. */
export interface LeftOutEntry {
  readonly state: "left out";
  /** The path, for display. A trailing slash stands for the contents of a directory that cannot be listed. */
  readonly path: string;
  /** Why the entry cannot be captured. "reserved" is for names of the file system or Safefile, such as `.nfs0001`. */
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
  /** The explanation for the user, such as "is a mount point". The message is `<path> <why>`. */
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
