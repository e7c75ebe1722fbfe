import type { Content } from "./content.js";
import type { FileMetadata } from "./file-metadata.js";
import type { OperationId } from "./operation.js";
import type { FilePath } from "./path.js";
import type { ChangeKind, OperationRecord } from "./record.js";

/** What a path holds now, as StatFile and ListFiles report it. */
export interface FileInfo {
  /** "" for the root. */
  readonly path: FilePath | "";
  readonly type: "file" | "directory" | "symlink" | "other";
  readonly sizeBytes: number;
  readonly mode: number;
  readonly mtimeNs: bigint;
  /** Undefined for the root, and for a directory whose record is of a version that did not store it. */
  readonly owner?: Content["owner"] | undefined;
  /** In quotation marks, as HTTP has it; "" for anything but a regular file or a link. */
  readonly etag: string;
  /** The revision that the live file matches; 0 if none does, as after a change by another program. */
  readonly revision: number;
  readonly operation: OperationId | undefined;
  readonly sha256: Uint8Array | undefined;
  readonly externallyChanged: boolean;
  /** The file's ctime proved that it matches `revision`. */
  readonly isUntouched?: true;
  /** Set only if the file matches no revision. Together with `etag`, it identifies the file's current state. */
  readonly ctimeNs?: bigint;
  /** The target of a symbolic link. */
  readonly link?: Uint8Array | undefined;
  /** The revision came from a fuzzy read: the file changed while it was read. */
  readonly isUnsteady?: true | undefined;
  /** The same for all names of one file (hard-link.ts). */
  readonly hardLinkId?: string | undefined;
  /** By name, without the prefix "user."; undefined when the request did not ask for them. */
  readonly xattrs?: Content["xattrs"] | undefined;
  /** A safe mode for a copy without the ACLs and extended attributes (`plainModeOf`). Set only with `xattrs`. */
  readonly plainMode?: number | undefined;
  /** See `selinuxTypeOf`. Given only with `xattrs`. */
  readonly selinuxType?: string | undefined;
  /** Set with `xattrs`, if the file matches no revision. */
  readonly metadata?: FileMetadata;
}

/** One revision of a path, as ListRevisions reports it. */
export interface RevisionInfo {
  readonly path: FilePath;
  readonly revision: number;
  readonly kind: ChangeKind | "EXTERNAL" | "EXTERNAL_DELETE" | "LOST";
  /** The operation that made the revision, or that found this change of another program. */
  readonly operation: OperationId;
  readonly timeMs: number;
  readonly sizeBytes: number;
  readonly mode: number;
  /** The file's modification time at this revision; undefined when there is no file, or the time was not recorded. */
  readonly mtimeNs: bigint | undefined;
  /** undefined for a delete. */
  readonly sha256: Uint8Array | undefined;
  /** Whether a capture found it. Then another program made it, also if its kind is that of a directory. */
  readonly isCaptured?: boolean;
  /** Only the modification time or the hard links changed. */
  readonly isMinor?: true | undefined;
  /** The record of `operation`. */
  readonly record: OperationRecord;
  /** undefined for a delete. */
  readonly content: Content | undefined;
}
