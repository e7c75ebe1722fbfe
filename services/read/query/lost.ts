import { BackupError } from "../../errors/index.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";

/** The record of the revision that was asked for, by its number or by a time, is damaged or missing (I18). */
export class RevisionLostError extends BackupError {
  constructor(
    path: string,
    revision: number,
    /** If it was asked for by a point: the revision after it. */
    readonly next?: RevisionInfo,
  ) {
    super(
      "REVISION_CORRUPT",
      "DATA_LOSS",
      `Revision ${revision} of ${path} is lost: its record is damaged or missing. Nothing was changed; list the file's revisions and choose a sound one, and have an administrator check the disk.`,
      { metadata: { path, revision, where: "its record" } },
    );
  }
}

/** For the lookup of a revision that may be lost, removed or never made. Any other error says nothing about it. */
export const ignoreAbsentRevision = (error: unknown): undefined =>
  error instanceof BackupError && error.reason !== "BACKUP_STORAGE" ? undefined : ignoreDamage(error);
