import type { AlarmScope } from "../model/alarm-scope.js";
import type { LeaseId } from "../model/operation.js";
import type { FilePath } from "../model/paths/path.js";
import type { Snapshot } from "../model/snapshot.js";
import type { DeletionPart } from "../past/last-deletion.js";

export type Overwrite = "always" | "never" | "if-changed" | "if-newer";

/** The changes that an undo takes back. */
export type Cause =
  | { readonly by: "restore"; readonly id: string; readonly identity: string }
  | { readonly by: "operation"; readonly id: string }
  /**
   * All changes of one capture, which may span many operations. Their records share the trace id `mark`, and none is
   * older than `sinceMs`. A request never stores this variant: it names one operation, and the planner widens that to
   * the capture.
   */
  | { readonly by: "capture"; readonly id: string; readonly mark: string; readonly sinceMs: number }
  /** All changes through the service, from `sinceMs` to before `untilMs`, that have these labels and this caller. */
  | {
      readonly by: "labels";
      readonly labels: Readonly<Record<string, string>>;
      /** Empty for anonymous callers, and undefined for any caller. */
      readonly identity?: string | undefined;
      readonly sinceMs: number | undefined;
      readonly untilMs?: number | undefined;
      readonly isLastOnly: boolean;
    };

/** What to restore, to which point, and how. It is stored as JSON. */
export interface RestoreRequest {
  readonly path: FilePath | "";
  readonly tree: boolean;
  /** Milliseconds since 1970. Each path gets its newest revision at or before this time. */
  readonly asOfMs: number;
  /** An operation id. The paths that this operation changed are restored to their state right after it. */
  readonly asOfOperation?: string;
  /** Each path gets its revision in this snapshot. The job has its own copy, since the snapshot may be deleted. */
  readonly snapshot?: Snapshot;
  /** Makes the job a rescue, which takes back the damage of the alarm whose good state is `snapshot`. */
  readonly rescue?: AlarmScope | undefined;
  /** The other alarms of the tree whose damage the point may have. */
  readonly alarms?: readonly AlarmScope[];
  /** Makes the job an undo, which has no use for `asOfMs`. */
  readonly undo?: Cause;
  /** For the undo of a deployed path: the directory of its releases, which the undo covers, too. */
  readonly releases?: FilePath | undefined;
  /** The id of a dry run whose plan this job carries out. The other fields are copied from the dry run's request. */
  readonly planId?: string;
  /** The id of the job whose remaining work this one takes up. */
  readonly finishes?: string | undefined;
  /** The job is to bring back a deleted directory as a whole, and so looks for `missingParts`. */
  readonly undelete?: boolean | undefined;
  /** The parts of a deleted directory that are left after this job, as the job that it finishes has found them. */
  readonly missingParts?: readonly DeletionPart[] | undefined;
  /** Makes the job an import into `path`. `name` is the file below `.safefile/` that holds the archive. */
  readonly archive?: {
    readonly name: string;
    readonly sha256: string;
    readonly keepOwners: boolean;
    /** The mode with which `path` is made, if the archive has one for it only in stripped names. */
    readonly topMode?: number | undefined;
  };
  /**
   * Set for a deployed path, which is a symbolic link to a numbered release directory. `path` is then the directory of
   * `release`, and the job ends by pointing `link` to it.
   */
  readonly switchTo?: { readonly link: FilePath; readonly release: number } | undefined;
  /**
   * Set if the snapshot has the link of a deployed path but not the release directory behind it: the path of that
   * directory.
   */
  readonly missingRelease?: FilePath | undefined;
  /**
   * The volume's absolute path on the host that took the request. It is used to recognize excludes written as absolute
   * paths.
   */
  readonly hostRoot?: string;
  readonly warnings?: readonly string[];
  /** Lets other callers write in the tree during the job, which then takes no lease on it. */
  readonly allowWriters?: boolean;
  /** If space is short, the job may discard contents that other programs wrote after the restore point. */
  readonly makeRoom?: boolean;
  /** With `planId`: live files that the plan drops, and that this job must not drop. */
  readonly unsaved?: readonly FilePath[] | undefined;
  readonly include: readonly string[];
  readonly exclude: readonly string[];
  readonly overwrite: Overwrite;
  readonly deleteExtra: boolean;
  /** Restored files also get back the modification time of their revision. */
  readonly keepTimes?: boolean;
  /** Where to put the restored files; undefined for their own paths. */
  readonly target: FilePath | "" | undefined;
  /** The lock of the caller under which the job acts. */
  readonly lockId?: LeaseId | undefined;
  /** As in `JobRequest`. */
  readonly fencingLocks?: readonly LeaseId[] | undefined;
  /** As in `JobRequest`. */
  readonly releasableLocks?: readonly LeaseId[] | undefined;
  /** As in `JobRequest`. */
  readonly umask?: number | undefined;
  readonly dryRun: boolean;
  readonly priority: number;
  readonly labels: Readonly<Record<string, string>>;
  /** The caller that asks for the restore; empty if anonymous. Only this caller and administrators see the job. */
  readonly identity: string;
}

/**
 * Whether a job that applies a dry run makes its own plan. A rescue does, since the damage may have gone on. One that
 * makes room does not, since the caller has agreed to the drops of the dry run only.
 */
export const isPlannedAnew = ({ rescue, makeRoom }: RestoreRequest): boolean => rescue !== undefined && !makeRoom;
