import { describeUse, type FileInUse } from "../errors/index.js";
/** The types that make up the plan of a restore, an undo or an import. All of them are stored as JSON. */

import { errorOf, type StoredError, storedError } from "../jobs/stored-error.js";
import type { Items } from "../model/async/sequences.js";
import type { Audience } from "../model/attributes/audience.js";
import { UNSTEADY } from "../model/content.js";
import type { RevisionId } from "../model/delta.js";
import type { FileInfo } from "../model/file-info.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath } from "../model/paths/path.js";
import type { StoredRights } from "../past/stored-rights.js";
import { etagOf } from "../storage/protocol/heads.js";

/** The planned or actual result for one file or directory. */
export interface RestoreItem {
  readonly path: FilePath;
  readonly type: "file" | "directory" | "symlink";
  readonly action: "RESTORED" | "UNCHANGED" | "KEPT" | "DELETED" | "FAILED" | "LEFT";
  readonly revision: number;
  readonly sourceRevision: number;
  readonly sizeBytes: number;
  readonly error?: StoredError | undefined;
  readonly note?: string | undefined;
  /** The restored entry takes the place of a file, a link, or an entry of another type. */
  readonly replaces?: true;
  /** The entry's owner or group could not be restored. */
  readonly isUnowned?: true;
  /** Some other attribute of the entry could not be restored. */
  readonly isStripped?: true;
  /** The restored revision was a fuzzy read: the file changed while it was captured. */
  readonly isUnsteady?: true;
  /** The file was a hard link, but was restored as a separate copy. */
  readonly isUnlinked?: true;
  /** A rescue takes back a change that may be work. */
  readonly mayLoseWork?: true;
  /** An undo takes back the path's newest changes, and leaves older ones, which lie below somebody else's. */
  readonly isPartial?: true;
  /** The entry gets a narrower mode, because its directory is more open than the one that kept it private. */
  readonly isNarrowed?: true | undefined;
  /** The entry existed, and gets permissions that admit more users. */
  readonly isOpened?: boolean | undefined;
}

/** One entry of a plan: the expected result for a path, and the change that produces this result. */
export interface RestoreStep extends RestoreItem {
  /**
   * The live state that the planner saw at the path: an etag, a type, or "" for nothing. Undefined if it does not
   * matter.
   */
  readonly seen?: string | undefined;
  /** The `hardLinkId` of the live file that the planner saw, for the revision that saves that file. */
  readonly seenHardLinkId?: string | undefined;
  /** The size of the file that the change replaces, if the planner had it at hand. */
  readonly liveBytes?: number | undefined;
  /** Set when space is low: the free space that the step needs while it runs. */
  readonly roomBytes?: number;
  /** The live file is replaced or deleted without being saved as a revision (`--make-room`). */
  readonly discards?: boolean;
  /** With `discards`, in a job that applies a dry run: the file as that has listed it. */
  readonly listed?: ListedFile | undefined;
  /** A revision that has the bytes of the live file, which another program has moved or copied here. */
  readonly sameAs?: RevisionId;
  /** Undefined when the path stays as it is. */
  readonly change?: StepChange | undefined;
  /**
   * Set on an auxiliary step, which removes an entry in the way of another path or creates that path's parent. The
   * value is that other path. Auxiliary steps are not reported to the user.
   */
  readonly serves?: FilePath;
  /** This step also creates the entry's missing parent directory. */
  readonly makesParent?: boolean;
  /** Identifies the step's transaction, by the position in the plan of that transaction's first step. */
  readonly group?: number;
  /**
   * Like `group`, for a subdivision of that transaction. If the whole group fails, each part is tried as a smaller
   * transaction.
   */
  readonly part?: number;
  /** All steps of one round run before any step of the next. Undefined means round 0. */
  readonly round?: number;
  /**
   * For the undo of a move: the old names of the file at this path. The step runs only if the job has restored them
   * all.
   */
  readonly after?: readonly FilePath[] | undefined;
  /** For the log of a database: that database. The step runs only if the job has restored it. */
  readonly follows?: FilePath;
  /** Who could reach the source, at each time at which it is known to have been there. Undefined for everybody. */
  readonly sourceAudiences?: readonly Audience[] | undefined;
  /** Only in plans of 0.8.0: the modes of the directories that kept the source private. */
  readonly closedAbove?: readonly { readonly mode: number }[];
}

export interface StepChange {
  readonly kind: "DELETE" | "REMOVE_DIRECTORY" | "MAKE_DIRECTORY" | "RESTORE" | "ATTRIBUTES";
  readonly mode?: number | undefined;
  /** Takes the place of the mode. It is decided when the step runs, so no plan has it. */
  readonly narrowedMode?: number;
  readonly rights?: StoredRights | undefined;
  /** The mtime to restore, in decimal. Older plans and undos lack it for a file; it is then read from the record. */
  readonly mtimeNs?: string | undefined;
  /** With MAKE_DIRECTORY: the directory is there, and gets only `mode` and `rights`. */
  readonly keepsDirectory?: boolean;
  /** With `keepsDirectory`: the service cannot list or enter the directory before this change. */
  readonly reopens?: true;
  /** With `keepsDirectory`, in an undo: when the change that it takes back was recorded, and whether by a capture. */
  readonly closedMs?: number | undefined;
  readonly isClosingCaptured?: boolean | undefined;
  /** The path of the source revision, if it differs from the step's path. */
  readonly from?: FilePath | undefined;
  /** The operation whose record holds the source revision. */
  readonly operation?: OperationId | undefined;
  /**
   * Set if the source is a live file without a revision: a fingerprint that the file must still match when it is
   * copied.
   */
  readonly stamp?: string | undefined;
  /** For an import: the entry's offset in the received archive's spool file. */
  readonly at?: number | undefined;
  /** In an undo, the revision whose state the path has afterwards; 0 for none. */
  readonly undoTo?: number | undefined;
  /**
   * Set when a restore makes a deployed release (`safefile deploy`) the current one. It is the text to write: the
   * target of the deployment's symbolic link, or the content of the release's metadata file.
   */
  readonly switchText?: string;
  /** Set for a file with hard links. `of` is the path to link to; the first path of a group has none. */
  readonly hardLink?: { readonly of?: FilePath | undefined } | undefined;
}

/**
 * The etag of a file or link, the type of anything else, and "" for nothing. A revision has the etag of its operation
 * here, which tells it from a file that must be saved.
 */
export const stateOf = (live: FileInfo | undefined): string =>
  live?.etag && live.operation ? etagOf(live.operation) : ((live?.etag || live?.type) ?? "");
/** What a step notes of the live entry. */
export const seenOf = (live: FileInfo | undefined): Pick<RestoreStep, "seen" | "seenHardLinkId"> => ({
  seen: stateOf(live),
  ...(live?.hardLinkId && { seenHardLinkId: live.hardLinkId }),
});
export const isFileState = (state: string | undefined): state is string => state?.startsWith('"') === true;

export const blank = { revision: 0, sourceRevision: 0, sizeBytes: 0 };
export const itemOf = ({
  seen: _seen,
  seenHardLinkId: _seenHardLinkId,
  change: _change,
  liveBytes: _liveBytes,
  roomBytes: _roomBytes,
  discards: _discards,
  listed: _listed,
  sameAs: _sameAs,
  serves: _serves,
  makesParent: _makesParent,
  group: _group,
  part: _part,
  round: _round,
  after: _after,
  follows: _follows,
  sourceAudiences: _sourceAudiences,
  closedAbove: _closedAbove,
  ...item
}: RestoreStep): RestoreItem => item;
const undoneItemOf = ({
  isPartial: _isPartial,
  isNarrowed: _isNarrowed,
  isOpened: _isOpened,
  ...step
}: RestoreStep): RestoreItem => itemOf(step);

export const left = (step: RestoreStep, note: string): RestoreStep => ({ ...undoneItemOf(step), action: "LEFT", note });
/** Adds a warning to a step if its `source` changed while it was captured. */
export const marked = (step: RestoreStep, source: { readonly isUnsteady?: true | undefined }): RestoreStep =>
  source.isUnsteady ? { ...step, isUnsteady: true, note: `${step.note ? `${step.note} ` : ""}It ${UNSTEADY}.` } : step;
export const unowned = (step: RestoreStep): RestoreStep => ({ ...step, isUnowned: true });
export const failed = (step: RestoreStep, error: unknown): RestoreStep => ({
  ...undoneItemOf(step),
  action: "FAILED",
  revision: 0,
  error: storedError(error),
});

export { errorOf, type StoredError, storedError };

/**
 * The existence and mtime of a directory. The plan stores them because revisions do not: an implicitly created
 * directory has no revision, and adding or removing an entry changes the mtime without making one.
 */
export interface DirectoryState {
  readonly path: FilePath;
  /** In decimal; undefined when there was no directory. */
  readonly mtimeNs?: string;
  /** A digest of the names in the directory. If set, the mtime is restored only while the names are the same. */
  readonly names?: string;
}

/** The state in which the planner saw a live file that it drops. */
export interface ListedFile {
  readonly etag: string;
  /** In decimal. */
  readonly ctimeNs: string;
  readonly links: number;
}

/** A content that another program wrote, and that `--make-room` discards. */
export interface Drop {
  readonly path: FilePath;
  /** The revision to discard, or 0 for the live file. */
  readonly revision: number;
  readonly operation?: OperationId;
  /** Set for a live file, but a stored plan may lack it. */
  readonly listed?: ListedFile;
  /** This is the path's newest revision, so it can be erased only after the restore has added a newer one. */
  readonly isNewest?: boolean;
  readonly sizeBytes: number;
  /** The space that the content takes in the history, or would take if it were saved. */
  readonly savedBytes: number;
  /** Above 0 if the content is ruined in the way of the accident. */
  readonly signs: number;
  /** A value of `WORTH`. It counts only while the drops are chosen: older plans have other values, or none. */
  readonly worth?: number;
  /** It shares its blocks with the drop before it, so both go or neither. */
  readonly joins?: boolean;
}

/**
 * All that a job will do. A dry run reports it, and any other job carries it out. Each list can be iterated repeatedly.
 */
export interface RestorePlan {
  /** The steps in execution order (see waves.ts). */
  readonly steps: Items<RestoreStep>;
  /** The directories as the job found them, for its undo. */
  readonly before: Items<DirectoryState>;
  /** The times that directories get at the end. */
  readonly after: Items<DirectoryState>;
  readonly drops?: Items<Drop> | undefined;
}

export const inUseNote = (use: FileInUse): string =>
  `${describeUse(use)} It was left as it is. End that program, and try again.`;
