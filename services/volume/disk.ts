import type { DirectoryRights } from "../model/attributes/acl.js";
import type { FilePath } from "../model/paths/path.js";
import type { VolumeKind } from "./kind.js";
import type { PackedAccess } from "./packed-access.js";
import type { Attributes, Direction, Handle, Inspected, Name, Stat, Writers } from "./volume.js";

type Soon<T> = T | PromiseLike<T>;

export type DiskAttributes = Pick<Attributes, "mode" | "mtimeNs" | "owner">;

export interface DiskFile {
  fill(bytes: Uint8Array, attributes: DiskAttributes): Soon<Inspected>;
  writeBack(): Soon<void>;
  stat(): Soon<Stat>;
}

export type DiskLive = Name & AsyncDisposable;

export interface DiskHeld extends AsyncDisposable {
  stat(): Soon<Stat | undefined>;
}

/**
 * The subset of `Volume` that the fast path for small changes uses. A method may return a value or a promise, so the
 * same code runs in two settings. In production it runs synchronously, as one job on the volume's worker thread. In
 * tests it runs on a simulated volume, where another writer or a power cut may come between any two calls.
 */
export interface Disk<
  File extends DiskFile = DiskFile,
  Live extends DiskLive = DiskLive,
  Held extends DiskHeld = DiskHeld,
> {
  readonly kind: VolumeKind;
  control(name: string): Name;
  locate(path: FilePath): Soon<Live>;
  find(path: FilePath): Soon<{ live: Live; stat: Stat | undefined; isNoDump?: boolean }>;
  peek(path: FilePath): Soon<Stat | undefined>;
  isNoDump?(path: FilePath): Soon<boolean>;
  /** The directories above `path`, from the top down and without the root. Undefined if one cannot be read. */
  accessAbove?(path: FilePath): PackedAccess | undefined;
  /** The digest of the file with `stat`. Undefined if it has changed, cannot be read, or has extended attributes. */
  digestOf?(live: Live, stat: Stat): Uint8Array | undefined;
  dryRun(path: FilePath, direction: Direction): Soon<void>;
  rights(directory: FilePath | ""): Soon<DirectoryRights | undefined>;
  create(name: Name, mode: number): Soon<File>;
  createWith(name: Name, content: string, sync: boolean): Soon<void>;
  readSmall(name: Name): Soon<string | undefined>;
  /**
   * Opens an existing file for writing. It is used only to complete a file that an interrupted attempt has left empty.
   * The implementation on the worker thread omits it.
   */
  openWrite?(name: Name): Promise<Handle>;
  hold(name: Name): Soon<Held | undefined>;
  writersOf(name: Name): Soon<Writers>;
  rename(source: Name, target: Name): Soon<void>;
  link(source: Name, target: Name): Soon<void>;
  unlink(name: Name): Soon<void>;
  makeDirectory(name: Name): Soon<void>;
  removeDirectory(name: Name): Soon<void>;
  stat(name: Name): Soon<Stat | undefined>;
  list(name: Name): Soon<string[] | undefined>;
}
