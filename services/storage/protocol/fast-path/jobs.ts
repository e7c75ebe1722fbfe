/** What the lane is asked to do, and what it reports. `File` and `Live` are handles, or descriptors between threads. */

import type { OperationId } from "../../../model/operation.js";
import type { FilePath } from "../../../model/path.js";
import type { DiskAttributes } from "../../../volume/disk.js";
import { SLOT_BYTES } from "../../../volume/slots.js";
import type { Handle, Inspected, LiveName, Stat } from "../../../volume/volume.js";
import type { Baton, BatonLocation } from "../baton.js";
import type { ColdGuess } from "../cold-paths.js";

/** The most paths of an operation, and the most bytes of a content, on the lane: other calls wait meanwhile. */
export const FAST_PATH_PATHS_MAX = 16;
export const FAST_PATH_BYTES_MAX = SLOT_BYTES;

/** What a staged file will most likely hold. */
export interface Prefill extends DiskAttributes {
  readonly bytes: Uint8Array;
}

/** A baton that has to be looked for. With `cold`, the lane makes one if there is none. */
export interface Unseen extends BatonLocation {
  readonly cold?: ColdGuess | undefined;
}

/** All that an operation does to the volume before its record is journaled. Names are below `.safefile/`. */
export interface EnterJob<Content = Prefill> {
  readonly operation: OperationId;
  /** The staged name, if that is a directory with the names of the parts in it. */
  readonly directory: string | undefined;
  readonly parts: readonly (readonly [name: string, path: FilePath, isFile: boolean, prefill: Content | undefined])[];
  /** Sorted by path: each baton as it was last seen with a committed owner, or only where it lies. */
  readonly batons: readonly (Baton | Unseen)[];
}

/** A live path as it was after all batons were taken. */
export interface PathProbe<Live = LiveName> {
  /** Undefined for a staged directory on a local volume, whose paths are located again when they are published. */
  readonly live: Live | undefined;
  readonly stat: Stat | undefined;
  /** True if `Volume.dryRun` has found nothing. It is tried where `live` is undefined. */
  isChangeable: boolean;
  /** True if nothing is there, and a new file would inherit neither a group nor an ACL. */
  inheritsNothing: boolean;
  /** The staged file as it read back, if its prefill was written whole. */
  filled: Inspected | undefined;
}

/** Whether the lane begins to write a prefill after this look. */
export const takesPrefill = ({ stat, inheritsNothing }: Omit<PathProbe, "live">): boolean =>
  stat !== undefined || inheritsNothing;

/** How far the job `enter` came. The lists follow those of the job, and may end early. */
export interface Entered<File = Handle, Live = LiveName> {
  readonly files: (File | undefined)[];
  readonly batons: Baton[];
  readonly probes: PathProbe<Live>[];
  /** True if the staged directory was still there after all looks. Then no rival has published at their paths. */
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

/** Carries out the usual course of a change by two jobs. Neither rejects: each reports how far it came. */
export interface FastPath {
  enter(job: EnterJob): Promise<Entered>;
  /** May close the files and the live name of a publication that it has finished. */
  publish(publication: PublishJob): Promise<Published>;
}
