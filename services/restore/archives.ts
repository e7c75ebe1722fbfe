import type { SentRange } from "../model/large-change.js";
import type { Intent } from "../model/operation-request.js";
import type { FilePath } from "../model/paths/path.js";
import type { RestoreRequest } from "./request.js";

export interface ArchiveEntry {
  readonly target: FilePath;
  readonly type: "file" | "directory" | "symlink";
  readonly sizeBytes: number;
  readonly mode: number;
  readonly mtimeNs: bigint;
  readonly link?: Uint8Array | undefined;
  readonly sha256?: Uint8Array | undefined;
  /** The same for all hard links of one file. */
  readonly hardLinkId?: string | undefined;
  /** The entry's offset in the spool file that holds the received archive. */
  readonly at: number;
  /** The archive entry has attributes that are not imported, such as an ACL. */
  readonly isStripped?: true | undefined;
}

/** The intent of an entry. A transaction reads a file by its `range` in the archive, together with its neighbours. */
export type ArchiveIntent = Intent & { readonly range?: SentRange | undefined };

/** The received archives that imports read. */
export interface Archives {
  /** Yields the entries of the request's archive in batches, one for each target path. */
  select(request: RestoreRequest): AsyncIterable<ArchiveEntry[]>;
  /**
   * The write request (intent) that creates the entry at offset `at`. An intent cannot be reused for a retry. With
   * `isJoined`, it is for a transaction, and no file is read yet.
   */
  intent(request: RestoreRequest, target: FilePath, at: number, isJoined?: boolean): Promise<ArchiveIntent>;
  /** Reads the ranges of one or several intents. The caller compares their digests. */
  read(request: RestoreRequest, range: Pick<SentRange, "offset" | "sizeBytes">): AsyncIterable<Uint8Array>;
  /** The owner and the extended attributes that `intent` would set for the entry. Reads no content. */
  attributes(request: RestoreRequest, at: number): Promise<Pick<Intent, "owner" | "xattrs">>;
  /** Deletes the received archive. Called at least once after the job has ended. */
  remove(request: RestoreRequest): Promise<void>;
}
