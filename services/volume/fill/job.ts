/**
 * The messages between the bulk writer (filler.ts) and its worker threads. A *job* is a batch of *steps*, and each step
 * handles one path. A "fill" job writes users' ("live") files directly, during the rebuild of a volume. A "stage" job
 * writes files below `.safefile/`, which a transaction later renames to their live paths.
 */

import type { DirectoryRights } from "../../model/attributes/acl.js";
import type { ChunkList } from "../../model/chunk-list.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PackedStat } from "../stat.js";
import type { Attributes, Direction, FileOwner } from "../volume.js";

export type FillStep = { readonly path: string } & (
  | /** Makes a directory with mode 0700 and no ACLs, or resets an existing one to that. */
  { readonly is: "directory" }
  | {
      readonly is: "rights";
      readonly mode: number;
      readonly rights: DirectoryRights;
      readonly mtimeNs: bigint | undefined;
    }
  | {
      readonly is: "link";
      readonly target: Uint8Array;
      readonly owner: FileOwner;
      readonly mtimeNs: bigint;
      readonly systemXattrs?: Attributes["systemXattrs"];
    }
  /** Creates a hard link to the file at `of`. */
  | { readonly is: "hard link"; readonly of: FilePath }
  /** Writes a part of a file. In a rebuild, offset 0 replaces an existing entry. The last part has the attributes. */
  | {
      readonly is: "file";
      readonly offset: number;
      readonly bytes: readonly Uint8Array[];
      readonly attributes?: Attributes | undefined;
    }
  /** Removes a partly written file whose content cannot be completed. */
  | { readonly is: "nothing" }
);

export type StagedRights = Omit<Attributes, "mtimeNs">;

/**
 * Stages one file at `path`, below `.safefile/`. Its bytes are those at `offset` in the job's buffer, or those of the live
 * file `of`. In that case they are put into the buffer, unless `offset` is negative. Without `rights`, the file becomes a
 * hard link to `of`. Steps that share their `rights` cost less to send.
 */
export type StageStep = readonly [
  path: string,
  of: FilePath | undefined,
  offset: number,
  sizeBytes: number,
  rights: StagedRights | undefined,
  mtimeNs: bigint,
  listsChunks: boolean,
];

/** The result of reading a staged file back, as a tuple for transfer between threads. A hard link has no digest. */
export type PackedMade = readonly [stat: PackedStat, sha256: string | undefined, chunkList?: ChunkList | undefined];

/** Reads back a staged file that the caller has written, and keeps open. */
export interface ReadBackStep {
  readonly fd: number;
  readonly sizeBytes: number;
  readonly listsChunks: boolean;
  /** A cancellation flag in shared memory. Once it is not zero, the step ends without a result. */
  readonly cancelled: Int32Array;
}

export interface FillProblem {
  readonly path: string;
  /**
   * What is missing. "entry" means that the path was not created. "attribute" means that it was created, but the
   * attribute named in `why` could not be set.
   */
  readonly lacks: "entry" | "attribute";
  readonly why: string;
}

export interface Filled {
  readonly problems: FillProblem[];
  /** The number of entries whose owner this process was not allowed to set. */
  unowned: number;
  /**
   * Set if a volume-wide error, such as ENOSPC, has ended the job. It is returned as data, because a thrown error would
   * lose its `code` between threads.
   */
  failure?: { readonly code: string; readonly path: string };
}

/**
 * Stats a path. If `direction` is set, the step also checks that the path can be changed (`Volume.dryRun`).
 *
 * `sizeBytes` and `ctimeNs` are the expected values. A file with that size but another ctime may or may not have
 * changed, so it is hashed. A file with extended attributes or an ACL is never hashed here.
 */
export type ProbeStep = readonly [path: FilePath, direction: Direction | undefined, sizeBytes: number, ctimeNs: bigint];
export type PackedProbe = readonly [
  stat: PackedStat | undefined,
  isChangeable: boolean,
  sha256: string | undefined,
  isNoDump: boolean,
];

/** Renames a live entry to the name `through` below `.safefile/`, and removes it there. */
export interface Removal {
  readonly path: FilePath;
  readonly through: string;
  /**
   * What the path is expected to hold: an empty directory, or a file. A file matches by its inode, or by its size and
   * mtime together. An entry that does not match is not removed.
   */
  readonly was: "directory" | { readonly sizeBytes: number; readonly mtimeNs: bigint; readonly inode?: bigint };
}

/**
 * The result of a `Removal`. "gone" means that the entry no longer exists. "taken" means that it was renamed into
 * `.safefile/`, but has changed, or could not be deleted there.
 */
export type Removed = "gone" | "taken";

/** The result of every kind of job except "fill". These jobs run while replicas serve the volume. */
export interface Answered<Answer> {
  /** One result per step. Undefined means that the caller must fall back to per-file calls. */
  readonly answers: (Answer | undefined)[];
  /** The error of the first step that has failed. */
  cause?: string;
  /** The error of a call that may have lost written bytes. The job has ended there (I10). */
  readonly lost?: string;
  /** The buffer of a "stage" job, which the thread hands back. */
  bytes?: Uint8Array;
}

export type FillJob =
  | { readonly to: "fill"; readonly root: number; readonly steps: readonly FillStep[] }
  | { readonly to: "read back"; readonly steps: readonly [ReadBackStep] }
  | ({ readonly root: number; readonly control: number } & (
      | { readonly to: "stage"; readonly steps: readonly StageStep[]; readonly bytes: Uint8Array }
      | { readonly to: "probe"; readonly steps: readonly ProbeStep[] }
      | { readonly to: "remove"; readonly steps: readonly Removal[] }
    ));
