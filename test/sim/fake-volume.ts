import { type DirectoryRights, NO_ACL } from "../../services/model/attributes/acl.js";
import { type LiveAttributes, NO_ATTRIBUTES } from "../../services/model/attributes/file-metadata.js";
import { baseNameOf, type FilePath, parentOf } from "../../services/model/paths/path.js";
import {
  type Attributes,
  codeOf,
  DurabilityError,
  type EntryType,
  type Examined,
  type Handle,
  type HeldFile,
  type InPlaceAttributes,
  type LiveName,
  type Name,
  NotPlainError,
  type Stat,
  type StatAndBytes,
  succeeded,
  unless,
  type Volume,
  type Writers,
} from "../../services/volume/volume.js";
import { type DirectorySlot, type FakeDisk, failure } from "./fake-disk.js";
import { FakeHandle, statOf } from "./fake-handle.js";
import { DirectoryInode, FileInode, type Inode, LinkInode } from "./inode.js";
import { DroppedError, type Interference, UNDISTURBED } from "./interference.js";

const WALK_ATTEMPTS_MAX = 16;
const SMALL_BYTES_MAX = 4096;

/** A name: a directory, and the names to follow from there at each call. */
interface FakeName extends Name {
  readonly from: DirectoryInode;
  readonly parts: readonly string[];
}

class HeldName implements LiveName, FakeName {
  readonly at: string;
  readonly parts: readonly string[];
  constructor(
    readonly path: FilePath,
    readonly from: DirectoryInode,
  ) {
    this.at = path;
    this.parts = [baseNameOf(path)];
  }
  beside(path: FilePath): HeldName {
    return new HeldName(path, this.from);
  }
  async [Symbol.asyncDispose](): Promise<void> {}
}

class FakeHeldFile implements HeldFile {
  constructor(
    private readonly volume: FakeVolume,
    public file: Inode,
    private readonly at: string,
  ) {}
  stat(): Promise<Stat> {
    return this.volume.step("fstat", this.at, () => statOf(this.volume.disk, this.file));
  }
  read(into: Uint8Array, position: number): Promise<number> {
    return new FakeHandle(this.volume, this.file as FileInode, false, this.at).read(into, position);
  }
  readLink(): Promise<Uint8Array> {
    return this.volume.step("readlink", this.at, () => (this.file as LinkInode).target);
  }
  async [Symbol.asyncDispose](): Promise<void> {}
}

/**
 * The view that one process has of a fake disk. Each system call is one step, even where one call of `Volume` makes
 * several.
 */
export class FakeVolume implements Volume {
  constructor(
    readonly disk: FakeDisk,
    readonly kind: "local" | "network",
    readonly bootId: string,
    private readonly interference: Interference = UNDISTURBED,
    /** Tells its control names from those of another disk. */
    private readonly prefix = "",
  ) {}

  /** Makes one system call. */
  async step<T>(call: string, name: string, work: () => T): Promise<T> {
    await this.interference.turn(call, name);
    return work();
  }

  /**
   * Changes a name. When the reply is lost, the change is made again, as an NFS client does, and the caller gets the
   * second reply.
   */
  private naming(call: string, name: Name, work: () => void): Promise<void> {
    return this.step(call, name.at, () => {
      const before = this.disk.find(this.place(name));
      work();
      if (before?.links === 0) before.lastUnlinker = this.bootId;
      if (this.interference.losesReply(call)) work();
    });
  }

  /**
   * Makes one system call on an open file. A file server keeps a file without a name only for the host that removed it.
   */
  onOpen<T>(call: string, name: string, file: FileInode, work: () => T): Promise<T> {
    return this.step(call, name, () => {
      const isDropped = this.kind === "network" && file.links === 0 && file.lastUnlinker !== this.bootId;
      const code = isDropped ? this.interference.dropsOpenFile?.() : undefined;
      if (code) throw new DroppedError(code, `${call} ${name}`);
      return work();
    });
  }

  async flush(name: string, sync: () => void, fail: () => void): Promise<void> {
    await this.interference.turn("sync", name);
    if (!this.interference.failsFlush(name)) return sync();
    fail();
    const error = new DurabilityError(failure("EIO", `sync ${name}`));
    this.interference.onDurabilityError(error);
    // A process that exited because of the failed flush never continues from here.
    await this.interference.turn("failed sync", name);
    throw error;
  }

  private place(name: Name): DirectorySlot {
    const { from, parts } = name as FakeName;
    return { directory: this.disk.walk(from, parts.slice(0, -1)), name: parts.at(-1) as string };
  }

  control(name: string): Name {
    const fake: FakeName = { at: this.prefix + name, from: this.disk.control, parts: name.split("/") };
    return fake;
  }

  locate(path: FilePath): Promise<LiveName> {
    return this.step("locate", path, () => new HeldName(path, this.directory(parentOf(path))));
  }

  private directory(path: string): DirectoryInode {
    let at = this.disk.root;
    for (const name of path === "" ? [] : path.split("/")) {
      const next = this.disk.need({ directory: at, name }, "open");
      if (!(next instanceof DirectoryInode))
        throw new NotPlainError(path, next.type === "symlink" ? "symlink" : "not-a-directory");
      at = next;
    }
    return at;
  }

  async find(path: FilePath): Promise<{ live: LiveName; stat: Stat | undefined }> {
    const live = await this.locate(path);
    return { live, stat: await this.stat(live) };
  }

  async peek(path: FilePath): Promise<Stat | undefined> {
    await using live = await this.locate(path);
    return await this.stat(live);
  }

  async statAndRead(path: FilePath, bytesMax: number): Promise<StatAndBytes | undefined> {
    const live = await unless(["ENOENT", "ENOTDIR"], this.locate(path)).catch(ignoreNotPlain);
    const file = live && (await unless(["ENOENT"], this.plainFile(live)).catch(ignoreNotPlain));
    if (!file) return undefined;
    const stat = await this.step("fstat", live.at, () => statOf(this.disk, file));
    const bytes = await this.step("read", live.at, () => Buffer.from(file.content.subarray(0, bytesMax)));
    return { stat, bytes, extended: { ...NO_ATTRIBUTES, xattrs: file.rights.xattrs } };
  }

  async examine(path: FilePath, sizeBytes: number): Promise<Examined | undefined> {
    await using live = await this.locate(path);
    const stat = await this.stat(live);
    if (stat?.type !== "file") return stat && { stat, extended: NO_ATTRIBUTES, sha256: undefined };
    const extended = await this.extended(live);
    const handle = stat.sizeBytes === sizeBytes ? await unless(["ENOENT"], this.openRead(live)) : undefined;
    return { stat, extended, sha256: (await handle?.inspect(sizeBytes))?.sha256 };
  }

  async locateWithParents(path: FilePath): Promise<{ live: LiveName; made: FilePath[] }> {
    const made: FilePath[] = [];
    for (let attempt = 1; ; attempt++) {
      try {
        return { live: await this.locate(path), made };
      } catch (error) {
        if (codeOf(error) !== "ENOENT" || attempt === WALK_ATTEMPTS_MAX) throw error;
        await unless(["ENOENT"], this.makeParents(path, made));
      }
    }
  }

  private async makeParents(path: FilePath, made: FilePath[]): Promise<void> {
    const parts = path.split("/").slice(0, -1);
    for (let depth = 1; depth <= parts.length; depth++) {
      const directory = parts.slice(0, depth).join("/") as FilePath;
      const name = await this.locate(directory);
      const making = this.naming("mkdir", name, () => void this.disk.makeDirectory(this.place(name), 0o755));
      if (await succeeded(making, ["EEXIST"])) made.push(directory);
    }
  }

  /** The fake volume refuses no operation in advance. */
  async dryRun(): Promise<void> {}

  async removeEmpty(directories: readonly FilePath[]): Promise<void> {
    for (const directory of directories.toReversed()) {
      const name = await unless(["ENOENT"], this.locate(directory));
      if (name && !(await succeeded(this.removeDirectory(name), ["ENOTEMPTY", "EEXIST", "ENOENT"]))) return;
    }
  }

  listLive(directory: FilePath | ""): Promise<{ name: string; type: EntryType }[]> {
    return this.step("listLive", directory, () =>
      [...this.directory(directory).entries]
        .filter(([, inode]) => inode !== this.disk.control)
        .map(([name, { type }]) => ({ name, type })),
    );
  }

  async create(name: Name): Promise<Handle> {
    const file = await this.step("create", name.at, () => this.disk.createFile(this.place(name), 0o600));
    return new FakeHandle(this, file, true, name.at);
  }

  async openWrite(name: Name): Promise<Handle> {
    return new FakeHandle(this, await this.plainFile(name), true, name.at, "path" in name);
  }

  async openRead(name: Name): Promise<Handle> {
    return new FakeHandle(this, await this.plainFile(name), false, name.at);
  }

  openFollowed(name: Name): Promise<Handle> {
    return this.openRead(name);
  }

  async hold(name: Name): Promise<HeldFile | undefined> {
    const file = await unless(
      ["ENOENT"],
      this.step("open", name.at, () => this.disk.need(this.place(name), "open")),
    );
    return file && new FakeHeldFile(this, file, name.at);
  }

  /** The other programs of a simulation keep no file open. */
  async writersOf(): Promise<Writers> {
    return "none";
  }

  setInPlace(name: Name, { mode, xattrs, mtimeNs }: InPlaceAttributes): Promise<void> {
    return this.step("chmod", name.at, () => {
      const inode = this.disk.need(this.place(name), "chmod");
      inode.rights = { ...inode.rights, mode, xattrs };
      inode.mtimeNs = mtimeNs ?? inode.mtimeNs;
      inode.ctimeNs = this.disk.nowNs();
    });
  }

  plainFile(name: Name): Promise<FileInode> {
    return this.step("open", name.at, () => {
      const inode = this.disk.need(this.place(name), "open");
      if (inode instanceof FileInode) return inode;
      throw new NotPlainError(name.at, inode.type === "other" || inode.type === "file" ? "special" : inode.type);
    });
  }

  async createWith(name: Name, content: string, sync: boolean): Promise<void> {
    const handle = await this.create(name);
    await handle.write(Buffer.from(content), 0);
    if (sync) await handle.sync();
  }

  async readPiece(name: Name, sizeBytes: number, position: number): Promise<Uint8Array> {
    const handle = await this.openRead(name);
    const bytes = Buffer.alloc(sizeBytes);
    return bytes.subarray(0, await handle.read(bytes, position));
  }

  async readSmall(name: Name): Promise<string | undefined> {
    const bytes = await unless(["ENOENT"], this.readPiece(name, SMALL_BYTES_MAX, 0));
    return bytes && Buffer.from(bytes).toString();
  }

  touch(name: Name): Promise<void> {
    return this.step("touch", name.at, () => {
      const inode = this.disk.need(this.place(name), "touch");
      inode.mtimeNs = this.disk.nowNs();
      inode.ctimeNs = inode.mtimeNs;
    });
  }

  rename(source: Name, target: Name): Promise<void> {
    return this.naming("rename", target, () => {
      const [from, to] = [this.place(source), this.place(target)];
      if (target.isVacant && this.disk.find(from) && this.disk.find(to))
        throw failure("EEXIST", `rename to ${target.at}`);
      // The look and the rename are one job of the thread, and so one step.
      const { held } = target;
      if (held instanceof FakeHeldFile && this.kind === "local" && this.disk.find(from))
        held.file = this.disk.find(to) ?? held.file;
      this.disk.rename(from, to);
    });
  }

  link(source: Name, target: Name): Promise<void> {
    const isMove = "path" in source && target.at.startsWith("staging/");
    if (isMove && this.interference.refusesLink?.()) return Promise.reject(failure("EPERM", `link ${source.at}`));
    return this.naming("link", target, () => this.disk.link(this.place(source), this.place(target)));
  }

  unlink(name: Name): Promise<void> {
    return this.naming("unlink", name, () => this.disk.unlink(this.place(name)));
  }

  async makeLink(name: Name, target: Uint8Array, wanted: Pick<Attributes, "owner" | "mtimeNs">): Promise<Stat> {
    const link = await this.step("symlink", name.at, () => this.disk.createLink(this.place(name), target));
    return await this.step("lchown", name.at, () => {
      this.disk.need(this.place(name), "lchown");
      link.rights = { ...link.rights, ...wanted.owner };
      link.mtimeNs = wanted.mtimeNs;
      return statOf(this.disk, link);
    });
  }

  async readLink(name: Name): Promise<Uint8Array | undefined> {
    const look = this.step("readlink", name.at, () => this.disk.find(this.place(name)));
    const found = await unless(["ENOENT", "ENOTDIR"], look);
    return found instanceof LinkInode ? found.target : undefined;
  }

  makeDirectory(name: Name): Promise<void> {
    return this.naming("mkdir", name, () => void this.disk.makeDirectory(this.place(name), 0o700));
  }

  removeDirectory(name: Name): Promise<void> {
    return this.naming("rmdir", name, () => this.disk.removeDirectory(this.place(name)));
  }

  stat(name: Name): Promise<Stat | undefined> {
    const look = this.step("stat", name.at, () => {
      const inode = this.disk.find(this.place(name));
      return inode && statOf(this.disk, inode);
    });
    return unless(["ENOENT", "ENOTDIR"], look);
  }

  async isThere(name: Name): Promise<boolean> {
    return (await this.stat(name)) !== undefined;
  }

  async refresh(): Promise<void> {}

  async list(name: Name): Promise<string[] | undefined> {
    const first = await this.listAtOnce(name);
    if (!first || !this.interference.splitsListing?.(name.at)) return first;
    const second = (await this.listAtOnce(name)) ?? [];
    return Math.random() < 0.7 ? first.filter((each) => second.includes(each)) : [...new Set([...first, ...second])];
  }

  private listAtOnce(name: Name): Promise<string[] | undefined> {
    const look = this.step("list", name.at, () => {
      const found = this.disk.need(this.place(name), "list");
      if (!(found instanceof DirectoryInode)) throw failure("ENOTDIR", `list ${name.at}`);
      return [...found.entries.keys()];
    });
    return unless(["ENOENT"], look);
  }

  async syncDirectory(name: Name): Promise<void> {
    const directory = await this.step("open", name.at, () => {
      const found = this.disk.need(this.place(name), "open");
      if (!(found instanceof DirectoryInode)) throw failure("ENOTDIR", `open ${name.at}`);
      return found;
    });
    const sync = (): void => this.disk.syncDirectory(directory);
    await this.flush(name.at, sync, () => undefined);
  }

  async copyDurably(source: Name, target: Name, targetRoot?: Volume): Promise<void> {
    // A name leads to its file through any fake disk.
    if (targetRoot) return await targetRoot.copyDurably(source, target);
    const from = await this.plainFile(source);
    const copy = await this.step("create", target.at, () => this.disk.createFile(this.place(target), from.rights.mode));
    const handle = new FakeHandle(this, copy, true, target.at);
    await handle.write(from.content, 0);
    await handle.sync();
    const { from: start, parts } = target as FakeName;
    const parent: FakeName = { at: `${target.at}/..`, from: start, parts: [...parts.slice(0, -1)] };
    await this.syncDirectory(parent.parts.length > 0 ? parent : this.control("."));
  }

  /** The fake disk has no ACLs, and no directories that pass on their group. */
  async extended(name: Name): Promise<LiveAttributes> {
    const reading = this.step("xattrs", name.at, () => this.disk.find(this.place(name))?.rights.xattrs);
    return { ...NO_ATTRIBUTES, xattrs: (await unless(["ENOENT"], reading)) ?? {} };
  }

  async rights(directory: FilePath | ""): Promise<DirectoryRights | undefined> {
    return (await this.accessOf(directory))?.rights;
  }

  async accessOf(directory: FilePath | "") {
    const found = await unless(
      ["ENOENT"],
      this.step("stat", directory, () => this.directory(directory)),
    );
    const { uid, gid, mode = 0 } = found?.rights ?? {};
    if (uid === undefined || gid === undefined) return undefined;
    return { mode, rights: { owner: { uid, gid }, setgid: false, acl: NO_ACL, defaultAcl: NO_ACL, systemXattrs: {} } };
  }

  setRights(name: Name, mode: number, rights: DirectoryRights): Promise<DirectoryRights> {
    return this.step("chmod", name.at, () => {
      const inode = this.disk.need(this.place(name), "chmod");
      inode.rights = { ...inode.rights, mode };
      return rights;
    });
  }

  giveRights(directory: FilePath, mode: number): Promise<void> {
    return this.step("chmod", directory, () => {
      const inode = this.directory(directory);
      inode.rights = { ...inode.rights, mode };
    });
  }

  /** The model has no times of directories. */
  async dateDirectory(directory: FilePath): Promise<void> {
    await this.step("stat", directory, () => this.directory(directory));
  }

  syncAll(): Promise<void> {
    return this.flush(
      "all",
      () => this.disk.syncAll(),
      () => undefined,
    );
  }

  async close(): Promise<void> {}
}

function ignoreNotPlain(error: unknown): undefined {
  if (!(error instanceof NotPlainError)) throw error;
  return undefined;
}
