import { constants } from "node:fs";
import { type DirectoryRights, hasEntries } from "../model/attributes/acl.js";
import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import { DIRECTORY_MODE } from "../model/operation-request.js";
import { ancestorsOf, baseNameOf, type FilePath, hasSnapshotsName, parentOf } from "../model/paths/path.js";
import type { FileCalls } from "./calls.js";
import { deniedAt, naming } from "./denied.js";
import { release } from "./handle.js";
import { readEntries } from "./live-entries.js";
import type { ModeOverrides, Needed } from "./mode-overrides.js";
import { O_PATH } from "./native.js";
import type { Caches } from "./network/caches.js";
import { HeldName } from "./network/held-name.js";
import { retryOnEstale, untilFreshAt } from "./network/network-calls.js";
import { untilFresh } from "./network/stale-names.js";
import { moveToProject } from "./project-move.js";
import { giveRights, readAccess } from "./rights.js";
import { setTimeAt } from "./times.js";
import {
  codeOf,
  ignoreNotPlain,
  type LiveEntry,
  type Name,
  NotPlainError,
  type Stat,
  succeeded,
  unless,
} from "./volume.js";

export const OPEN_DIRECTORY = O_PATH | constants.O_DIRECTORY | constants.O_NOFOLLOW;
const WRITE_BITS = 0o222;
const WALK_ATTEMPTS_MAX = 16;

/** Opens, makes and removes the directories of live paths. It follows no symlink and crosses no mount (I12). */
export class LiveDirectories {
  constructor(
    private readonly calls: FileCalls,
    private readonly root: number,
    private readonly modeOverrides: ModeOverrides,
    /** The descriptor of `.safefile` and the client's caches on a network volume; undefined on a local one. */
    private readonly network: { readonly control: number; readonly caches: Caches } | undefined,
  ) {}

  /** Runs `call` with a descriptor of the directory. It must be idempotent, because it is repeated after ESTALE. */
  private use<Result>(path: string, call: (fd: number) => Promise<Result>): Promise<Result> {
    return this.untilFresh(path, async () => {
      const fd = await this.open(path);
      return await call(fd).finally(() => release(this.calls, fd));
    });
  }

  /** Retries `call`, which opens the directory `path`, if the client had cached one that another host has removed. */
  private untilFresh<Result>(path: string, call: () => Promise<Result>): Promise<Result> {
    return this.network ? untilFresh(call, () => this.refresh(path).then(() => true)) : call();
  }

  async refresh(path: string): Promise<void> {
    await this.network?.caches.refresh(`/proc/self/fd/${this.root}`, path);
  }

  /** The name for `path`. It takes over `directory`, a descriptor of the parent. */
  hold(path: FilePath, directory: number): HeldName {
    return new HeldName(path, this.calls, directory, this.network && (() => this.openCurrent(parentOf(path))));
  }

  /** Opens a directory past the client's cache. Throws ENOENT if anything else has taken its place, too. */
  private async openCurrent(path: string): Promise<number> {
    await this.refresh(path);
    const fd = await this.untilFresh(path, () => this.open(path)).catch(ignoreNotPlain);
    if (fd === undefined) throw Object.assign(new Error(`ENOENT: the directory ${path} is gone`), { code: "ENOENT" });
    return fd;
  }

  async open(path: string): Promise<number> {
    return (path === "" ? undefined : await this.calls.openBeneath(this.root, path)) ?? (await this.walk(path));
  }

  /** Opens `path` component by component. The error says what is in the way. */
  private async walk(path: string): Promise<number> {
    let directory = await this.calls.open(`/proc/self/fd/${this.root}`, O_PATH | constants.O_DIRECTORY);
    try {
      const device = (await this.calls.fstat(directory)).device;
      for (const part of path === "" ? [] : path.split("/")) {
        const at = `/proc/self/fd/${directory}/${part}`;
        const next = await this.calls.open(at, OPEN_DIRECTORY).catch(async (error: unknown) => {
          if (codeOf(error) !== "ENOTDIR" && codeOf(error) !== "ELOOP") throw error;
          const stats = await this.calls.lstat(at);
          throw new NotPlainError(path, stats.type === "symlink" ? "symlink" : "not-a-directory");
        });
        await release(this.calls, directory);
        directory = next;
        const stat = await this.calls.fstat(directory);
        if (stat.device !== device || (await this.isServersOwn(part, stat))) throw new NotPlainError(path, "mount");
      }
      return directory;
    } catch (error) {
      await release(this.calls, directory);
      throw deniedAt(path, error);
    }
  }

  /**
   * Whether a directory named `.snapshot` or `.snapshots` shows a file server's snapshots. Its device number does not
   * reveal that, so two other signs are used. On GPFS, the directory belongs to root and is read-only. A NAS filer
   * shows the name in every directory, so it also appears in `.safefile`.
   */
  private async isServersOwn(name: string, { owner, mode }: Stat): Promise<boolean> {
    if (!this.network || !hasSnapshotsName(name)) return false;
    if (owner.uid === 0 && (mode & WRITE_BITS) === 0) return true;
    return await succeeded(this.calls.lstat(`/proc/self/fd/${this.network.control}/${name}`), ["ENOENT"]);
  }

  async list(directory: FilePath | ""): Promise<LiveEntry[]> {
    const read = async () => {
      const fd = await this.open(directory);
      const reading = readEntries(`/proc/self/fd/${fd}/.`).catch(naming(directory));
      return await reading.finally(() => release(this.calls, fd));
    };
    const entries = (await this.calls.listBeneath(this.root, directory || ".")) ?? (await read());
    await this.markSnapshots(directory, entries);
    return entries;
  }

  /** Sets `isSnapshots` on those `entries` of `directory` that are the file system's own snapshot directories. */
  private async markSnapshots(directory: string, entries: readonly LiveEntry[]): Promise<void> {
    for (const entry of entries.filter(({ name, type }) => type === "directory" && hasSnapshotsName(name)))
      try {
        await release(this.calls, await this.walk(directory === "" ? entry.name : `${directory}/${entry.name}`));
      } catch (error) {
        // Ignore other errors. A later call that opens the directory gets the same error, and reports it.
        if (error instanceof NotPlainError && error.what === "mount") Object.assign(entry, { isSnapshots: true });
      }
  }

  /**
   * Runs `call`, which creates or removes `names`. On EACCES it retries with read-only live parents made writable
   * (mode-overrides.ts). A directory that is moved must be writable itself, because its ".." entry changes.
   */
  change(call: () => Promise<void>, names: readonly Name[], isMove = false): Promise<void> {
    const live = names.filter((name) => name instanceof HeldName);
    if (!live[0]) return call();
    const overridden = async (refusal: unknown): Promise<void> => {
      if (codeOf(refusal) !== "EACCES") throw refusal;
      const needed: Needed[] = live.map(({ directory, path }) => ({ fd: directory, places: [parentOf(path)] }));
      const opening = isMove && names[0] && this.calls.open(names[0].at, OPEN_DIRECTORY);
      const fd = opening ? await unless(["ENOTDIR", "ELOOP"], opening) : undefined;
      if (fd !== undefined) needed.push({ fd, places: names.map(locationOf) });
      await this.modeOverrides.repeat(refusal, needed, call).finally(() => fd !== undefined && release(this.calls, fd));
    };
    const attempt = () => call().catch((refusal: unknown) => overridden(refusal).catch(naming(live[0]?.path)));
    if (!this.network) return attempt();
    // The kernel can refuse a call by the cached mode of a removed directory. Then only the override meets ESTALE.
    const paths = names.map(({ at }) => at);
    return untilFreshAt(paths, attempt);
  }

  /**
   * Like `change`, for a rename or a link. A directory with a project quota refuses an entry of another project with
   * EXDEV. A staged entry is then assigned to the directory's project, and the call is retried.
   */
  async enter(call: () => Promise<void>, source: Name, target: Name, isMove: boolean): Promise<void> {
    const attempt = () => this.change(call, isMove ? [source, target] : [target], isMove);
    try {
      await attempt();
    } catch (error) {
      const isStagedLocally = !this.network && !("path" in source);
      if (codeOf(error) !== "EXDEV" || !isStagedLocally || !(target instanceof HeldName)) throw error;
      if (!(await moveToProject(source.at, target.directory))) throw error;
      await attempt();
    }
  }

  async locate(path: FilePath): Promise<HeldName> {
    const parent = parentOf(path);
    return this.hold(path, await this.untilFresh(parent, () => this.open(parent)));
  }

  async locateWithParents(path: FilePath, isGuarded = false, umask = 0): Promise<{ live: HeldName; made: FilePath[] }> {
    const made: FilePath[] = [];
    const parent = parentOf(path) as FilePath;
    const directory = parent === "" ? undefined : await this.calls.openBeneath(this.root, parent);
    if (directory !== undefined) return { live: this.hold(path, directory), made };
    // Create the missing directories, starting at the first missing one. The loop below is the fallback: it starts at
    // the root, which costs several calls for each existing component.
    const missing = await this.untilFresh(parent, () => this.firstMissing(parent));
    if (missing) await unless(["ENOENT"], this.make(parent, missing.split("/").length, made, isGuarded, umask));
    for (let attempt = 1; ; attempt++) {
      try {
        return { live: await this.locate(path), made };
      } catch (error) {
        if (codeOf(error) !== "ENOENT" || attempt === WALK_ATTEMPTS_MAX) throw error;
        // Another operation may remove a new parent before its child is made. Ignore that ENOENT: the loop retries.
        await unless(["ENOENT"], this.make(parent, 1, made, isGuarded, umask));
      }
    }
  }

  /**
   * The shortest prefix of `path` that does not exist. Undefined if no prefix is known to be missing, for example
   * because a file is in the way.
   */
  private async firstMissing(path: FilePath): Promise<FilePath | undefined> {
    for (const at of [path, ...ancestorsOf(path)]) {
      const found = await this.calls.statBeneath(this.root, parentOf(at) || ".", baseNameOf(at));
      if (found) return found.stat ? undefined : at;
    }
    return undefined;
  }

  /** Makes the directories of `path` from depth `from` on, and adds those that were missing to `made`. */
  private async make(path: FilePath, from: number, made: FilePath[], isGuarded: boolean, umask: number): Promise<void> {
    const parts = path.split("/");
    for (let depth = from; depth <= parts.length; depth++) {
      const directory = parts.slice(0, depth).join("/") as FilePath;
      await using name = await this.locate(directory);
      const over = await this.rights(parentOf(directory) as FilePath | "");
      // If the parent has a default ACL, request all permissions, so that the ACL alone decides.
      const mode = over && hasEntries(over.defaultAcl) ? 0o777 : DIRECTORY_MODE & ~umask;
      const making = this.change(() => this.calls.mkdir(name.at, mode), isGuarded ? [] : [name]);
      if (await succeeded(making.catch(naming(directory)), ["EEXIST"])) made.push(directory);
    }
  }

  async removeEmpty(directories: readonly FilePath[]): Promise<void> {
    for (const directory of directories.toReversed()) {
      const name = await unless(["ENOENT"], this.locate(directory));
      if (!name) continue;
      await using held = name;
      const removing = this.change(() => this.calls.rmdir(held.at), [held]);
      if (!(await succeeded(removing, ["ENOTEMPTY", "EEXIST", "ENOENT"]))) return;
    }
  }

  giveRights(directory: FilePath, mode: number, rights: DirectoryRights): Promise<void> {
    return this.use(directory, (fd) =>
      this.modeOverrides.between(fd, () => giveRights(fd, mode, rights)).catch(naming(directory)),
    );
  }

  setTime(directory: FilePath, mtimeNs: bigint): Promise<void> {
    return this.use(directory, (fd) => retryOnEstale(setTimeAt)(`/proc/self/fd/${fd}/.`, mtimeNs));
  }

  async rights(directory: FilePath | ""): Promise<DirectoryRights | undefined> {
    return (await this.accessOf(directory))?.rights;
  }

  async accessOf(directory: FilePath | ""): Promise<DirectoryAccess | undefined> {
    const known = await this.calls.accessBeneath(this.root, directory || ".");
    if (known) return known;
    const reading = this.use(directory, (fd) => readAccess(`/proc/self/fd/${fd}`));
    return await unless(["ENOENT"], reading);
  }
}

/**
 * The path under which mode-overrides.ts records a directory. For a name in the store, this strips the prefix
 * `/proc/self/fd/<number>` and keeps the leading slash.
 */
const locationOf = (name: Name): string =>
  name instanceof HeldName ? name.path : name.at.replace(/^\/proc\/self\/fd\/\d+/, "");
