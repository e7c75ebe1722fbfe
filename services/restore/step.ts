/** What a plan consists of. All of it is stored as JSON. */
import { errorOf, type StoredError, storedError } from "../jobs/stored-error.js";
import { UNSTEADY } from "../model/content.js";
import type { FileInfo } from "../model/file-info.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath } from "../model/path.js";
import type { Items } from "../model/sequences.js";
import type { StoredRights } from "../past/stored-rights.js";

/** What became of one file or directory, or will. */
export interface RestoreItem {
  readonly path: FilePath;
  readonly type: "file" | "directory" | "symlink";
  readonly action: "RESTORED" | "UNCHANGED" | "KEPT" | "DELETED" | "FAILED" | "LEFT";
  readonly revision: number;
  readonly sourceRevision: number;
  readonly sizeBytes: number;
  readonly error?: StoredError | undefined;
  readonly note?: string | undefined;
  /** It lacks the owner or the group that it had. */
  readonly isUnowned?: true;
  /** It lacks another attribute that it had. */
  readonly isStripped?: true;
  /** The revision that it gets is unsteady. */
  readonly isUnsteady?: true;
  /** It has come back as a copy, and not as a hard link. */
  readonly isUnlinked?: true;
}

/** An item, with the one operation that brings it about. */
export interface Step extends RestoreItem {
  /** What the plan expects at the path, as `stateOf` names it. Undefined when that does not matter. */
  readonly seen?: string | undefined;
  /** The size of the file that the change replaces, if the planner had it at hand. */
  readonly liveBytes?: number | undefined;
  /** Set on a tight volume: the free space that the step needs while it runs. */
  readonly roomBytes?: number;
  /** As in `TreeIntent`. */
  readonly discards?: boolean;
  /** Undefined when the path stays as it is. */
  readonly change?: StepChange | undefined;
  /** The path for which this step clears the way or makes a parent. Such a step is no item of its own. */
  readonly serves?: FilePath;
  /** The first entry of a missing directory, which is made together with it. */
  readonly makesParent?: boolean;
  /** The place in the plan of the first of the steps that may share one transaction. The name is that in stored plans. */
  readonly group?: number;
  /** The same for the smaller transactions that take the place of a bulk one, if that fails. */
  readonly part?: number;
  /** Steps of a later round come after all others. Undefined means the first round, 0. */
  readonly round?: number;
  /** The old names of a file that had moved here. The step runs only if the job has restored all of them. */
  readonly after?: readonly FilePath[] | undefined;
}

export interface StepChange {
  readonly kind: "DELETE" | "REMOVE_DIRECTORY" | "MAKE_DIRECTORY" | "RESTORE";
  readonly mode?: number | undefined;
  readonly rights?: StoredRights | undefined;
  /** In decimal, the time that a file gets back. Older plans and those of an undo lack it; the record has it. */
  readonly mtimeNs?: string | undefined;
  /** With MAKE_DIRECTORY: the directory is there, and gets only `mode` and `rights`. */
  readonly keepsDirectory?: boolean;
  /** With `keepsDirectory`: the service may not look into the directory until then. */
  readonly reopens?: true;
  /** The path of the source revision, when that is another one. */
  readonly from?: FilePath | undefined;
  /** The operation whose record holds the source revision. */
  readonly operation?: OperationId | undefined;
  /** Set when the source has no revision: the state that the live file must still have. */
  readonly stamp?: string | undefined;
  /** The place of the source in the archive of an import. */
  readonly at?: number | undefined;
  /** In an undo, the revision whose state the path has afterwards; 0 for none. */
  readonly undoTo?: number | undefined;
  /** In the switch to a release: the spelled target of the link, or the content of the release's note. */
  readonly switchText?: string;
  /** As in `Intent`. */
  readonly hardLink?: { readonly of?: FilePath | undefined } | undefined;
}

/** The etag of a file or link, the type of anything else, and "" for nothing. */
export const stateOf = (live: FileInfo | undefined): string => (live ? live.etag || live.type : "");
export const isFileState = (state: string | undefined): state is string => state?.startsWith('"') === true;

export const blank = { revision: 0, sourceRevision: 0, sizeBytes: 0 };
export const itemOf = ({
  seen: _seen,
  change: _change,
  liveBytes: _liveBytes,
  roomBytes: _roomBytes,
  discards: _discards,
  serves: _serves,
  makesParent: _makesParent,
  group: _group,
  part: _part,
  round: _round,
  after: _after,
  ...item
}: Step): RestoreItem => item;
export const left = (step: Step, note: string): Step => ({ ...itemOf(step), action: "LEFT", note });
/** For a step that brings back `source`. */
export const marked = (step: Step, source: { readonly isUnsteady?: true | undefined }): Step =>
  source.isUnsteady ? { ...step, isUnsteady: true, note: `${step.note ? `${step.note} ` : ""}It ${UNSTEADY}.` } : step;
export const unowned = (step: Step): Step => ({ ...step, isUnowned: true });
export const failed = (step: Step, error: unknown): Step => ({
  ...itemOf(step),
  action: "FAILED",
  revision: 0,
  error: storedError(error),
});

export { errorOf, type StoredError, storedError };

/** What no revision tells about a directory: parents are made without one, and each change of an entry sets its time. */
export interface DirectoryState {
  readonly path: FilePath;
  /** In decimal; undefined when there was no directory. */
  readonly mtimeNs?: string;
  /** A digest of the names in it. The time is set again only with the same names. Undefined for any names. */
  readonly names?: string;
}

/** A content of another program that `--make-room` gives up. */
export interface Drop {
  readonly path: FilePath;
  /** 0 for the live file, which is no revision. */
  readonly revision: number;
  readonly operation?: OperationId;
  /** No revision follows it until the restore has changed the path. */
  readonly isNewest?: boolean;
  readonly sizeBytes: number;
  /** What it takes in the history, or would. */
  readonly savedBytes: number;
  /** The more, the surer it is damage; 0 without any evidence. */
  readonly signs: number;
}

/** All that a job will do. A dry run reports it, and any other job carries it out. Each list reads again. */
export interface RestorePlan {
  /** In the order of their waves. */
  readonly steps: Items<Step>;
  /** The directories as the job found them, for its undo. */
  readonly before: Items<DirectoryState>;
  /** The times that directories get at the end. */
  readonly after: Items<DirectoryState>;
  readonly drops?: Items<Drop> | undefined;
}
