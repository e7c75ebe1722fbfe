import type { LeaseId } from "../model/operation.js";
import type { FilePath } from "../model/path.js";
import type { Snapshot } from "../model/snapshot.js";

export type Overwrite = "always" | "never" | "if-changed" | "if-newer";

/** The changes that an undo takes back. */
export type Cause =
  | { readonly by: "restore"; readonly id: string; readonly identity: string }
  | { readonly by: "operation"; readonly id: string }
  /**
   * Never stored: the planner derives it from an operation of a capture. All records of that capture have the trace id
   * `mark`, and none is older than `sinceMs`.
   */
  | { readonly by: "capture"; readonly id: string; readonly mark: string; readonly sinceMs: number }
  | {
      readonly by: "labels";
      readonly labels: Readonly<Record<string, string>>;
      readonly sinceMs: number | undefined;
      readonly isLastOnly: boolean;
    };

/** What to restore, to which point, and how. It is stored as JSON. */
export interface RestoreRequest {
  readonly path: FilePath | "";
  readonly tree: boolean;
  /** Milliseconds since 1970. Each path gets its newest revision at or before this time. */
  readonly asOfMs: number;
  /** The paths that this operation changed get exactly what it left. */
  readonly asOfOperation?: string;
  /** Each path gets its revision in this snapshot. The job has its own copy, since the snapshot may be deleted. */
  readonly snapshot?: Snapshot;
  /** Makes the job an undo, which has no use for `asOfMs`. */
  readonly undo?: Cause;
  /** The dry run whose plan the job carries out. The other fields are copies from that one. */
  readonly planId?: string;
  /** Makes the job an import into `path`. `name` is the file below `.safefile/` that holds the archive. */
  readonly archive?: { readonly name: string; readonly sha256: string; readonly keepOwners: boolean };
  /** `path` is this release of a deployed path, and the job ends by pointing the link to it. */
  readonly switchTo?: { readonly link: FilePath; readonly release: number } | undefined;
  /** The release to which a deployed path's link points, if the snapshot contains only the link. */
  readonly missingRelease?: FilePath | undefined;
  /** The directory of the volume on the host that took the request, for excludes that begin with it. */
  readonly hostRoot?: string;
  readonly warnings?: readonly string[];
  /** The job takes no lease on its tree. */
  readonly allowWriters?: boolean;
  /** The job may drop what other programs wrote after the point, if it does not fit otherwise. */
  readonly makeRoom?: boolean;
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
  readonly dryRun: boolean;
  readonly priority: number;
  readonly labels: Readonly<Record<string, string>>;
  /** The caller that asks for the restore; empty if anonymous. Only this caller and administrators see the job. */
  readonly identity: string;
}
