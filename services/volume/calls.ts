import type { DirectoryRights } from "../model/acl.js";
import type { FilePath } from "../model/path.js";
import type { StatInDirectory } from "./stat.js";
import type { Direction, FileOwner, Inspected, Stat, StatAndBytes, Surveyed } from "./volume.js";

/** What `FileCalls.fill` gives to an empty file. */
export interface FileFill {
  readonly bytes: Uint8Array;
  /** Set as far as this process has the right to. */
  readonly owner: FileOwner | undefined;
  readonly mode: number;
  readonly mtimeNs: bigint;
  /** `mtimeNs` only means "now", so the time that the write sets may be kept if it is no earlier. */
  readonly isNow?: boolean | undefined;
}

export interface ExaminedEntry {
  /** Undefined when nothing is there. For a plain file, that of the file that was read. */
  readonly stat: Stat | undefined;
  /** For a plain file of the size that was asked for. */
  readonly sha256?: Uint8Array;
  readonly hasXattrs?: boolean;
}

/**
 * The short calls of the file system, as promises: names, attributes, and pieces of files. `pool` makes each of them on
 * a thread of Node's pool. `thread` makes them one after the other on one thread, and sends many in one message.
 * Compound calls may return no result; the caller then falls back to the single calls.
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
  /** Writes a file's dirty pages back, and waits for them. */
  writeBack(fd: number): Promise<void>;
  /** In one call: write, the start of a write-back, fchown, fchmod, futimens and inspect. */
  fill(fd: number, filling: FileFill): Promise<Inspected>;
  /** What is at `name` in the directory `path`: openBeneath, lstat, close. Undefined when the first failed. */
  statBeneath(root: number, path: string, name: string): Promise<{ readonly stat: Stat | undefined } | undefined>;
  /** As `statBeneath`, but the directory stays open. */
  findBeneath(root: number, path: string, name: string): Promise<StatInDirectory | undefined>;
  /** `Volume.survey`. Empty where this is no faster than the single calls. */
  survey(
    root: number,
    control: number,
    paths: readonly FilePath[],
    lists: readonly string[],
  ): Promise<(Surveyed | undefined)[]>;
  /** `Volume.listAll`. Empty where this is no faster than the single calls. */
  listAll(control: number, names: readonly string[]): Promise<(string[] | undefined)[]>;
  /** `Volume.statAndRead`. Undefined when a call failed, or where this is no faster than the single calls. */
  statAndRead(root: number, path: string, bytesMax: number): Promise<StatAndBytes | undefined>;
  /**
   * As `statBeneath`; for a plain file also its digest, and whether it has extended attributes. Undefined also where
   * the caller has to make the single calls.
   */
  examineBeneath(root: number, path: string, name: string, sizeBytes: number): Promise<ExaminedEntry | undefined>;
  /** `readRights` of a directory. Undefined when a call failed, or where this is no faster than the single calls. */
  rightsBeneath(root: number, path: string): Promise<DirectoryRights | undefined>;
  /** True if `dryRun` would not throw. False also where this is no faster than the single calls. */
  isChangeable(root: number, path: string, control: number, direction: Direction): Promise<boolean>;
  /**
   * True if a file has neither extended attributes nor an ACL. False also where this is no faster than reading them.
   */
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
  /** Sets both times. */
  futimens(fd: number, timeNs: bigint): Promise<void>;
  /** In seconds. */
  utimes(path: string, accessed: number, modified: number): Promise<void>;
  rename(source: string, target: string): Promise<void>;
  link(source: string, target: string): Promise<void>;
  unlink(path: string): Promise<void>;
  mkdir(path: string, mode: number): Promise<void>;
  rmdir(path: string): Promise<void>;
  readdir(path: string): Promise<string[]>;
}
