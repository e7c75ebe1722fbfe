/**
 * The jobs and results of the fast path, which batches the file calls of a small change (see `FastPath`). New files are
 * first staged under a temporary name, and later published at their live (user-visible) paths. A baton is a path's
 * ownership record, which an operation must take before it changes the path.
 *
 * The type parameters `File` and `Live` stand for an open file and a live path with its open parent directory. They are
 * objects within a thread, and plain descriptors in messages between threads.
 */

import type { OperationId } from "../../../model/operation.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { DiskAttributes } from "../../../volume/disk.js";
import type { PackedAccess } from "../../../volume/packed-access.js";
import { SLOT_BYTES } from "../../../volume/thread/slots.js";
import type { Handle, HeldFile, Inspected, LiveName, Stat } from "../../../volume/volume.js";
import type { Baton, BatonLocation } from "../baton.js";
import type { ColdGuess } from "../cold-paths.js";
import type { CommitCall } from "../commit-point.js";
import type { Expected } from "../expected.js";

/**
 * The most paths per operation, and the most bytes per content, that the fast path accepts. A job runs on the volume's
 * I/O thread and blocks all other file calls meanwhile, so it must be short.
 */
export const FAST_PATH_PATHS_MAX = 16;
export const FAST_PATH_BYTES_MAX = SLOT_BYTES;

/** The predicted content and attributes of a staged file, which are written speculatively. */
export interface Prefill extends DiskAttributes {
  readonly bytes: Uint8Array;
  /** See `Attributes.isNow`. */
  readonly isNow?: boolean;
  /** Only bytes and time are predicted. The file keeps the rights that it was created with, and gets its own later. */
  readonly lacksRights?: true;
}

/**
 * A baton whose current file name is unknown. `cold` is the path's state according to its compacted history. If `cold`
 * is set and the path has no baton, the job creates one from it.
 */
export interface Unseen extends BatonLocation {
  readonly cold?: ColdGuess | undefined;
}

/** All that an operation does to the volume before its record is journaled. Names are below `.safefile/`. */
export interface EnterJob<Content = Prefill> {
  readonly operation: OperationId;
  /** The staged directory that holds one entry per changed path (part). Undefined if a single file is staged. */
  readonly directory: string | undefined;
  readonly parts: readonly (readonly [name: string, path: FilePath, isFile: boolean, prefill: Content | undefined])[];
  /** One entry per path, sorted by path: the cached baton, or only its location if none is cached. */
  readonly batons: readonly (Baton | Unseen)[];
}

/** A live path as it was after all batons were taken. */
export interface PathProbe<Live = LiveName> {
  /**
   * The path with its open parent directory. Undefined for an operation with a staged directory on a local volume,
   * which opens the parents again when it publishes.
   */
  readonly live: Live | undefined;
  readonly stat: Stat | undefined;
  /** True if `Volume.dryRun` found that the path can be changed. Checked only if `live` is undefined. */
  isChangeable: boolean;
  /**
   * True if the path does not exist, and a new file there would inherit neither a group nor an ACL from its directory.
   */
  inheritsNothing: boolean;
  /** Whether a file that is to be replaced has the flag "no dump". Undefined if that was not asked. */
  isNoDump?: boolean | undefined;
  /** The rights of the directories above the path, for its record. Undefined if they were not read. */
  parents?: PackedAccess | undefined;
  /** The digest of a small live file without extended attributes, if another replica has made its last change. */
  sha256?: Uint8Array | undefined;
  /** The stat and digest that were read back from the staged file. Set only if the whole prefill was written. */
  filled: Inspected | undefined;
}

/**
 * Whether the fast path writes the prefill. It does not for a new file that may inherit a group or an ACL from its
 * directory, because the predicted attributes would be wrong.
 */
export const takesPrefill = ({ stat, inheritsNothing }: Omit<PathProbe, "live">): boolean =>
  stat !== undefined || inheritsNothing;

/** The progress of the job `enter`. The arrays parallel those of the job, and are shorter if it stopped early. */
export interface Entered<File = Handle, Live = LiveName> {
  readonly files: (File | undefined)[];
  readonly batons: Baton[];
  readonly probes: PathProbe<Live>[];
  /**
   * True if the staged directory still existed after all probes. A competitor must rename that directory away before it
   * changes any of the paths, so the probes cannot have seen a competitor's change.
   */
  isStillStaged?: boolean;
  /** Why a name could not be staged or a baton taken. */
  error?: unknown;
}

/**
 * How an operation commits. A single staged file is renamed or linked to its live path. A staged directory is renamed
 * to `committed`, and its `writes` and `deletes` are then applied to the live paths.
 */
export type CommitTarget<Live> =
  | { readonly by: CommitCall; readonly live: Live }
  | {
      readonly by: "directory";
      readonly committed: string;
      readonly writes: readonly (readonly [leaf: string, path: FilePath])[];
      readonly deletes: readonly (readonly [leaf: string, gone: string, path: FilePath])[];
    };

/** All that an operation does to the volume once its record is durable. */
export interface PublishJob<File = Handle, Live = LiveName, Found = Stat> {
  readonly staged: string;
  readonly files: readonly File[];
  readonly target: CommitTarget<Live>;
  readonly expected: readonly Expected<Found>[];
  readonly batons: readonly (readonly [taken: string, finished: string])[];
}

/**
 * The code of the error with which `publish` declines, before the commit point. The thread does not open every directory
 * that the volume does, such as one named `.snapshots`, so that says nothing about the file.
 */
export const NOT_LOCATED = "NOT_LOCATED";

export interface Published<Held = HeldFile> {
  /**
   * How far the job got. "published": every live path is changed, and the temporary names are removed. "finished": the
   * batons are released, too.
   */
  reached: "staged" | "committed" | "published" | "finished";
  /** The stats of the job's `files` right after publication. The list is shorter if the job stopped early. */
  readonly stats: Stat[];
  /** The replaced files that another program may have written at the last moment. The caller disposes of them. */
  readonly written: (readonly [path: FilePath, held: Held])[];
  /** The path that has failed the last check, so that the operation has not committed. */
  changed?: FilePath | undefined;
  /** What ended the publication before it was finished. */
  error?: unknown;
}

/**
 * Runs the file calls of a typical small change as two batched jobs, before and after the journal write, to save round
 * trips to the volume's I/O thread. The steps and their order are those of the commit protocol.
 *
 * A job stops at the first unusual condition: a baton in use, a missing directory, any error. It never rejects, but
 * reports its progress, and `Attempt` continues from there call by call. So the fast path needs no error handling of
 * its own.
 */
export interface FastPath {
  enter(job: EnterJob): Promise<Entered>;
  /** Commits and publishes. If the job reaches "finished", it may already have closed `files` and `target.live`. */
  publish(publication: PublishJob): Promise<Published>;
}
