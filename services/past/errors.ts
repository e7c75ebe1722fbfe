import { BackupError, ValidationError } from "../errors/index.js";

/** According to the history, the path did not exist at the requested time or snapshot. */
export class NothingThenError extends ValidationError {
  constructor(path: string, pointNote = "") {
    super(
      "PATH_NOT_FOUND",
      "NOT_FOUND",
      `History has nothing at ${path} at that point. Check the path and the point; a file that only other programs have written has a history from its first capture on. ${pointNote}`.trim(),
      { metadata: { path }, resource: { type: "safefile/file", name: path } },
    );
  }
}

/** The history cannot tell what the path held at the requested time or snapshot. The message begins `<path> <why>`. */
export class UnknownThenError extends BackupError {
  constructor(path: string, why: string) {
    super(
      "BACKUP_VERSION",
      "NOT_FOUND",
      `${path} ${why}. Choose another point; the log of the path shows what is kept.`,
      {
        metadata: { path },
        resource: { type: "safefile/revision", name: path },
      },
    );
  }
}

/** A file without a revision changed between its stat and the end of the read. */
export class OvertakenReadError extends ValidationError {
  constructor(path: string) {
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `${path} has no revision, and was changed while it was read. The answer is cut off there; ask again.`,
      { metadata: { path } },
    );
  }
}
