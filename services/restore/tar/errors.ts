import { SafeOperationError, ValidationError } from "../../errors/index.js";
import { asHint } from "../../model/async/hint.js";
import type { FilePath } from "../../model/paths/path.js";
import { RevisionRemovedError } from "../../read/query/removed.js";
import type { Revisions } from "../../read/query/revisions.js";

/** An archive cannot be imported. */
export class ArchiveInvalidError extends ValidationError {
  constructor(problem: string, advice = "make the archive again") {
    super("ARGUMENT_INVALID", "INVALID_ARGUMENT", `The archive ${problem}. Nothing was changed; ${advice}.`, {
      metadata: { field: "chunk.data", problem },
      fields: [{ field: "chunk.data", description: problem }],
    });
  }
}

/** An export would not have all that it was asked for. */
export class ExportIncompleteError extends ValidationError {
  constructor(problem: string) {
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `The archive would be incomplete: ${problem}. Nothing was exported; exclude that, or leave out all such entries with allow_incomplete (--allow-incomplete).`,
    );
  }
}

/** The path of an export exists, but its patterns leave no entry. */
export class NothingSelectedError extends ValidationError {
  constructor(path: string) {
    super(
      "PATH_NOT_FOUND",
      "NOT_FOUND",
      `The patterns select nothing in ${path}. Nothing was exported; check the includes and excludes, which are relative to that path.`,
      { metadata: { path } },
    );
  }
}

export const TORN =
  "could not be read at one instant, because too many of its files have changed meanwhile, or a journal is damaged";

/** The changes during the selection of a live tree could not be followed. */
export class ExportTornError extends ValidationError {
  constructor(path: string) {
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `${path} ${TORN}. Nothing was exported; export a snapshot, or accept a part of a transaction with allow_incomplete (--allow-incomplete).`,
      { metadata: { path } },
    );
  }
}

/** The error of one path, with the ways on that an export has. It takes no revision, so this names a time. */
export async function inExport(error: unknown, path: FilePath, revisions: Pick<Revisions, "find">): Promise<unknown> {
  if (!(error instanceof RevisionRemovedError)) return error;
  const next = await asHint(revisions.find(path, error.after));
  const time = next
    ? `a time at which this file is kept, such as ${new Date(next.record.timeMs).toISOString()}`
    : "another time";
  const advice = `export a snapshot or ${time}, or leave out all such files with allow_incomplete (--allow-incomplete)`;
  return new RevisionRemovedError(path, { first: error.before + 1, last: error.after - 1 }, undefined, advice);
}

/** A live file without a revision has changed, and the export has no whole state of it that it may send. */
export class ExportOvertakenError extends ValidationError {
  constructor(details: { path: string }) {
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `${details.path} has no revision, and was changed while it was exported. The archive is cut off there; export again, or exclude the file.`,
      { metadata: details },
    );
  }
}

/** The copy of an archive that a job reads is damaged or gone. */
export class SpoolDamagedError extends SafeOperationError {
  constructor() {
    super(
      "RECOVERY_RESTORE",
      "DATA_LOSS",
      "The received archive was damaged on the volume before it was imported. The damaged part was not used; import it again, and have an administrator check the disk.",
    );
  }
}
