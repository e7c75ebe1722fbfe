import { constants, readFileSync } from "node:fs";
import * as nodePath from "node:path";
import type { DirectoryRights } from "../model/attributes/acl.js";
import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import { type LiveAttributes, NO_ATTRIBUTES } from "../model/attributes/file-metadata.js";
import { baseNameOf, type FilePath, parentOf } from "../model/paths/path.js";
import type { FileCalls } from "./calls.js";
import { naming } from "./denied.js";
import { dryRun, oncePerVerdictKey } from "./dry-run.js";
import { durabilityFailure, type OnDurabilityError, PosixHandle, release } from "./handle.js";
import { PosixHeldFile } from "./held-file.js";
import { setInPlace } from "./in-place-attributes.js";
import { judge, type VolumeKind } from "./kind.js";
import { LiveDirectories, OPEN_DIRECTORY } from "./live-directories.js";
import { ModeOverrides } from "./mode-overrides.js";
import { CREATE, extendedStatOf, lacksXattrs, syncFileSystem } from "./native.js";
import { Caches } from "./network/caches.js";
import { cephCalls, isOnCephFs } from "./network/cephfs.js";
import { DirectHandle } from "./network/direct.js";
import { askForSize, withCurrentSize } from "./network/glusterfs.js";
import type { HeldName } from "./network/held-name.js";
import { networkFileCalls, retryOnEstale, untilFreshAt } from "./network/network-calls.js";
import { NFS, withoutSillyRenames } from "./network/silly-renames.js";
import { isLive, isStale, staleIfDropped, withoutStaleNames } from "./network/stale-names.js";
import { onDisk } from "./on-disk.js";
import { openPlainFd } from "./plain-file.js";
import { ABSENT_CODES, copyFile, fsync, pool } from "./pool.js";
import { setRights } from "./rights.js";
import { CONTROL, openRoot, type Root } from "./root.js";
import { PosixSpace } from "./space.js";
import { ownAmong, pastForeign } from "./store/foreign-names.js";
import { makeSymlink, readLink } from "./symlinks.js";
import { writersOnNetwork } from "./thread/open-writers.js";
import { askByLease, renameHeld, thread, threadVolumes, writeBefore, writersAt } from "./thread/thread.js";
import { throwWithFile } from "./unreadable.js";
import {
  codeOf,
  type Direction,
  type DryRunOptions,
  type Examined,
  type Handle,
  type HeldFile,
  type InPlaceAttributes,
  ignoreNotPlain,
  type LiveEntry,
  type LiveName,
  type Name,
  type NewLink,
  type Space,
  type Stat,
  type StatAndBytes,
  unless,
  type Volume,
  type Writers,
} from "./volume.js";
import { assignsXattrsIn, XATTR_NAMESPACES, xattrsAt } from "./xattrs.js";

/** Names in the root directory that listings omit, because they are not users' files. */
const NOT_LIVE = new Set([CONTROL, "lost+found"]);
/** The most that `readSmall` reads. */
const SMALL_BYTES_MAX = 64 * 1024;

const namingLive = (name: Name) => naming((name as Partial<LiveName>).path);

/** A volume on a directory tree of the real file system. */
export class PosixVolume implements Volume {
  private readonly directories: LiveDirectories;
  private readonly modeOverrides: ModeOverrides;
  assignsXattrs = false;

  private constructor(
    private readonly calls: FileCalls,
    private readonly root: number,
    private readonly controlDirectory: number,
    /**
     * A second descriptor of `.safefile`, opened for reading. syncfs(2) rejects `controlDirectory`, which uses O_PATH.
     */
    private readonly synced: number,
    readonly kind: VolumeKind,
    /** Why the volume was classified as local or network, for the log. */
    readonly kindReason: string,
    readonly bootId: string,
    private readonly onDurabilityError: OnDurabilityError,
    /** Undefined on a local volume, which has no stale caches. */
    private readonly caches: Caches | undefined,
  ) {
    this.modeOverrides = new ModeOverrides(caches ? withoutStaleNames(this) : this, (path) =>
      path.startsWith("/") ? calls.open(this.control(path).at, OPEN_DIRECTORY) : this.directories.open(path),
    );
    const network = caches && { control: controlDirectory, caches };
    this.directories = new LiveDirectories(calls, root, this.modeOverrides, network);
  }

  /** Opens `directory` as a volume. See `openRoot` for what it refuses. */
  static async open(directory: string, setting: "auto" | VolumeKind, onError: OnDurabilityError): Promise<PosixVolume> {
    return await PosixVolume.on(await openRoot(directory), setting, onError);
  }

  static async on(
    { root, control, synced, type }: Root,
    setting: "auto" | VolumeKind,
    onDurabilityError: OnDurabilityError,
  ) {
    const { kind, why } = judge(setting, type);
    // This id changes with every start of the kernel.
    const bootId = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    const plain = kind === "local" ? thread : isOnCephFs(root) ? cephCalls : networkFileCalls;
    const caches = kind === "local" ? undefined : new Caches(type, plain === cephCalls);
    const calls = caches ? { ...caches.pastMissing(plain, control), writeBefore } : plain;
    const volume = new PosixVolume(calls, root, control, synced, kind, why, bootId, onDurabilityError, caches);
    volume.assignsXattrs = await assignsXattrsIn(control);
    if (calls === thread) threadVolumes.set(volume, { root, control, onDurabilityError });
    if (!caches) return volume;
    return withoutStaleNames(type === NFS ? withoutSillyRenames(volume) : volume);
  }

  control(name: string): Name {
    return { at: `/proc/self/fd/${this.controlDirectory}/${name}`, controlPath: name };
  }

  locate(path: FilePath): Promise<HeldName> {
    return this.directories.locate(path);
  }

  async find(path: FilePath): Promise<{ live: LiveName; stat: Stat | undefined }> {
    const parent = parentOf(path);
    const found = parent === "" ? undefined : await this.calls.findBeneath(this.root, parent, baseNameOf(path));
    if (found) return { live: this.directories.hold(path, found.directory), stat: found.stat };
    const live = await this.locate(path);
    try {
      return { live, stat: await this.stat(live) };
    } catch (error) {
      await live[Symbol.asyncDispose]();
      throw error;
    }
  }

  get keepsOldNames(): boolean {
    return this.caches?.holdsSizes === true;
  }

  get hidesWriters(): boolean {
    return this.caches !== undefined;
  }

  refresh(path: FilePath): Promise<void> {
    return this.directories.refresh(path);
  }

  async peek(path: FilePath): Promise<Stat | undefined> {
    const parent = parentOf(path);
    const found = parent === "" ? undefined : await this.calls.statBeneath(this.root, parent, baseNameOf(path));
    if (found) return found.stat;
    await using live = await this.locate(path);
    return await this.stat(live);
  }

  survey(paths: readonly FilePath[], lists: readonly string[], likely: readonly (string | undefined)[] = []) {
    return this.calls.survey(this.root, this.controlDirectory, paths, lists, likely);
  }

  listAll(names: readonly string[]): Promise<(string[] | undefined)[]> {
    return this.calls.listAll(this.controlDirectory, names);
  }

  statAndRead(path: FilePath, bytesMax: number): Promise<StatAndBytes | undefined> {
    return this.calls.statAndRead(this.root, path, bytesMax);
  }

  async examine(path: FilePath, sizeBytes: number): Promise<Examined | undefined> {
    const parent = parentOf(path);
    const name = baseNameOf(path);
    const found = parent === "" ? undefined : await this.calls.examineBeneath(this.root, parent, name, sizeBytes);
    if (found && !found.hasXattrs)
      return found.stat && { stat: found.stat, extended: NO_ATTRIBUTES, sha256: found.sha256 };
    await using live = await this.locate(path);
    const stat = await this.stat(live);
    if (stat?.type !== "file") return stat && { stat, extended: NO_ATTRIBUTES, sha256: undefined };
    const extended = await this.extended(live);
    await using handle = stat.sizeBytes === sizeBytes ? await this.openIfPlain(live) : undefined;
    return { stat, extended, sha256: (await handle?.inspect(sizeBytes))?.sha256 };
  }

  private openIfPlain(name: Name): Promise<Handle | undefined> {
    return unless(["ENOENT"], this.openRead(name)).catch(ignoreNotPlain);
  }

  locateWithParents(
    path: FilePath,
    isGuarded?: boolean,
    umask?: number,
  ): Promise<{ live: LiveName; made: FilePath[] }> {
    return this.directories.locateWithParents(path, isGuarded, umask);
  }

  async isNoDump(path: FilePath): Promise<boolean> {
    if (this.kind === "network") return false;
    await using live = await unless(["ENOENT"], this.directories.locate(path));
    return (live && (await extendedStatOf(live.directory, baseNameOf(path))))?.isNoDump ?? false;
  }

  async dryRun(path: FilePath, direction: Direction, { verdicts, ...how }: DryRunOptions = {}): Promise<void> {
    if (verdicts && this.caches)
      return await oncePerVerdictKey(verdicts, this.root, path, direction, () => this.dryRun(path, direction, how));
    if (await this.calls.isChangeable(this.root, path, this.controlDirectory, direction)) return;
    const live = await unless(["ENOENT"], this.locate(path));
    // Missing parents would be made in the nearest directory that exists, so that is the one to check.
    if (!live) return this.dryRun(parentOf(path) as FilePath, direction, how);
    await using held = live;
    const boundaries = this.caches?.isCephFs ? "CephFS quotas" : this.kind === "local" ? "projects" : undefined;
    const planned = { path, direction, ...how, directory: held.directory, control: this.controlDirectory };
    await dryRun(planned, boundaries).catch(naming(path));
  }

  removeEmpty(directories: readonly FilePath[]): Promise<void> {
    return this.directories.removeEmpty(directories);
  }

  async listLive(directory: FilePath | ""): Promise<LiveEntry[]> {
    await this.caches?.beforeListLive(`/proc/self/fd/${this.root}`, directory);
    const entries = await this.directories.list(directory);
    return directory === "" ? entries.filter(({ name }) => !NOT_LIVE.has(name)) : entries;
  }

  async create(name: Name, mode = 0o600): Promise<Handle> {
    return new PosixHandle(this.calls, await this.calls.open(name.at, CREATE, mode), this.onDurabilityError, false);
  }

  async openWrite(name: Name): Promise<Handle> {
    // Several hosts write to a live file in turn. With O_DSYNC a client sends only the given bytes, not the rest of a
    // cached page, and a full server fails the write instead of a later flush.
    const access = constants.O_RDWR | (this.caches && isLive(name) ? constants.O_DSYNC : 0);
    return await this.openPlain(name, access).catch(async (error: unknown) => {
      if (codeOf(error) !== "EPERM" || !isLive(name)) throw error;
      return Object.assign(await this.openPlain(name, access | constants.O_APPEND), { isAppendOnly: true });
    });
  }

  hold(name: Name): Promise<HeldFile | undefined> {
    return PosixHeldFile.at(this.calls, name, this.onDurabilityError, this.caches);
  }

  writersOf({ at }: Name): Promise<Writers> {
    const { calls, caches } = this;
    return caches ? writersOnNetwork(calls, at, caches.hasLocalLeases ? askByLease : undefined) : writersAt(at);
  }

  setInPlace({ at }: Name, attributes: InPlaceAttributes): Promise<void> {
    return setInPlace(this.calls, at, attributes);
  }

  openRead(name: Name): Promise<Handle> {
    const mayBeShort = this.caches?.holdsSizes && name.at.startsWith(this.control("").at);
    return this.openPlain(name, constants.O_RDONLY, mayBeShort ? withCurrentSize(this.calls, name.at) : this.calls);
  }

  openFollowed(name: Name): Promise<Handle> {
    return this.caches ? this.openDirect(name) : this.openRead(name);
  }

  async openDirect(name: Name): Promise<Handle> {
    await this.caches?.beforeStat(name.at);
    // EINVAL means that the file system does not support O_DIRECT. Fall back to cached reads then.
    const fd = await unless(["EINVAL"], openPlainFd(this.calls, name, constants.O_RDONLY | constants.O_DIRECT));
    if (fd === undefined) return this.openRead(name);
    try {
      if (this.caches?.holdsSizes) await askForSize(fd, name.at);
    } catch (error) {
      await release(this.calls, fd);
      throw error;
    }
    // The thread of a local volume reads into a buffer of its own, which is not aligned for O_DIRECT.
    return this.named(name, new DirectHandle(this.caches ? this.calls : pool, fd, this.onDurabilityError));
  }

  private async openPlain(name: Name, access: number, calls = this.calls): Promise<Handle> {
    const fd = await openPlainFd(this.calls, name, access).catch(namingLive(name));
    const [isReadOnly, isSynchronous] = [access === constants.O_RDONLY, (access & constants.O_DSYNC) !== 0];
    return this.named(name, new PosixHandle(calls, fd, this.onDurabilityError, isReadOnly, isSynchronous));
  }

  private named(name: Name, handle: PosixHandle): Handle {
    handle.onReadError = (error) => throwWithFile(error, this.control(""), name);
    return handle;
  }

  async createWith(name: Name, content: string, sync: boolean): Promise<void> {
    // The close of an empty file loses nothing. It may fail if another host has removed the file already.
    if (this.caches && content === "" && !sync)
      return await release(this.calls, await this.calls.open(name.at, CREATE, 0o600));
    await using handle = await this.create(name);
    if (content !== "") await handle.write(Buffer.from(content), 0);
    if (sync) await handle.sync();
  }

  async readSmall(name: Name): Promise<string | undefined> {
    const bytes = await unless(["ENOENT"], this.readPiece(name, SMALL_BYTES_MAX, 0));
    return bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf8");
  }

  async readPiece(name: Name, sizeBytes: number, position: number): Promise<Uint8Array> {
    const piece = await this.calls
      .readPiece(name.at, sizeBytes, position)
      .catch((error: unknown) => throwWithFile(error, this.control(""), name));
    if (piece) return piece;
    await using handle = await this.openFollowed(name);
    const bytes = Buffer.allocUnsafe(sizeBytes);
    return bytes.subarray(0, await handle.read(bytes, position));
  }

  async touch(name: Name): Promise<void> {
    const now = Date.now() / 1000;
    await this.calls.utimes(name.at, now, now);
  }

  rename(source: Name, target: Name): Promise<void> {
    const { at, held, isVacant } = target;
    const call = () =>
      held instanceof PosixHeldFile && !this.caches
        ? renameHeld(source.at, at, held.fd)
        : this.calls[isVacant ? "renameNew" : "rename"](source.at, at);
    return this.directories.enter(call, source, target, true);
  }

  link(source: Name, target: Name): Promise<void> {
    return this.directories.enter(() => this.calls.link(source.at, target.at), source, target, false);
  }

  unlink(name: Name): Promise<void> {
    return this.calls.unlink(name.at);
  }

  makeLink(name: Name, target: Uint8Array, attributes: NewLink): Promise<Stat> {
    return makeSymlink(name.at, target, attributes);
  }

  readLink(name: Name): Promise<Uint8Array | undefined> {
    return readLink(name.at);
  }

  async makeDirectory(name: Name, mode?: number): Promise<void> {
    await this.calls.mkdir(name.at, 0o700);
    // Set the mode with chmod, because mkdir would apply the process's umask to it.
    if (mode !== undefined) await this.calls.chmod(name.at, mode & 0o777);
  }

  removeDirectory(name: Name): Promise<void> {
    return pastForeign(this, name, () => this.directories.change(() => this.calls.rmdir(name.at), [name]));
  }

  async stat(name: Name, isSibling?: boolean): Promise<Stat | undefined> {
    await this.caches?.beforeStat(name.at, isSibling);
    return await unless(ABSENT_CODES, this.calls.lstat(name.at)).catch(namingLive(name));
  }

  async statOpen(_live: LiveName, file: Handle): Promise<Stat | undefined> {
    return file instanceof PosixHandle ? await this.caches?.statOpen(file.fd) : undefined;
  }

  async isThere(name: Name): Promise<boolean> {
    if (!this.caches) return (await this.stat(name)) !== undefined;
    const names = await this.list({ at: nodePath.dirname(name.at) });
    return names?.includes(nodePath.basename(name.at)) ?? false;
  }

  async list(name: Name): Promise<string[] | undefined> {
    await this.caches?.beforeList(name.at);
    return ownAmong(name, await unless(["ENOENT"], this.calls.readdir(name.at)));
  }

  async syncDirectory(name: Name): Promise<void> {
    const sync = (at: string): Promise<void> => this.syncDirectoryOnce(at);
    await (this.caches ? retryOnEstale(sync) : sync)(name.at);
  }

  private async syncDirectoryOnce(at: string): Promise<void> {
    const fd = await this.calls.open(at, constants.O_RDONLY | constants.O_DIRECTORY);
    try {
      await fsync(fd);
    } catch (cause) {
      // A failed fsync means data loss, unless another host has removed the directory. That case throws ESTALE.
      const error = this.caches ? staleIfDropped(cause) : undefined;
      throw isStale(error) ? error : durabilityFailure(this.onDurabilityError, cause);
    } finally {
      await release(this.calls, fd);
    }
  }

  async copyDurably(source: Name, target: Name, targetRoot: Volume = this): Promise<void> {
    // Open the source as a plain file, and copy from that descriptor (I12). Given a path, copyFile would follow a
    // symlink, or block on a FIFO, that another program has just put there.
    const from = await openPlainFd(this.calls, source, constants.O_RDONLY).catch(namingLive(source));
    const flags = constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE;
    await copyFile(`/proc/self/fd/${from}`, onDisk(target.at), flags).finally(() => release(this.calls, from));
    // The fsync needs the copy open. The copy has its source's mode, so if that denies reading, chmod it first.
    const opened = await unless(["EACCES"], targetRoot.openRead(target));
    if (!opened) await this.calls.chmod(target.at, 0o600);
    await using copy = opened ?? (await targetRoot.openRead(target));
    await copy.sync();
    await targetRoot.syncDirectory({ at: nodePath.dirname(target.at) });
  }

  async extended(name: Name): Promise<LiveAttributes> {
    if (await this.calls.isBare(name.at)) return NO_ATTRIBUTES;
    const reading = untilFreshAt([name.at], () => xattrsAt(name.at));
    return (await unless(["ENOENT"], reading).catch(namingLive(name)))?.extended ?? NO_ATTRIBUTES;
  }

  isBare(name: Name): Promise<boolean> {
    return this.caches ? lacksXattrs(name.at, XATTR_NAMESPACES) : this.calls.isBare(name.at);
  }

  rights(directory: FilePath | ""): Promise<DirectoryRights | undefined> {
    return this.directories.rights(directory);
  }

  accessOf(directory: FilePath | ""): Promise<DirectoryAccess | undefined> {
    return this.directories.accessOf(directory);
  }

  setRights(name: Name, mode: number, rights: DirectoryRights): Promise<DirectoryRights> {
    return setRights(name.at, mode, rights);
  }

  async giveRights(directory: FilePath, mode: number, rights: DirectoryRights): Promise<void> {
    await this.directories.giveRights(directory, mode, rights);
  }

  lowerModes(): Promise<void> {
    return this.modeOverrides.restoreModes();
  }

  async dateDirectory(directory: FilePath, mtimeNs: bigint): Promise<void> {
    await this.directories.setTime(directory, mtimeNs);
  }

  async syncAll(): Promise<void> {
    try {
      await syncFileSystem(this.synced);
    } catch (error) {
      throw durabilityFailure(this.onDurabilityError, error);
    }
  }

  space(): Space {
    return new PosixSpace(this.synced);
  }

  async close(): Promise<void> {
    // Remove the crash-recovery files of temporary directory modes. After a failure, another replica removes them.
    await this.modeOverrides.endOwn().catch(() => undefined);
    await release(this.calls, this.synced);
    await release(this.calls, this.controlDirectory);
    await release(this.calls, this.root);
  }
}
