import type { Content } from "../../model/content.js";
import type { Handle, Inspected, LiveName } from "../../volume/volume.js";
import type { PathBase } from "./base.js";
import type { NewDirectory } from "./rights.js";

/** The new file or link of one path, complete under its staged name. */
export interface StagedFile {
  readonly base: PathBase;
  /** Set only for an operation on one path. Files of a transaction are located again when they are published. */
  readonly live: LiveName | undefined;
  /** Undefined for a symbolic link, and for a move that is staged as a hard link. */
  readonly handle: Handle | undefined;
  /** For a move that is staged as a hard link: its content in a form that the store can read before the commit. */
  readonly readable?: Content;
  /**
   * For a move whose source cannot be hard-linked: the inode of the staged copy, which the source replaces after the
   * commit.
   */
  readonly copyInode?: bigint;
  /** The target of a symbolic link, as it read back. */
  readonly readBack?: Uint8Array | undefined;
  readonly content: Content;
  /** For a group commit of appends: the digest of the file after each follower's append. */
  readonly prefixes?: readonly Uint8Array[] | undefined;
  /** The file could not be given the intended owner or group. */
  readonly isUnowned: boolean;
  /** The file lacks some other attribute of its source. */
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
