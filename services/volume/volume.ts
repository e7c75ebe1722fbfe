/**
 * The only interface to the file system; `PosixVolume` is the real implementation. A *live* name is a path in the
 * served tree. A *control* name is a path in the store, below `.safefile/` or in the history root.
 */

import type { Emitter } from "../model/async/emitter.js";
import type { DirectoryRights } from "../model/attributes/acl.js";
import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import type { FileMetadata, LiveAttributes, PartialMetadata } from "../model/attributes/file-metadata.js";
import type { FilePath } from "../model/paths/path.js";
import type { VolumeKind } from "./kind.js";

/** A name that the calls below take. `at` is opaque outside this folder. */
export interface Name {
  readonly at: string;
  /** Set for a control name: its path below `.safefile/`. Listings then omit other programs' files (store-names.ts). */
  readonly controlPath?: string;
  /** See `vacant`. */
  readonly isVacant?: true;
  /** See `holding`. */
  readonly held?: AsyncDisposable;
}

/** A live name whose parent directory is held open, so that no other program can put a symlink in the way (I12). */
export interface LiveName extends Name, AsyncDisposable {
  readonly path: FilePath;
  /** Another name in the same directory. It is valid until this `LiveName` is disposed. */
  beside(path: FilePath): Name & Pick<LiveName, "path">;
}

/**
 * By default, the service makes a read-only directory that it owns writable for a change (mode-overrides.ts). This
 * returns a copy of `live` for which the change fails instead. The option `isGuarded` below does the same.
 */
export const guarded = (live: LiveName): Name & Pick<LiveName, "path"> => ({ ...live });

/**
 * `name` as the target of a rename that replaces nothing (RENAME_NOREPLACE). That rename throws EEXIST, or one of
 * `NO_VACANT_RENAME` if the file system lacks the flag. No network file system can be relied on to have it.
 */
export const vacant = <Of extends Name>(name: Of): Of => Object.create(name, { isVacant: { value: true } });
export const NO_VACANT_RENAME = ["EINVAL", "ENOSYS"];

/**
 * `name` as the target of a rename, where `held` is the result of `Volume.hold(name)`. A program may have renamed another
 * file onto the name since. So a local volume first points `held` at the file that is there now, in the same job of its
 * thread as the rename.
 */
export const holding = <Of extends Name>(name: Of, held: AsyncDisposable | undefined): Of =>
  held ? Object.create(name, { held: { value: held } }) : name;

/**
 * What can be known of the programs that write a file. Only the kernel's lease tells "none" or "open" (for writing). It
 * is given to the file's owner and with CAP_LEASE, and knows only this host. Without one, the file is "locked" if another
 * program holds a lock on it.
 */
export type Writers = "none" | "open" | "locked" | "unknown";

export const isWritten = (writers: Writers): writers is "open" | "locked" => writers === "open" || writers === "locked";

/**
 * Which way a change renames a file: from `.safefile` to its live path, or from there into `.safefile` to delete it.
 */
export type Direction = "in" | "out";

/** Cached results of `Volume.dryRun`. The keys are opaque. */
export type DryRunCache = Map<string, Promise<void>>;

/** An entry that a restore or a rollback brings back. Only such an entry may enter a directory with a project quota. */
export interface RestoredEntry {
  readonly sizeBytes: number;
  /** The bytes left in each project's quota after the operation's earlier entries. `dryRun` updates this map. */
  readonly quotas?: Map<number, number>;
}

export interface DryRunOptions {
  readonly isGuarded?: boolean | undefined;
  readonly verdicts?: DryRunCache | undefined;
  readonly restoredEntry?: RestoredEntry | undefined;
  /** The entry stays at its path, so it may be append-only, or another user's in a directory with the sticky bit. */
  readonly keepsEntry?: boolean | undefined;
}

export type NewLink = Pick<Attributes, "owner" | "mtimeNs" | "systemXattrs">;

export type EntryType = "file" | "directory" | "symlink" | "other";

/** What a directory holds at one name. */
export interface LiveEntry {
  /** The entry's name. Bytes that are not valid UTF-8 are escaped (model/paths/spelling.ts). */
  readonly name: string;
  readonly type: EntryType;
  /** Set for a directory that shows the file system's own snapshots. The service refuses paths through it. */
  readonly isSnapshots?: true;
}

/** The user and the group that own a file. */
export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/** The namespace prefix of user extended attributes. The keys of `FileMetadata.xattrs` omit it. */
export const USER = "user.";
/** The most that the API promises to keep, for all extended attributes of one file together. */
export const XATTR_BYTES_MAX = 64 * 1024;

/**
 * Attributes to set on a new file, as far as the file system and this process's rights allow. If the ACL cannot be set,
 * the mode is narrowed (`modeUnder`). If the chown fails, setuid, setgid and capabilities are dropped.
 */
export interface Attributes extends PartialMetadata {
  readonly mode: number;
  readonly mtimeNs: bigint;
  /** True if `mtimeNs` is just the current time. `Handle.fill` may then keep a later mtime that its write has set. */
  readonly isNow?: boolean | undefined;
  /** If set, a `user.` attribute or ACL that cannot be stored throws XattrRefusedError, and is not just skipped. */
  readonly demandsXattrs?: boolean | undefined;
  /** If true and the group of `owner` cannot be set, group permissions are reduced, so no other group gains them. */
  readonly isGroupBound?: boolean | undefined;
  /** Sets the flag "no dump". Only a `Handle` does that. */
  readonly isNoDump?: boolean | undefined;
}

export interface Stat {
  readonly type: EntryType;
  /** A bigint, because network file systems use all 64 bits. */
  readonly inode: bigint;
  readonly device: bigint;
  readonly sizeBytes: number;
  /** Permission bits, 0 to 0o777. */
  readonly mode: number;
  /** The setuid, setgid and sticky bits of a file, if it has one. */
  readonly specialBits?: number;
  /** A directory with the sticky bit. */
  readonly isSticky?: true;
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
  /** The listing of the control directory that was requested with this path; empty if that directory is missing. */
  readonly names: readonly string[];
}

/** What is at a path, with enough detail to match it against a revision. */
export interface Examined {
  readonly stat: Stat;
  /** Empty unless the entry is a plain file. */
  readonly extended: LiveAttributes;
  /** The digest. Set only for a plain file that has the requested size and could still be opened. */
  readonly sha256: Uint8Array | undefined;
}

/** A write into a live file of a local volume, which any process can stop by truncating `source`. */
export interface FencedWrite {
  readonly source: Handle;
  /** The range of `source` to write. */
  readonly from: number;
  readonly to: number;
  /** Undefined writes at the end of the file, with O_APPEND. */
  readonly position: number | undefined;
  /** The name that the file must still have. */
  readonly live: Name;
}

/**
 * The number of bytes written, or why none were. It is "changed" if the file has lost its name, ends before `position`,
 * or has bytes there that are neither those of the source nor zeros.
 */
export type WriteOutcome = number | "fenced" | "changed";

/** A live entry that can still be examined and read after another file has taken its name. */
export interface HeldFile extends AsyncDisposable {
  /** Its attributes now, past the caches of a network volume. Undefined if the file server has dropped it. */
  stat(): Promise<Stat | undefined>;
  /** As `Handle.read`. It must be a plain file. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** The target of a symbolic link. Only a local volume holds one. */
  readLink?(): Promise<Uint8Array>;
}

/** What a change of attributes gives a file in place. `xattrs` are all its `user.` attributes. */
export interface InPlaceAttributes extends Pick<FileMetadata, "mode" | "xattrs"> {
  /** Undefined keeps the time. */
  readonly mtimeNs: bigint | undefined;
}

export interface Handle extends AsyncDisposable {
  /** Set for a file with the append-only flag (chattr +a). Each write goes to its end, whatever its position. */
  readonly isAppendOnly?: boolean;
  /** Writes all of `bytes` at `position`. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Writes all of the buffers, one after the other, from `position` on. */
  writeAll(buffers: Uint8Array[], position: number): Promise<void>;
  /**
   * Makes one write with O_APPEND and O_DSYNC, and returns the number of bytes written. It writes nothing once
   * `performance.now()` has passed `untilMs`, also if the process is frozen during this call.
   */
  append(bytes: Uint8Array, untilMs: number): Promise<number | "fenced">;
  /** Makes one write. */
  writeFrom(write: FencedWrite): Promise<WriteOutcome>;
  /** Waits for the writes to this file that are in progress on this host. */
  awaitWrites(): Promise<void>;
  /** Reads until `into` is full or the file ends; returns the number of bytes read. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Fills `into` at once, if the page cache has all of it. After false, call `read`. */
  readCached?(into: Uint8Array, position: number): boolean;
  /** Sets permission bits, modification time, owner and extended attributes. */
  setAttributes(attributes: Attributes): Promise<void>;
  setMode(mode: number): Promise<void>;
  /** Sets only the times. Throws EPERM for another user's file. */
  setTime(mtimeNs: bigint): Promise<void>;
  /** Replaces the content by that of `source`, sharing blocks where the file system can. The mode is 0600 then. */
  copyFrom(source: Name): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  stat(): Promise<Stat>;
  /** The file's attributes, and the SHA-256 of its first `sizeBytes` bytes as they read back. */
  inspect(sizeBytes: number): Promise<Inspected>;
  /**
   * Gives an empty file its whole content and its attributes, and inspects it, as the calls above would. It also starts
   * to write the content to the disk, so that `writeBack` finds little to wait for. `isWritten` says that an earlier
   * call has given the file these bytes and this time, so that only its other attributes are left.
   */
  fill(bytes: Uint8Array, attributes: Attributes, isWritten?: boolean): Promise<Inspected>;
  /**
   * Writes the content to the device and waits, so that after a power cut a later rename cannot expose a file without
   * its data (I2). The device's cache is not flushed, so nothing is durable yet. Throws DurabilityError.
   */
  writeBack(): Promise<void>;
  /** Starts an fdatasync in the background. A later `writeBack` waits for its result. */
  beginSync(): void;
  /**
   * Says that another host may unlink this file to fence its operation. A flush that finds it gone then fails that
   * operation alone, and does not end the replica.
   */
  makeRevocable?(): void;
  /**
   * Makes the content durable. Throws DurabilityError, after which nothing more may be acknowledged (I10). A file server
   * may report a lack of space only now. For an `expendable` file, which the caller then removes, that is thrown as it is.
   */
  sync(file?: "expendable"): Promise<void>;
}

/** What the file system, or a quota of this process, allows. Without a known limit, sizes and inodes are infinite. */
export interface Capacity {
  /** Whether a rename can fail on a full volume, because it needs metadata space that cannot be reserved (btrfs). */
  readonly renamesNeedSpace?: boolean;
  readonly sizeBytes: number;
  readonly freeBytes: number;
  readonly inodes: number;
  readonly inodesFree: number;
}

/** The calls that preallocate the space reserve (reserve.ts). */
export interface Space {
  capacity(): Promise<Capacity>;
  /** The bytes allocated to a file; undefined if the file does not exist. */
  heldBytes(name: Name): Promise<number | undefined>;
  /** Creates a file if needed, and preallocates `sizeBytes` without changing its size. May throw ENOTSUP. */
  allocate(name: Name, sizeBytes: number): Promise<void>;
  /** As `allocate`, by writing to the file. Every file system can do that. */
  occupy(name: Name, sizeBytes: number): Promise<void>;
  /** A rename with RENAME_NOREPLACE. Throws EEXIST, or EINVAL if the file system does not support that flag. */
  renameNew(source: Name, target: Name): Promise<void>;
}

/** The two parts of a volume that stores its history in a separate directory, the *history root* (history-root.ts). */
export interface Roots {
  readonly tree: Volume;
  /** The history root as a volume. `control` resolves names directly in that directory. It has no live files. */
  readonly history: Volume;
  /** The path of the history root, for messages. */
  readonly historyPath: string;
  readonly isOneFileSystem: boolean;
}

export interface Volume {
  readonly roots?: Roots;
  readonly kind: VolumeKind;
  /** Whether a file's old name can stay in this host's cache after another host has renamed it, as on GlusterFS. */
  readonly keepsOldNames?: boolean;
  /** Whether programs on other hosts may write a file, so that `writersOf` never says "none" of one that exists. */
  readonly hidesWriters?: boolean;
  /** Whether this is NFS, which gives a file that is in use a hidden name instead of removing it. */
  readonly hasSillyRenames?: boolean;
  /** On NFS: a failed rename has left its live target without a file. The rename throws once the listeners have ended. */
  readonly dropped?: Emitter<[path: FilePath], Promise<void>>;
  /** Whether the system gives new files extended attributes automatically, such as SELinux labels or NFSv4 ACLs. */
  readonly assignsXattrs?: boolean;
  /** Changes with every start of this host's kernel. */
  readonly bootId: string;

  /** A name below `.safefile/`, or in the history root. */
  control(name: string): Name;
  /** Holds the parent directory of `path`. Throws ENOENT when there is none, NotPlainError for a symlink in the way. */
  locate(path: FilePath): Promise<LiveName>;
  /** Like `locate`, and also stats the entry. `stat` is undefined if the entry does not exist. */
  find(path: FilePath): Promise<{ live: LiveName; stat: Stat | undefined }>;
  /** Revalidates `path` in the caches of a network file system. Does nothing on a local volume. */
  refresh(path: FilePath): Promise<void>;
  /** Stats `path`; undefined if it does not exist. Throws as `locate` does. */
  peek(path: FilePath): Promise<Stat | undefined>;
  /**
   * Stats each `paths[i]`, then lists each control directory `lists[i]`, all in one round trip to the worker thread.
   * Any result may be undefined. The caller must then use `peek` and `list` for that path. If a directory has the
   * name `likely[i]`, only that name is returned, which is cheaper.
   */
  survey?(
    paths: readonly FilePath[],
    lists: readonly string[],
    likely?: readonly (string | undefined)[],
  ): Promise<(Surveyed | undefined)[]>;
  /** `list` of control directories in one round trip; a missing one is empty. For an undefined result, call `list`. */
  listAll?(names: readonly string[]): Promise<(string[] | undefined)[]>;
  /**
   * Opens and stats a plain file, and reads up to `bytesMax`, in one round trip. Undefined after any failure, and on
   * volumes where this saves nothing. The caller must then make the individual calls.
   */
  statAndRead(path: FilePath, bytesMax: number): Promise<StatAndBytes | undefined>;
  /** Like `peek`, with extended attributes. A plain file of exactly `sizeBytes` is also hashed. */
  examine(path: FilePath, sizeBytes: number): Promise<Examined | undefined>;
  /** Whether the file has the flag "no dump". False if that cannot be told, as on a network volume. */
  isNoDump?(path: FilePath): Promise<boolean>;
  /**
   * As `locate`, after making the missing parents. Returns the directories made, deepest last. `umask` counts besides
   * the replica's.
   */
  locateWithParents(path: FilePath, isGuarded?: boolean, umask?: number): Promise<{ live: LiveName; made: FilePath[] }>;
  /**
   * Checks that `path` can be created, replaced or removed, and changes nothing. Throws for a lasting obstacle: a
   * missing permission, an immutable entry, a mount, a quota or encryption. Calls that pass the same `verdicts` cache
   * may share their results within a directory.
   */
  dryRun(path: FilePath, direction: Direction, options?: DryRunOptions): Promise<void>;
  /** Removes directories that `locateWithParents` made, as far as they are empty. */
  removeEmpty(directories: readonly FilePath[]): Promise<void>;
  /** The entries of a live directory ("" is the root), unsorted, without `.safefile` and `lost+found`. */
  listLive(directory: FilePath | ""): Promise<LiveEntry[]>;

  /** Creates a file that must not exist. `mode` defaults to 0600. Throws EEXIST. */
  create(name: Name, mode?: number): Promise<Handle>;
  /** Opens a plain file for reading and writing. A live file is opened so only for an append in place. */
  openWrite(name: Name): Promise<Handle>;
  /** Opens a plain file; a symlink, FIFO or device throws NotPlainError. */
  openRead(name: Name): Promise<Handle>;
  /** As `openRead`, for a file that another host may be appending to. Reads find what that host has made durable. */
  openFollowed(name: Name): Promise<Handle>;
  /** As `openRead`, but reads bypass the page cache where the file system allows that. */
  openDirect?(name: Name): Promise<Handle>;
  /**
   * Holds the entry at `name` by a descriptor. Undefined if there is none. A network volume can hold only a plain file
   * that the service may read.
   */
  hold(name: Name): Promise<HeldFile | undefined>;
  /** Whether programs write the plain file at `name`. A missing file has none. */
  writersOf(name: Name): Promise<Writers>;
  /**
   * Sets attributes of a plain file through `name`, a hard link below `.safefile/`. Each call goes by that name, so
   * whoever removes it stops this process from changing the file. Throws ENOENT then.
   */
  setInPlace(name: Name, attributes: InPlaceAttributes): Promise<void>;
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
  /** The target of a symbolic link. Undefined if the name is missing, or is not a symbolic link. */
  readLink(name: Name): Promise<Uint8Array | undefined>;
  /** Creates a directory. `mode` defaults to 0700. */
  makeDirectory(name: Name, mode?: number): Promise<void>;
  removeDirectory(name: Name): Promise<void>;
  /**
   * Undefined if the name is missing. Set `isSibling` right after a stat in the same directory, to save an NFS call.
   */
  stat(name: Name, isSibling?: boolean): Promise<Stat | undefined>;
  /** On a network volume: the server's current attributes of a file that is open for reading, if available. */
  statOpen?(live: LiveName, file: Handle): Promise<Stat | undefined>;
  /**
   * Whether a name exists, for names that are never reused. On a network volume this lists the parent directory,
   * because `stat` may still find a cached file that another host has renamed or removed.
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
  /** A cheap check: true if `extended` would certainly find no attributes. */
  isBare?(name: Name): Promise<boolean>;
  /** Owner and ACLs of a live directory ("" is the root); undefined when it is not there. Throws as `locate` does. */
  rights(directory: FilePath | ""): Promise<DirectoryRights | undefined>;
  /** As `rights`, with the permission bits. */
  accessOf(directory: FilePath | ""): Promise<DirectoryAccess | undefined>;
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
  /**
   * Makes directories read-only again that a crashed replica had made writable (see `guarded`). Call it periodically.
   */
  lowerModes?(): Promise<void>;
  /** Sets the modification time of a live directory. Throws as `locate` does. */
  dateDirectory(directory: FilePath, mtimeNs: bigint): Promise<void>;
  /** Makes everything durable that was written so far, contents and names. Throws DurabilityError. */
  syncAll(): Promise<void>;
  /** The calls for free space and preallocation. A volume without this method keeps no space reserve. */
  space?(): Space;
  close(): Promise<void>;
}

export * from "./call-errors.js";
