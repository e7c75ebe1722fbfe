import fs from "node:fs";
import type { DirectoryRights } from "../../model/attributes/acl.js";
import { baseNameOf, type FilePath, parentOf } from "../../model/paths/path.js";
import type { Disk, DiskAttributes, DiskFile, DiskHeld, DiskLive } from "../disk.js";
import { isChangeableSync } from "../dry-run.js";
import {
  CREATE,
  isNoDumpIn,
  openBeneathSync,
  renameNewSync,
  STATX_BYTES,
  statusSync,
  statxSync,
  writeBackSync,
} from "../native.js";
import { onDisk, spelledNamesSync } from "../on-disk.js";
import { type PackedAccess, packAccess } from "../packed-access.js";
import { isUnchanged } from "../unchanged.js";
import { type Direction, type Inspected, type Name, type Stat, unlessCode, type Writers } from "../volume.js";
import { holdSync, renameHeldSync } from "./held-rename.js";
import { writersAtSync } from "./open-writers.js";
import { isComplete, statAt } from "./survey.js";
import {
  accessOfOpenSync,
  durably,
  examineSync,
  fillSync,
  releaseSync,
  statIfExistsSync,
  statOfSync,
  withDirectorySync,
  writeContentSync,
} from "./sync-calls.js";

const statx = Buffer.alloc(STATX_BYTES);
const view = new DataView(statx.buffer, statx.byteOffset, STATX_BYTES);

/**
 * Stats `name` in `directory`, or the descriptor itself for "". That costs half as much as node:fs, and also gives the
 * flags. Undefined unless it succeeds; node:fs then has to say why.
 */
const quickStat = (directory: number, name: string): Stat | undefined =>
  statxSync(directory, name, statx) === "found" && isComplete(view, 0) ? statAt(view, 0) : undefined;

export class SyncFile implements DiskFile {
  constructor(readonly fd: number) {}

  fill(bytes: Uint8Array, { mode, mtimeNs, owner }: DiskAttributes): Inspected {
    return fillSync(this.fd, { bytes, mode, owner, mtimeNs });
  }

  writeBack(): void {
    durably(writeBackSync, this.fd);
  }

  stat(): Stat {
    return quickStat(this.fd, "") ?? statOfSync(this.fd);
  }

  close(): void {
    durably(fs.closeSync, this.fd);
  }
}

export class SyncLive implements DiskLive {
  readonly at: string;

  constructor(
    readonly directory: number,
    name: string,
    private readonly ownsDirectory = true,
  ) {
    this.at = `/proc/self/fd/${directory}/${name}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.ownsDirectory) releaseSync(this.directory);
  }
}

export class SyncHeld implements DiskHeld {
  constructor(readonly fd: number) {}

  stat(): Stat {
    return quickStat(this.fd, "") ?? statOfSync(this.fd);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    releaseSync(this.fd);
  }
}

/** The cached parent directory of the most recent path: its descriptor, and the results of checks on it. */
interface Parent {
  readonly path: string;
  readonly directory: number;
  rights?: DirectoryRights | undefined;
  /** The direction for which `dryRun` last succeeded. */
  changeable?: Direction;
  /** The path of the last `peek` in this directory, if that path did not exist. */
  missing?: FilePath | undefined;
}

/**
 * What the jobs of one message have read of directories, by root and path. All of their requests had arrived before the
 * message was sent, so no job gets rights that are older than its request.
 */
export type SharedReads = Map<string, PackedAccess | undefined>;

/**
 * Synchronous access to a local volume, for one job (a batch of work) on the volume's worker thread. The last parent
 * directory stays open. A job's paths are sorted, so each directory is opened and checked about once.
 */
export class SyncDisk implements Disk<SyncFile, SyncLive, SyncHeld>, Disposable {
  readonly kind = "local";
  private parent: Parent | undefined;

  constructor(
    private readonly root: number,
    private readonly controlDirectory: number,
    private readonly shared?: SharedReads,
  ) {}

  [Symbol.dispose](): void {
    if (this.parent) releaseSync(this.parent.directory);
    this.parent = undefined;
  }

  /**
   * Resolves a name below `.safefile/`. If the history is stored outside `.safefile`, its files are passed as
   * `/proc/self/fd/…` paths, which stay unchanged.
   */
  control(name: string): Name {
    return { at: name.startsWith("/proc/") ? name : `/proc/self/fd/${this.controlDirectory}/${name}` };
  }

  /**
   * Opens a directory. The error need not say why that failed: the caller then falls back to `Volume.locate`, which
   * reports the cause.
   */
  private open(path: string): number {
    const directory = openBeneathSync(this.root, path || ".");
    if (directory === undefined) throw new Error("the directory cannot be opened");
    return directory;
  }

  private enter(path: string): Parent {
    if (this.parent?.path === path) return this.parent;
    this[Symbol.dispose]();
    this.parent = { path, directory: this.open(path) };
    return this.parent;
  }

  /**
   * Resolves `path` through the cached parent descriptor. The result is valid only until a call for another directory.
   */
  locate(path: FilePath): SyncLive {
    return new SyncLive(this.enter(parentOf(path)).directory, baseNameOf(path), false);
  }

  /**
   * Resolves and stats `path`. Unlike `locate`, it opens a new parent descriptor, so the result may outlive the job.
   */
  find(path: FilePath) {
    const live = new SyncLive(this.open(parentOf(path)), baseNameOf(path));
    try {
      const stat = quickStat(live.directory, baseNameOf(path));
      return stat ? { live, stat, isNoDump: isNoDumpIn(statx) } : { live, stat: this.stat(live) };
    } catch (error) {
      releaseSync(live.directory);
      throw error;
    }
  }

  peek(path: FilePath): Stat | undefined {
    const stat = this.stat(this.locate(path));
    this.enter(parentOf(path)).missing = stat ? undefined : path;
    return stat;
  }

  isNoDump(path: FilePath): boolean {
    return statusSync(this.enter(parentOf(path)).directory, baseNameOf(path))?.isNoDump ?? false;
  }

  accessAbove(path: FilePath): PackedAccess | undefined {
    const directory = parentOf(path) as FilePath | "";
    if (directory === "") return "" as PackedAccess;
    const key = `${this.root}/${directory}`;
    if (this.shared?.has(key)) return this.shared.get(key);
    const above = this.accessAbove(directory);
    const own =
      this.parent?.path === directory
        ? accessOfOpenSync(this.parent.directory)
        : withDirectorySync(this.root, directory, accessOfOpenSync);
    const packed = own && above !== undefined ? ((above + packAccess(own)) as PackedAccess) : undefined;
    this.shared?.set(key, packed);
    return packed;
  }

  digestOf({ at }: SyncLive, stat: Stat): Uint8Array | undefined {
    const found = examineSync(at, stat.sizeBytes, stat);
    return isUnchanged(stat, found?.stat) && !found?.hasXattrs ? found?.sha256 : undefined;
  }

  dryRun(path: FilePath, direction: Direction): void {
    const parent = this.enter(parentOf(path));
    // Skip the check if another path in this directory has passed it, and `path` does not exist. Without an existing
    // entry, the result depends only on the directory.
    if (parent.changeable === direction && parent.missing === path) return;
    if (!isChangeableSync({ path, direction, directory: parent.directory, control: this.controlDirectory }))
      throw new Error("the path cannot be changed");
    parent.changeable = direction;
  }

  rights(directory: FilePath | "") {
    const parent = this.enter(directory);
    parent.rights ??= accessOfOpenSync(parent.directory)?.rights;
    return parent.rights;
  }

  create({ at }: Name, mode: number): SyncFile {
    return new SyncFile(fs.openSync(onDisk(at), CREATE, mode));
  }

  createWith(name: Name, content: string, sync: boolean): void {
    const file = this.create(name, 0o600);
    try {
      writeContentSync(file.fd, Buffer.from(content));
      if (sync) durably(fs.fdatasyncSync, file.fd);
    } finally {
      file.close();
    }
  }

  readSmall({ at }: Name): string | undefined {
    return unlessCode(["ENOENT"], () => fs.readFileSync(at, "utf8"));
  }

  hold({ at }: Name): SyncHeld | undefined {
    const fd = holdSync(at);
    return fd === undefined ? undefined : new SyncHeld(fd);
  }

  writersOf({ at }: Name): Writers {
    return writersAtSync(at);
  }

  rename(source: Name, target: Name): void {
    if (target.isVacant) renameNewSync(source.at, target.at);
    else if (target.held instanceof SyncHeld) renameHeldSync(source.at, target.at, target.held.fd);
    else fs.renameSync(onDisk(source.at), onDisk(target.at));
  }

  link(source: Name, target: Name): void {
    fs.linkSync(onDisk(source.at), onDisk(target.at));
  }

  unlink({ at }: Name): void {
    fs.unlinkSync(onDisk(at));
  }

  makeDirectory({ at }: Name): void {
    fs.mkdirSync(onDisk(at), 0o700);
  }

  removeDirectory({ at }: Name): void {
    fs.rmdirSync(onDisk(at));
  }

  stat({ at }: Name): Stat | undefined {
    return statIfExistsSync(at);
  }

  list({ at }: Name): string[] | undefined {
    return unlessCode(["ENOENT"], () => spelledNamesSync(at));
  }
}
