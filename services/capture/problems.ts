import { baseNameOf, type FilePath, hasSnapshotsName, parentOf } from "../model/paths/path.js";
import { bytesOfSpelling } from "../model/paths/spelling.js";
import type { LeftOutEntry } from "./engine/difference.js";

/** How many failed entries and how many skipped entries a capture job lists by path. The rest are only counted. */
const FAILED_MAX = 100;
const SKIPPED_MAX = 10;

/** An entry of the tree that cannot be captured. The problem is stored as JSON. */
export interface Problem {
  /** The path of the entry. If `name` is set, this is the path of the parent directory instead. */
  readonly path: string;
  /** The name on the disk, in base64, of an entry that has no valid path. */
  readonly name?: string;
  /** The explanation for the user. The message is `<path> <reason>`. */
  readonly reason: string;
  /** The entry holds no user data, such as a socket, so omitting it is no failure. */
  readonly isSkipped: boolean;
}

export function problemOf({ path, reason, why }: LeftOutEntry): Problem {
  if (reason === "mount" && hasSnapshotsName(baseNameOf(path as FilePath)))
    return { path, reason: "holds the snapshots of the file system", isSkipped: true };
  if (reason !== "name" && reason !== "reserved")
    return { path: path.replace(/\/$/, ""), reason: why, isSkipped: reason === "special" };
  const name = baseNameOf(path as FilePath);
  return {
    path: parentOf(path as FilePath),
    name: bytesOfSpelling(name).toString("base64"),
    reason: why,
    // A nested `.safefile` is another volume's history. That is user data, so omitting it is a failure.
    isSkipped: reason === "reserved" && name.toLowerCase() !== ".safefile",
  };
}

/** Counts the problems of a capture, and keeps the first ones. */
export class Problems {
  failed = 0;
  skipped = 0;
  readonly first: Problem[] = [];

  add(problem: Problem): void {
    if (problem.isSkipped ? this.skipped++ < SKIPPED_MAX : this.failed++ < FAILED_MAX) this.first.push(problem);
  }
}
