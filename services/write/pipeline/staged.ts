import type { Content } from "../../model/content.js";
import type { Handle, Inspected, LiveName } from "../../volume/volume.js";
import type { PathBase } from "./base.js";
import type { NewDirectory } from "./rights.js";

/** The new file or link of one path, complete under its staged name. */
export interface StagedFile {
  readonly base: PathBase;
  /** Set only for an operation on one path. Files of a transaction are located again when they are published. */
  readonly live: LiveName | undefined;
  /** Undefined for a symbolic link, and for the second name of a file that moves. */
  readonly handle: Handle | undefined;
  /** For such a second name: its bytes, as the store can read them before the commit. */
  readonly readable?: Content;
  /** For a file that moves and can get no second name: the inode of `handle`, a copy whose place it will take. */
  readonly copyInode?: bigint;
  /** The target of a symbolic link, as it read back. */
  readonly readBack?: Uint8Array | undefined;
  readonly content: Content;
  /** For the appends of a group: the digests of the file up to the end of each rider's. */
  readonly prefixes?: readonly Uint8Array[] | undefined;
  /** It could not get the owner or the group that it should have. */
  readonly isUnowned: boolean;
  /** It lacks another attribute of its source. */
  readonly isStripped?: boolean;
  readonly inode: bigint;
  readonly mtimeNs: bigint;
  /** What was read back after the last write; undefined if the stage `verify` has to read it. */
  readonly inspected: Inspected | undefined;
}

/** Result of `execute`: every new file is complete under its staged name. Deletes have none. */
export interface Staged {
  readonly files: readonly (StagedFile | undefined)[];
  /** By index of the path; undefined where no directory is made. */
  readonly directories: readonly (NewDirectory | undefined)[];
}
