import type { FileMetadata } from "./attributes/file-metadata.js";
import type { Content } from "./content.js";
import type { OperationId } from "./operation.js";
import type { FilePath } from "./paths/path.js";
import type { ChangeKind, OperationRecord } from "./record.js";

/** What a path holds now, as StatFile and ListFiles report it. */
export interface FileInfo {
  /** "" for the root. */
  readonly path: FilePath | "";
  readonly type: "file" | "directory" | "symlink" | "other";
  readonly sizeBytes: number;
  readonly mode: number;
  readonly mtimeNs: bigint;
  /** Undefined for the root, and for a directory recorded by an old version that did not store owners. */
  readonly owner?: Content["owner"] | undefined;
  /** In quotation marks, as HTTP has it; "" for anything but a regular file or a link. */
  readonly etag: string;
  /** The revision that the live file matches; 0 if none does, as after a change by another program. */
  readonly revision: number;
  readonly operation: OperationId | undefined;
  readonly sha256: Uint8Array | undefined;
  readonly externallyChanged: boolean;
  /** Set if the file still has the ctime that was recorded with `revision`, which proves that it is unchanged. */
  readonly isUntouched?: true;
  /**
   * The file's ctime. Set only if the file matches no revision. A later stat can compare `ctimeNs` and `etag` to see
   * whether the file has changed again.
   */
  readonly ctimeNs?: bigint;
  /** The target of a symbolic link. */
  readonly link?: Uint8Array | undefined;
  /** The revision came from a fuzzy read: the file changed while it was read. */
  readonly isUnsteady?: true | undefined;
  /** A directory with the sticky bit. */
  readonly isSticky?: true | undefined;
  /** An id that all hard links of one file share (hard-link.ts). */
  readonly hardLinkId?: string | undefined;
  /** The extended attributes, by name without the prefix "user.". Undefined if the request did not ask for them. */
  readonly xattrs?: Content["xattrs"] | undefined;
  /**
   * The mode to give a copy of this file that lacks its ACLs and extended attributes. It may be narrower than the
   * file's mode, so that nobody gains access when an ACL is dropped. Set only if `xattrs` was requested, and the file
   * has such metadata to lose.
   */
  readonly plainMode?: number | undefined;
  /** The type in the file's SELinux label, such as "httpd_sys_content_t". Set only if `xattrs` was requested. */
  readonly selinuxType?: string | undefined;
  /** All attributes of the file on disk. Set only if `xattrs` was requested and the file matches no revision. */
  readonly metadata?: FileMetadata;
}

/** One revision of a path, as ListRevisions reports it. */
export interface RevisionInfo {
  readonly path: FilePath;
  readonly revision: number;
  readonly kind: ChangeKind | "EXTERNAL" | "EXTERNAL_DELETE" | "LOST";
  /**
   * The operation that made the revision. For another program's change, it is the operation that detected the change.
   */
  readonly operation: OperationId;
  readonly timeMs: number;
  readonly sizeBytes: number;
  readonly mode: number;
  /** The file's modification time at this revision; undefined when there is no file, or the time was not recorded. */
  readonly mtimeNs: bigint | undefined;
  /** undefined for a delete. */
  readonly sha256: Uint8Array | undefined;
  /**
   * True if another program made this change, and a capture (a scan of the tree) recorded it afterwards. `kind` is not
   * enough to tell: a new directory is MAKE_DIRECTORY whether the service or another program created it.
   */
  readonly isCaptured?: boolean;
  /** The bytes are unchanged, and only details such as the modification time or the hard links differ. */
  readonly isMinor?: true | undefined;
  /** An EXTERNAL revision that no other program is known to have caused. Users see it as a kind of its own. */
  readonly isStoredAgain?: true | undefined;
  /** The record of `operation`. */
  readonly record: OperationRecord;
  /** undefined for a delete. */
  readonly content: Content | undefined;
}
