/**
 * The only interface to the file system; `PosixVolume` is the real implementation. A *live* name is a path in the
 * served tree. A *control* name is a path in the store, below `.safefile/` or in the history root.
 */

import { errnoName, isRefusal } from "../errors/errno.js";
import type { DirectoryRights } from "../model/acl.js";
import type { LiveAttributes, PartialMetadata } from "../model/file-metadata.js";
import type { FilePath } from "../model/path.js";
import type { VolumeKind } from "./kind.js";

/** A name that the calls below take. `at` is opaque outside this folder. */
export interface Name {
  readonly at: string;
  /** Set for a control name: its path below `.safefile/`. Its listings leave out foreign names (store-names.ts). */
  readonly controlPath?: string;
}

/** A live name whose parent directory is held open, so that no other program can put a symlink in the way (I12). */
export interface LiveName extends Name, AsyncDisposable {
  readonly path: FilePath;
  /** Another name in the same directory. It is valid as long as this one. */
  beside(path: FilePath): Name & Pick<LiveName, "path">;
}

/**
 * Returns a name for which changes in a read-only directory fail, as they do with `isGuarded`. By default they override
 * the mode of such a directory if the service's user owns it (mode-overrides.ts).
 */
export const guarded = (live: LiveName): Name & Pick<LiveName, "path"> => ({ ...live });

/**
 * Which way a change renames a file: from `.safefile` to its live path, or from there into `.safefile` to delete it.
 */
export type Direction = "in" | "out";

/** Cached results of `Volume.dryRun`. The keys are opaque. */
export type DryRunCache = Map<string, Promise<void>>;

/** An entry that a restore or a rollback brings back. Only such an entry may enter a directory with a project quota. */
export interface RestoredEntry {
  readonly sizeBytes: number;
  /** What the earlier entries of the operation leave of each project's quota. `dryRun` fills it. */
  readonly quotas?: Map<number, number>;
}

export interface DryRunOptions {
  readonly isGuarded?: boolean | undefined;
  readonly verdicts?: DryRunCache | undefined;
  readonly restoredEntry?: RestoredEntry | undefined;
}

export type NewLink = Pick<Attributes, "owner" | "mtimeNs" | "systemXattrs">;

export type EntryType = "file" | "directory" | "symlink" | "other";

/** What a directory holds at one name. */
export interface LiveEntry {
  /** In its escaped form (model/spelling.ts). */
  readonly name: string;
  readonly type: EntryType;
  /** The file system shows its snapshots here, so no path leads through it. */
  readonly isSnapshots?: true;
}

/** The user and the group that own a file. */
export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** The beginning of the names of `FileMetadata.xattrs`. */
export const USER = "user.";
/** The most that the API promises to keep, for all extended attributes of one file together. */
export const XATTR_BYTES_MAX = 64 * 1024;

/**
 * Attributes to set on a new file, as far as the file system and this process's rights allow. If the ACL cannot be set,
 * the mode is narrowed (`modeUnder`). If the owner cannot, privileges are dropped (`allowedForOwner`).
 */
export interface Attributes extends PartialMetadata {
  readonly mode: number;
  readonly mtimeNs: bigint;
  /** `mtimeNs` only means "now", so `Handle.fill` may keep the time of its write if that is no earlier. */
  readonly isNow?: boolean | undefined;
  /** Throws XattrRefusedError for a `user.` attribute or an ACL that does not fit. */
  readonly demandsXattrs?: boolean | undefined;
  /** If the group of `owner` cannot be set, narrow the group's rights (`withoutGroup`). */
  readonly isGroupBound?: boolean | undefined;
}

export interface Stat {
  readonly type: EntryType;
  /** 64 bits: never a JavaScript number, network file systems use them all. */
  readonly inode: bigint;
  readonly device: bigint;
  readonly sizeBytes: number;
  /** Permission bits, 0 to 0o777. */
  readonly mode: number;
  /** The setuid, setgid and sticky bits of a file, if it has one. */
  readonly specialBits?: number;
  readonly owner: FileOwner;
  readonly links: number;
  readonly mtimeNs: bigint;
  readonly ctimeNs: bigint;
}

export interface Inspected {
  readonly stat: Stat;
  readonly sha256: Uint8Array;
}

/** The attributes and first bytes of a plain file, read through one descriptor. */
export interface StatAndBytes {
  readonly stat: Stat;
  readonly extended: LiveAttributes;
  /** Its first bytes, up to what was asked for. */
  readonly bytes: Uint8Array;
}

/** What `Volume.survey` found for one path. */
export interface Surveyed {
  readonly stat: Stat;
  /** The listing of the matching control directory; empty if that is missing. */
  readonly names: readonly string[];
}

/** What is at a path, with enough detail to match it against a revision. */
export interface Examined {
  readonly stat: Stat;
  /** Empty unless the entry is a plain file. */
  readonly extended: LiveAttributes;
  /** For a plain file that has the size asked for and is still there. */
  readonly sha256: Uint8Array | undefined;
}

export interface Handle extends AsyncDisposable {
  /** Writes all of `bytes` at `position`. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Writes all of the buffers, one after the other, from `position` on. */
  writeAll(buffers: Uint8Array[], position: number): Promise<void>;
  /** Reads until `into` is full or the file ends; returns the number of bytes read. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Sets permission bits, modification time, owner and extended attributes. */
  setAttributes(attributes: Attributes): Promise<void>;
  /** Replaces the content by that of `source`, sharing blocks where the file system can. The mode is 0600 then. */
  copyFrom(source: Name): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  stat(): Promise<Stat>;
  /** The file's attributes, and the SHA-256 of its first `sizeBytes` bytes as they read back. */
  inspect(sizeBytes: number): Promise<Inspected>;
  /**
   * Gives an empty file its whole content and its attributes, and inspects it, as the calls above would. It also starts
   * to write the content to the disk, so that `writeBack` finds little to wait for.
   */
  fill(bytes: Uint8Array, attributes: Attributes): Promise<Inspected>;
  /**
   * Writes the content to the device and waits, so that after a power cut a later rename cannot expose a file without
   * its data (I2). The device's cache is not flushed, so nothing is durable yet. Throws DurabilityError.
   */
  writeBack(): Promise<void>;
  /** Begins to make the content durable, while the caller does something else. `writeBack` then waits for the end. */
  beginSync(): void;
  /** Makes the content durable. Throws DurabilityError, after which nothing more may be acknowledged (I10). */
  sync(): Promise<void>;
}

/** What the file system, or a quota of this process, allows. Without a known limit, sizes and inodes are infinite. */
export interface Capacity {
  /** A rename needs metadata space that cannot be preallocated, as on btrfs. */
  readonly renamesNeedSpace?: boolean;
  readonly sizeBytes: number;
  readonly freeBytes: number;
  readonly inodes: number;
  readonly inodesFree: number;
}

/** The calls that preallocate the space reserve (reserve.ts). */
export interface Space {
  capacity(): Promise<Capacity>;
  /** The size of the blocks of a file; undefined when there is none. */
  heldBytes(name: Name): Promise<number | undefined>;
  /** Makes a file unless it is there, and gives it blocks for `sizeBytes`. Its size stays. Throws ENOTSUP. */
  allocate(name: Name, sizeBytes: number): Promise<void>;
  /** As `allocate`, by writing to the file. Every file system can do that. */
  occupy(name: Name, sizeBytes: number): Promise<void>;
  /** A rename that replaces nothing. Throws EEXIST, or EINVAL where the file system has none. */
  renameNew(source: Name, target: Name): Promise<void>;
}

/** The two parts of a volume whose history root lies outside `.safefile` (history-root.ts). */
export interface Roots {
  readonly tree: Volume;
  /** Its control names lie directly in the history root, and it has no live files. */
  readonly history: Volume;
  /** For messages. */
  readonly historyPath: string;
  readonly isOneFileSystem: boolean;
}

export interface Volume {
  readonly roots?: Roots;
  readonly kind: VolumeKind;
  /** Whether a host may go on finding a file by its old name while it uses the new one, as on GlusterFS. */
  readonly keepsOldNames?: boolean;
  /** Whether new files get system attributes by themselves, as with SELinux and on NFS 4. */
  readonly assignsXattrs?: boolean;
  /** Changes with every start of this host's kernel. */
  readonly bootId: string;

  /** A name below `.safefile/`, or in the history root. */
  control(name: string): Name;
  /** Holds the parent directory of `path`. Throws ENOENT when there is none, NotPlainError for a symlink in the way. */
  locate(path: FilePath): Promise<LiveName>;
  /** As `locate`, with what is there: undefined for nothing. */
  find(path: FilePath): Promise<{ live: LiveName; stat: Stat | undefined }>;
  /** Revalidates `path` in the caches of a network file system. Does nothing on a local volume. */
  refresh(path: FilePath): Promise<void>;
  /** What is at `path`, undefined for nothing. Throws as `locate` does. */
  peek(path: FilePath): Promise<Stat | undefined>;
  /**
   * In one round trip: `peek` of each path, and after that `list` of the control directory at the same index of
   * `lists`, if any. Where an answer is missing, for any reason, make the single calls.
   */
  survey?(paths: readonly FilePath[], lists: readonly string[]): Promise<(Surveyed | undefined)[]>;
  /** `list` of control directories in one round trip; a missing one is empty. For an undefined result, call `list`. */
  listAll?(names: readonly string[]): Promise<(string[] | undefined)[]>;
  /**
   * The plain file at `path` with its first bytes, up to `bytesMax`: open, stat and read in one round trip. Undefined
   * when there is none, when it cannot be read, or when the single calls are as fast on this volume: make those then.
   */
  statAndRead(path: FilePath, bytesMax: number): Promise<StatAndBytes | undefined>;
  /** What is at `path`, undefined for nothing; a plain file of `sizeBytes` with its digest. Throws as `locate` does. */
  examine(path: FilePath, sizeBytes: number): Promise<Examined | undefined>;
  /** As `locate`, after making the missing parents. Returns the directories made, deepest last. */
  locateWithParents(path: FilePath, isGuarded?: boolean): Promise<{ live: LiveName; made: FilePath[] }>;
  /**
   * Throws the error that would keep a name at `path` from being made, replaced or removed until a person changes
   * something: a missing right, an immutable file or directory, a mount, a quota, encryption. Changes nothing, and
   * makes no name. Calls with the same `verdicts` may share cached results for a directory.
   */
  dryRun(path: FilePath, direction: Direction, options?: DryRunOptions): Promise<void>;
  /** Removes directories that `locateWithParents` made, as far as they are empty. */
  removeEmpty(directories: readonly FilePath[]): Promise<void>;
  /** The entries of a live directory ("" is the root), unsorted, without `.safefile` and `lost+found`. */
  listLive(directory: FilePath | ""): Promise<LiveEntry[]>;

  /** Creates a file that must not exist, with permission bits `mode` or for the service alone. Throws EEXIST. */
  create(name: Name, mode?: number): Promise<Handle>;
  /** Opens a plain file for reading and writing. Only for names that no other program knows. */
  openWrite(name: Name): Promise<Handle>;
  /** Opens a plain file; a symlink, FIFO or device throws NotPlainError. */
  openRead(name: Name): Promise<Handle>;
  /** As `openRead`, for a file that another host may be appending to. Reads find what that host has made durable. */
  openFollowed(name: Name): Promise<Handle>;
  /** Creates a small file that must not exist. `sync` makes its content durable; its name needs `syncDirectory`. */
  createWith(name: Name, content: string, sync: boolean): Promise<void>;
  /** As `openFollowed`, then reads up to `sizeBytes` bytes at `position`. */
  readPiece(name: Name, sizeBytes: number, position: number): Promise<Uint8Array>;
  /** The text of a small file; undefined when there is none. */
  readSmall(name: Name): Promise<string | undefined>;
  /** Sets the modification time to now. */
  touch(name: Name): Promise<void>;
  rename(source: Name, target: Name): Promise<void>;
  link(source: Name, target: Name): Promise<void>;
  unlink(name: Name): Promise<void>;
  /**
   * Makes a symbolic link in a directory that no other program knows, and returns its attributes. They are set as
   * far as this process has the right to. Throws EEXIST when something else has the name.
   */
  makeLink(name: Name, target: Uint8Array, attributes: NewLink): Promise<Stat>;
  /** The target of a symbolic link; undefined when nothing is there, or something else. */
  readLink(name: Name): Promise<Uint8Array | undefined>;
  /** With permission bits `mode`, or for the service alone. */
  makeDirectory(name: Name, mode?: number): Promise<void>;
  removeDirectory(name: Name): Promise<void>;
  /** Undefined if nothing has that name. `isSibling` skips revalidating a parent that the last `stat` has covered. */
  stat(name: Name, isSibling?: boolean): Promise<Stat | undefined>;
  /** On a network volume: the server's current attributes of a file that is open for reading, if available. */
  statOpen?(live: LiveName, file: Handle): Promise<Stat | undefined>;
  /**
   * Whether a single-use name is in its directory. Unlike `stat`, this never finds a name that another host has taken
   * away: the cache of a network file system may show its file for a while.
   */
  isThere(name: Name): Promise<boolean>;
  /** Entries of a control directory; undefined when it does not exist. */
  list(name: Name): Promise<string[] | undefined>;
  /** Makes the names in a directory durable. */
  syncDirectory(name: Name): Promise<void>;
  /** Copies a whole file into one that must not exist, sharing blocks where the file system can; durable on return. */
  copyDurably(source: Name, target: Name, targetRoot?: Volume): Promise<void>;
  /** The extended attributes and the ACL of a plain file; none where the file system has none. */
  extended(name: Name): Promise<LiveAttributes>;
  /** True if one call shows that `extended` would find nothing. */
  isBare?(name: Name): Promise<boolean>;
  /** Owner and ACLs of a live directory ("" is the root); undefined when it is not there. Throws as `locate` does. */
  rights(directory: FilePath | ""): Promise<DirectoryRights | undefined>;
  /**
   * Gives permission bits and rights to a directory that no other program knows, as far as this process may. Returns
   * the rights actually set: the setgid bit is dropped if the group could not be set.
   */
  setRights(name: Name, mode: number, rights: DirectoryRights): Promise<DirectoryRights>;
  /**
   * Gives a live directory its permission bits and rights, in place. The owner is set as far as this process may.
   * Throws EPERM when it may not change the directory, and as `locate` does.
   */
  giveRights(directory: FilePath, mode: number, rights: DirectoryRights): Promise<void>;
  /** Restores the directory modes that crashed replicas have left overridden. Call it periodically. */
  lowerModes?(): Promise<void>;
  /** Sets the modification time of a live directory. Throws as `locate` does. */
  dateDirectory(directory: FilePath, mtimeNs: bigint): Promise<void>;
  /** Makes everything durable that was written so far, contents and names. Throws DurabilityError. */
  syncAll(): Promise<void>;
  /** A volume without this keeps no reserve. */
  space?(): Space;
  close(): Promise<void>;
}

/**
 * The code of a failed file-system call, such as "ENOENT"; undefined for other errors. It names the errnos that Node
 * only numbers, among them ESTALE and EDQUOT.
 */
export const codeOf = (error: unknown): string | undefined =>
  error instanceof Error && "code" in error && typeof error.code === "string" ? errnoName(error.code) : undefined;

/** Runs `call`; undefined when it fails with one of `codes`. */
export async function unless<T>(codes: readonly string[], call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
}

/**
 * As `unless`, for calls whose value does not matter: true when the call succeeded, false when it failed with one of
 * `codes`. A call that may throw at once is given as a function.
 */
export async function succeeded(call: Promise<unknown> | (() => unknown), codes: readonly string[]): Promise<boolean> {
  try {
    await (typeof call === "function" ? call() : call);
    return true;
  } catch (error) {
    if (codes.includes(codeOf(error) ?? "")) return false;
    throw error;
  }
}

/** A flush failed: what was written may be on the disk or not, and a second flush may wrongly report success (I10). */
export class DurabilityError extends Error {
  constructor(cause: unknown) {
    super("a flush to the volume failed", { cause });
    this.name = "DurabilityError";
  }
}

/** The file system has no space for an extended attribute, or does not support any. */
export class XattrRefusedError extends Error {
  constructor(cause: unknown) {
    super("the file system does not take the extended attributes", { cause });
    this.name = "XattrRefusedError";
  }
}

/** There is something other than a plain file or directory on the way: a symlink, a mount, a FIFO, a device. */
export class NotPlainError extends Error {
  constructor(
    readonly path: string,
    readonly what: "symlink" | "mount" | "special" | "directory" | "not-a-directory",
  ) {
    super(`${what} in the way`);
    this.name = "NotPlainError";
  }
}

/** The directory cannot be a volume; the sentence says why. */
export class VolumeRefusedError extends Error {}

/** The history root cannot be used, or does not belong to the tree. The message says what to do. */
export class HistoryRootError extends VolumeRefusedError {}

export function ignoreNotPlain(error: unknown): undefined {
  if (!(error instanceof NotPlainError)) throw error;
  return undefined;
}

/** A `catch` handler for optional writes: ignores the errors of a full or read-only volume. */
export function ignoreRefusal(error: unknown): void {
  if (!isRefusal(codeOf(error))) throw error;
}
