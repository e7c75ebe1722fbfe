/**
 * What the fast path is asked to do, and what it reports. `File` and `Live` are handles, or descriptors between
 * threads.
 */

import type { OperationId } from "../../../model/operation.js";
import type { FilePath } from "../../../model/path.js";
import type { DiskAttributes } from "../../../volume/disk.js";
import { SLOT_BYTES } from "../../../volume/slots.js";
import type { Handle, Inspected, LiveName, Stat } from "../../../volume/volume.js";
import type { Baton, BatonLocation } from "../baton.js";
import type { ColdGuess } from "../cold-paths.js";

/**
 * Limits on the paths per operation and the bytes per content, because a job blocks all other calls to the I/O thread.
 */
export const FAST_PATH_PATHS_MAX = 16;
export const FAST_PATH_BYTES_MAX = SLOT_BYTES;

/** The predicted content and attributes of a staged file, which are written speculatively. */
export interface Prefill extends DiskAttributes {
  readonly bytes: Uint8Array;
}

/**
 * A baton whose current name is unknown. With `cold`, the path's packed state, the job creates the baton if there is
 * none.
 */
export interface Unseen extends BatonLocation {
  readonly cold?: ColdGuess | undefined;
}

/** All that an operation does to the volume before its record is journaled. Names are below `.safefile/`. */
export interface EnterJob<Content = Prefill> {
  readonly operation: OperationId;
  /** The staged name, if that is a directory with the names of the parts in it. */
  readonly directory: string | undefined;
  readonly parts: readonly (readonly [name: string, path: FilePath, isFile: boolean, prefill: Content | undefined])[];
  /** Sorted by path: each baton (ownership record) as last seen with a committed owner, or only its location. */
  readonly batons: readonly (Baton | Unseen)[];
}

/** A live path as it was after all batons were taken. */
export interface PathProbe<Live = LiveName> {
  /** Undefined for a staged directory on a local volume, whose paths are located again when they are published. */
  readonly live: Live | undefined;
  readonly stat: Stat | undefined;
  /** True if `Volume.dryRun` found that the path can be changed. Checked only if `live` is undefined. */
  isChangeable: boolean;
  /** True if nothing is there, and a new file would inherit neither a group nor an ACL. */
  inheritsNothing: boolean;
  /** The staged file as it read back, if its prefill was written whole. */
  filled: Inspected | undefined;
}

/** Whether the fast path attempts to write a prefill, given this probe. */
export const takesPrefill = ({ stat, inheritsNothing }: Omit<PathProbe, "live">): boolean =>
  stat !== undefined || inheritsNothing;

/** The progress of the job `enter`. The arrays parallel those of the job, and are shorter if it stopped early. */
export interface Entered<File = Handle, Live = LiveName> {
  readonly files: (File | undefined)[];
  readonly batons: Baton[];
  readonly probes: PathProbe<Live>[];
  /** True if the staged directory was still there after all probes. Then no competitor has published at their paths. */
  isStillStaged?: boolean;
  /** Why a name could not be staged or a baton taken. */
  error?: unknown;
}

/** How an operation commits: its one file gets the live name, or its staged directory the name `committed`. */
export type CommitTarget<Live> =
  | { readonly by: "rename" | "link"; readonly live: Live }
  | {
      readonly by: "directory";
      readonly committed: string;
      readonly writes: readonly (readonly [leaf: string, path: FilePath])[];
      readonly deletes: readonly (readonly [leaf: string, gone: string, path: FilePath])[];
    };

/** All that an operation does to the volume once its record is durable. */
export interface PublishJob<File = Handle, Live = LiveName> {
  readonly staged: string;
  readonly files: readonly File[];
  readonly target: CommitTarget<Live>;
  readonly batons: readonly (readonly [taken: string, finished: string])[];
}

export interface Published {
  /** `published`: every live path is changed, and no name of the operation is left. */
  reached: "staged" | "committed" | "published" | "finished";
  /** The files right after they were published; the list may end early. */
  readonly stats: Stat[];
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
  /** May close the files and the live name of a publication that it has finished. */
  publish(publication: PublishJob): Promise<Published>;
}
