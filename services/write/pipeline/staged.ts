import type { Content } from "../../model/content.js";
import type { InPlace } from "../../model/record.js";
import type { Handle, LiveName, Stat } from "../../volume/volume.js";
import type { PathBase } from "./base.js";
import type { OwnCtimes } from "./own-ctimes.js";
import type { ReadBack } from "./read-back.js";
import type { NewDirectory } from "./rights.js";

/** The new file or link for one path. It is staged: completely written, but still under a temporary name. */
export interface StagedFile {
  readonly base: PathBase;
  /**
   * The target path with its open parent directory. Set only for an operation on one path. An operation on several
   * paths opens the directories when it renames the files into place.
   */
  readonly live: LiveName | undefined;
  /** The open staged file. Undefined for a symbolic link, and for a change that is staged as a hard link. */
  readonly handle: Handle | undefined;
  /**
   * For a change that is staged as a hard link: the same bytes as `content`, in a form that can be read already.
   * `content` itself may be a delta that is readable only once its record is journaled.
   */
  readonly readable?: Content;
  /**
   * Set for a move whose source cannot be hard-linked, so that a copy was staged instead. It is the inode of that copy.
   * After the commit, the source file is renamed over the copy.
   */
  readonly copyInode?: bigint;
  /** For a symbolic link: the target that readlink returned after its creation. The stage `verify` checks it. */
  readonly readBack?: Uint8Array | undefined;
  readonly content: Content;
  /**
   * Set if several appends commit together in this file: the SHA-256 of the content after each append except the last.
   */
  readonly prefixes?: readonly Uint8Array[] | undefined;
  /** Set for an append in place, which stages no file. `inode` is then that of the live file. */
  readonly inPlace?: InPlace;
  /** For an append in place: stats the live file. Undefined after a failure. */
  readonly statLive?: () => Promise<Stat | undefined>;
  /** For a large file that is staged as a hard link. */
  readonly ctimes?: OwnCtimes | undefined;
  /** The file could not be given the intended owner or group. */
  readonly isUnowned: boolean;
  /** The file lacks an attribute of its source other than the owner, such as an xattr or a setuid bit. */
  readonly isStripped?: boolean;
  readonly inode: bigint;
  readonly mtimeNs: bigint;
  /** The CRC-32C of the bytes that `content.sha256` was computed from, if they were digested on their way in. */
  readonly crc32c?: number | undefined;
  /** What was read back after the last write. If undefined, the stage `verify` reads the file. */
  readonly inspected: (ReadBack & { readonly stat: Stat }) | undefined;
}

/** Result of `execute`: every new file is complete under its staged name. Deletes have none. */
export interface Staged {
  readonly files: readonly (StagedFile | undefined)[];
  /** The mode and rights of each directory that is created or removed, indexed like the operation's paths. */
  readonly directories: readonly (NewDirectory | undefined)[];
  /** `PathChange.parents` for each of the operation's paths. */
  readonly parents?: readonly (Uint8Array | undefined)[];
}
