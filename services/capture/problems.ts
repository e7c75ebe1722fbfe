import type { LeftOutEntry } from "./engine/difference.js";

/** How many of each kind a job names. */
const FAILED_MAX = 100;
const SKIPPED_MAX = 10;
/** Of the reserved names, these are a file system's own. The others, such as a trash can, may hold a user's files. */
const OF_FILE_SYSTEM = /^(\.nfs[0-9A-Fa-f]{4,}|\.glusterfs|\.snapshots?|lost\+found)$/;

/** An entry that has got no revision, or can get none. It is stored as JSON. */
export interface Problem {
  /** With `name`, the path of its directory. */
  readonly path: string;
  /** A name that is not valid in a path, in base64. */
  readonly name?: string;
  /** Follows the path in a sentence. */
  readonly reason: string;
  /** No data of a user is unprotected because of it. */
  readonly isSkipped: boolean;
}

export function problemOf({ path, reason, why, position }: LeftOutEntry): Problem {
  if (reason !== "name" && reason !== "reserved")
    return { path: path.replace(/\/$/, ""), reason: why, isSkipped: reason === "special" };
  // A position has one character for each byte of the path.
  const at = position.lastIndexOf("/");
  const name = position.slice(at + 1);
  return {
    path: Buffer.from(position.slice(0, Math.max(0, at)), "latin1").toString(),
    name: Buffer.from(name, "latin1").toString("base64"),
    reason: why,
    isSkipped: OF_FILE_SYSTEM.test(name),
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
