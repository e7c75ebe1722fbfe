import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import type { FilePath } from "../model/paths/path.js";
import type { StatInDirectory } from "./stat.js";
import type {
  Direction,
  FileOwner,
  Inspected,
  LiveEntry,
  Stat,
  StatAndBytes,
  Surveyed,
  WriteOutcome,
} from "./volume.js";

/** The content and the attributes that `FileCalls.fill` writes to an empty file. */
export interface FileFill {
  readonly bytes: Uint8Array;
  /** The owner to set. If this process may not change the owner or the group, that part is skipped without an error. */
  readonly owner: FileOwner | undefined;
  readonly mode: number;
  readonly mtimeNs: bigint;
  /**
   * True if `mtimeNs` is just the current time. The mtime that the write itself sets may then be kept, unless it is
   * earlier than `mtimeNs`.
   */
  readonly isNow?: boolean | undefined;
}

/** A `FencedWrite` by descriptors. */
export interface MappedWrite {
  readonly target: number;
  readonly source: number;
  readonly from: number;
  readonly to: number;
  readonly position: number | undefined;
  readonly at: string;
}

/** The close of a descriptor has failed after a write through it, so the written bytes may be lost (I10). */
export interface FailedClose {
  readonly code: string | undefined;
  readonly message: string;
}

export interface ExaminedEntry {
  /** Undefined if the entry does not exist. For a plain file, this is the stat of the descriptor that was read. */
  readonly stat: Stat | undefined;
  /** The digest of the content. Set only for a plain file whose size equals the requested `sizeBytes`. */
  readonly sha256?: Uint8Array;
  readonly hasXattrs?: boolean;
}

/**
 * The quick file-system calls, as promises. The implementation in pool.ts runs each call on Node's thread pool. The one
 * in thread.ts sends the calls in batches to a single worker thread.
 *
 * A *compound call*, such as `statBeneath`, makes several system calls in one round trip to a thread. It is only an
 * optimization, and may return no result. The caller then makes the *single calls*, one per system call. The parameters
 * `root` and `control` are descriptors of the volume's root directory and of `.safefile`.
 */
export interface FileCalls {
  open(path: string, flags: number, mode?: number): Promise<number>;
  /** Opens a directory. Undefined when that failed, for any reason. */
  openBeneath(root: number, path: string): Promise<number | undefined>;
  close(fd: number): Promise<void>;
  /** Returns how many bytes were read. That may be less than fits even before the end of the file. */
  read(fd: number, into: Uint8Array, position: number): Promise<number>;
  /** Returns how many bytes were written. */
  write(fd: number, bytes: Uint8Array, position: number): Promise<number>;
  /** Only the calls of a local volume have this. */
  mappedWrite?(write: MappedWrite): Promise<WriteOutcome | FailedClose>;
  /** One write, unless `performance.now()` has passed `untilMs`. Only the calls of a network volume have this. */
  writeBefore?(fd: number, bytes: Uint8Array, untilMs: number): Promise<number | "fenced">;
  /** Writes a file's dirty pages back, and waits for them. */
  writeBack(fd: number): Promise<void>;
  /** Writes the content, starts its write-back, and sets the owner, mode and mtime. Returns the result of `inspect`. */
  fill(fd: number, filling: FileFill): Promise<Inspected>;
  /** Opens the directory `path`, stats `name` in it, and closes the directory. Undefined if the open failed. */
  statBeneath(root: number, path: string, name: string): Promise<{ readonly stat: Stat | undefined } | undefined>;
  /** As `statBeneath`, but the directory stays open. */
  findBeneath(root: number, path: string, name: string): Promise<StatInDirectory | undefined>;
  /**
   * Stats `paths`, and lists the directories `lists` in `.safefile` (see `Volume.survey`). An implementation that
   * cannot batch these calls returns an empty array.
   */
  survey(
    root: number,
    control: number,
    paths: readonly FilePath[],
    lists: readonly string[],
    likely?: readonly (string | undefined)[],
  ): Promise<(Surveyed | undefined)[]>;
  /** The entries of the small directory `path` below `root`. Undefined if the caller must open and read it itself. */
  listBeneath(root: number, path: string): Promise<LiveEntry[] | undefined>;
  /** Lists many directories in `.safefile`. An implementation that cannot batch these calls returns an empty array. */
  listAll(control: number, names: readonly string[]): Promise<(string[] | undefined)[]>;
  /**
   * Stats a file and reads its first bytes. Undefined after a failure, or if the implementation cannot batch these
   * calls.
   */
  statAndRead(root: number, path: string, bytesMax: number): Promise<StatAndBytes | undefined>;
  /**
   * Like `statBeneath`, but for a plain file it also returns the digest, and whether the file has extended attributes.
   * Undefined means that the caller must fall back to the single calls.
   */
  examineBeneath(root: number, path: string, name: string, sizeBytes: number): Promise<ExaminedEntry | undefined>;
  /**
   * Reads the mode, owner and ACLs of a directory. Undefined after a failure, or if the implementation cannot batch
   * these calls.
   */
  accessBeneath(root: number, path: string): Promise<DirectoryAccess | undefined>;
  /** True if the permission check `Volume.dryRun` would pass. False proves nothing: the caller must run that check. */
  isChangeable(root: number, path: string, control: number, direction: Direction): Promise<boolean>;
  /** True if a file has neither extended attributes nor an ACL. False proves nothing: the caller must read them. */
  isBare(path: string): Promise<boolean>;
  /** Opens a plain file, reads and closes it. Undefined where the caller has to make these calls one by one. */
  readPiece(path: string, sizeBytes: number, position: number): Promise<Uint8Array | undefined>;
  fstat(fd: number): Promise<Stat>;
  /** fstat, and the SHA-256 of the first `sizeBytes` bytes as they read back. */
  inspect(fd: number, sizeBytes: number): Promise<Inspected>;
  lstat(path: string): Promise<Stat>;
  fchmod(fd: number, mode: number): Promise<void>;
  chmod(path: string, mode: number): Promise<void>;
  fchown(fd: number, uid: number, gid: number): Promise<void>;
  /** Sets the access time and the modification time. */
  futimens(fd: number, timeNs: bigint): Promise<void>;
  /** Sets the access time and the modification time, both in seconds since the Unix epoch. */
  utimes(path: string, accessed: number, modified: number): Promise<void>;
  rename(source: string, target: string): Promise<void>;
  renameNew(source: string, target: string): Promise<void>;
  link(source: string, target: string): Promise<void>;
  unlink(path: string): Promise<void>;
  mkdir(path: string, mode: number): Promise<void>;
  rmdir(path: string): Promise<void>;
  readdir(path: string): Promise<string[]>;
}
