import { chmodSync, linkSync, renameSync, rmSync } from "node:fs";
import { lutimes } from "node:fs/promises";
import path from "node:path";
import type { IsExcluded } from "@safefile/client/internal/sync/excluded";
import { localReason } from "@safefile/client/internal/sync/local-reason";
import { unspelled } from "#services/model/paths/spelling.js";
import { CliError } from "../failure.js";
import { secondsOf } from "../local-file.js";
import { haveSameRights, plainFileAt, rightsKeeperFor } from "../local-rights.js";
import { onDisk, shownName } from "../names.js";
import { stagedBeside } from "../staged-names.js";
import type { Entry, WithLocalPath } from "./entry.js";
import { makeLink } from "./links.js";
import { type LocalNames, NameTaken } from "./local-names.js";
import type { Report } from "./report.js";
import { StagedFile } from "./staged-file.js";
import { syncfs } from "./syncfs.js";

/**
 * A download is written under a temporary name, and must be flushed before it replaces an existing file. Such files are
 * collected and flushed together, as soon as their number or total size reaches these limits. The limits exist because
 * the temporary files take extra disk space, and stay behind if the process is killed.
 */
const WAITING_MAX = 1000;
const WAITING_BYTES_MAX = 128 * 1024 * 1024;
/** After this many bytes a background flush starts, so that the final flush has little left to write. */
const UNFLUSHED_BYTES_MAX = 64 * 1024 * 1024;

export interface CopyOptions {
  readonly from: string;
  /** The local directory, without a slash at its end. */
  readonly root: string;
  /** The modification time for `root`, if this command created it. */
  readonly rootMtimeNs: bigint | undefined;
  readonly isExcluded: IsExcluded;
  readonly links: boolean;
  readonly keepTimes: boolean;
  /** Whether syncfs(2) is available. Without it, each file is fsynced individually. */
  readonly hasSyncfs: boolean;
  readonly signal: AbortSignal;
}

/** A file that is being downloaded to a temporary name. */
export interface Arriving {
  readonly file: WithLocalPath;
  readonly staged: StagedFile;
  readonly replaces: boolean;
}

/**
 * Writes the local copy of a tree for `get -r`. Entries come from a tar export, from a listing, or from both, and each
 * path is handled only once.
 *
 * A file is renamed to its final name only when it is complete. A file that replaces an existing one is flushed before
 * the rename, so a power cut cannot lose both versions. Everything else is flushed by `finish` at the latest.
 */
export class Copy {
  /**
   * The volume paths that have been handled. The value is the file's size if a file was written, and undefined
   * otherwise.
   */
  readonly #done = new Map<string, number | undefined>();
  /** Local directories that could not be created. The entries below them, which arrive later, are skipped. */
  readonly #missing = new Set<string>();
  readonly #directories: Pick<WithLocalPath, "path" | "into" | "mtimeNs">[];
  /** The modes of the files that were narrowed, by volume path. */
  readonly #narrowed = new Map<string, number>();
  readonly #links: WithLocalPath[] = [];
  readonly #waiting: Arriving[] = [];
  /** What each local path begins with. A `path.join` for each entry would normalize it again. */
  readonly #prefix: string;
  #waitingBytes = 0;
  #isFlushed = true;
  /** The newest flush. It may still run although `#isFlushed` is true, so concurrent callers wait for it, too. */
  #lastFlush: Promise<void> | undefined;
  #unflushedBytes = 0;
  /**
   * The running background flush. If it fails, the rejected promise stays here for `#flush` to rethrow. A later flush
   * would not see the write error, because the kernel reports it only once.
   */
  #earlyFlush: Promise<void> | undefined;

  constructor(
    private readonly names: LocalNames,
    readonly report: Report,
    readonly options: CopyOptions,
  ) {
    this.#prefix = path.join(options.root, "x").slice(0, -1);
    this.#directories = [{ path: options.from, into: options.root, mtimeNs: options.rootMtimeNs }];
  }

  needs({ path, type }: Entry): boolean {
    const relative = this.#relativeOf(path);
    return !this.#done.has(path) && !this.options.isExcluded(relative, type === "directory");
  }

  /** Handles one entry of the tree. If it is a file that the caller must download, returns it with its local path. */
  async take<Of extends Entry>(found: Of): Promise<WithLocalPath<Of> | undefined> {
    const { type } = found;
    if (!this.needs(found)) return undefined;
    const entry = { ...found, into: this.#intoOf(found.path) };
    const parent = path.dirname(entry.into);
    const link = this.names.linkAt(type === "directory" ? entry.into : parent);
    if (type === "file" && !link && !this.#missing.has(parent)) {
      this.report.files.add(entry.path);
      return entry;
    }
    this.#done.set(entry.path, undefined);
    if (this.#missing.has(parent)) this.#missing.add(entry.into);
    else if (link)
      await this.#leaveOut(
        entry,
        new NameTaken(`${link} is a symbolic link; remove it, or name it as the local directory`),
      );
    else if (type === "directory") await this.#makeDirectory(entry);
    else if (type === "symlink" && this.options.links) this.#links.push(entry);
    else this.report.skip(entry);
    return undefined;
  }

  /** Creates the staged file. The caller passes any error to `fail`. */
  begin(file: WithLocalPath): Arriving {
    this.names.makeParent(file.into);
    const replaces = this.names.isTaken(file.into);
    return { file, replaces, staged: new StagedFile(file.into) };
  }

  /** Finishes a file whose bytes have all arrived and been verified. */
  async end(arriving: Arriving): Promise<void> {
    const { file, staged, replaces } = arriving;
    const { keepTimes, hasSyncfs } = this.options;
    try {
      // A file that replaces another stays private until `settle` gives it the rights of that one.
      const wanted = replaces ? 0o600 : this.names.newModeAt(file.into, file.mode);
      const mode = this.names.chainAbove(file.into).narrowed(wanted, "file");
      if (mode !== wanted) this.#narrowed.set(file.path, mode);
      staged.finish(mode, keepTimes ? file.mtimeNs : undefined, !hasSyncfs);
    } catch (error) {
      staged.discard();
      return await this.fail(file, error);
    }
    this.#isFlushed &&= !hasSyncfs;
    if (hasSyncfs && !replaces) this.#flushEarly(staged.sizeBytes);
    if (!replaces) return await this.#name(staged.name, file);
    this.#waitingBytes += staged.sizeBytes;
    if (this.#waiting.push(arriving) >= WAITING_MAX || this.#waitingBytes >= WAITING_BYTES_MAX) await this.settle();
  }

  async fail(file: WithLocalPath, error: unknown): Promise<void> {
    this.#done.set(file.path, undefined);
    if (error instanceof NameTaken) await this.#leaveOut(file, error);
    else await this.report.failed(file, error);
  }

  /** Whether the volume's file `source` has been written and renamed to its final local name. */
  has(source: string): boolean {
    return this.#done.get(source) !== undefined;
  }

  /** Makes `file` a hard link to the file `first`. Returns false if it has to be downloaded instead. */
  async hardLink(file: WithLocalPath, first: string): Promise<boolean> {
    const sizeBytes = this.#done.get(first);
    if (sizeBytes === undefined) return false;
    const staged = stagedBeside(file.into);
    try {
      this.names.makeParent(file.into);
      const isTaken = this.names.isTaken(file.into);
      // All names of a file have the same permissions.
      if ((isTaken && !haveSameRights(file.into, this.#intoOf(first))) || !this.#mayShareMode(file, first)) {
        this.report.refusedLinks.add(file.path);
        return false;
      }
      if (isTaken) await this.#flush();
    } catch (error) {
      await this.fail(file, error);
      return true;
    }
    try {
      linkSync(onDisk(this.#intoOf(first)), onDisk(staged));
    } catch (error) {
      if (localReason(error) === undefined) throw error;
      this.report.refusedLinks.add(file.path);
      return false;
    }
    const narrowedMode = this.#narrowed.get(first);
    if (narrowedMode !== undefined) this.#narrowed.set(file.path, narrowedMode);
    await this.#name(staged, { ...file, sizeBytes });
    return true;
  }

  /** Whether the mode of the copy of `first` neither exposes `file`, nor is narrowed without need for it. */
  #mayShareMode({ into }: WithLocalPath, first: string): boolean {
    const chain = this.names.chainAbove(into);
    if (!chain.isExposed) return !this.#narrowed.has(first);
    const mode = plainFileAt(this.#intoOf(first))?.mode;
    return mode !== undefined && chain.narrowed(mode, "file") === mode;
  }

  /** Flushes the waiting staged files, and renames them to their final names. */
  async settle(): Promise<void> {
    const waiting = this.#waiting.splice(0);
    this.#waitingBytes = 0;
    if (waiting.length === 0) return;
    let ready: Arriving[];
    try {
      ready = await this.#keepRights(waiting);
      // Clear `#isFlushed`, so that `#flush` does not return early. `#flush` sets that flag when it starts, so the flag
      // may stem from a concurrent flush that has not finished yet.
      this.#isFlushed = !this.options.hasSyncfs;
      await this.#flush();
    } catch (error) {
      for (const { staged } of waiting) staged.discard();
      throw error;
    }
    for (const { staged, file } of ready) await this.#name(staged.name, file);
  }

  /** Gives the files the rights of those that they replace, and returns those for which that has worked. */
  async #keepRights(waiting: readonly Arriving[]): Promise<Arriving[]> {
    const replacementOf = ({ staged, file }: Arriving) => ({
      staged: staged.name,
      file: file.into,
      mode: file.mode,
      chain: this.names.chainAbove(file.into),
    });
    const keep = await rightsKeeperFor(waiting.map(replacementOf));
    const ready: Arriving[] = [];
    for (const arriving of waiting)
      try {
        const narrowedMode = await keep(replacementOf(arriving));
        if (narrowedMode !== undefined) this.#narrowed.set(arriving.file.path, narrowedMode);
        ready.push(arriving);
      } catch (error) {
        arriving.staged.discard();
        await this.fail(arriving.file, error);
      }
    return ready;
  }

  /**
   * Completes the copy. Symbolic links are made after all files, so that no file is written through one. Directory
   * times are set last, because each new entry changes them.
   */
  async finish(): Promise<void> {
    const { keepTimes, signal } = this.options;
    await this.settle();
    for (const link of this.#links)
      try {
        if (signal.aborted) break;
        await makeLink(link, this.names, keepTimes);
        await this.report.linked(link);
      } catch (error) {
        await this.#leaveOut(link, error);
      }
    for (const { path, into, mtimeNs } of keepTimes && !signal.aborted ? this.#directories : [])
      try {
        if (mtimeNs !== undefined) await lutimes(onDisk(into), secondsOf(mtimeNs), secondsOf(mtimeNs));
      } catch (error) {
        await this.#leaveOut({ path, into, type: "directory" }, error, "it has not got its time: ");
      }
    if (this.options.hasSyncfs) this.#isFlushed = false;
    await this.#flush();
  }

  /**
   * Sets the final modes of the directories that were kept accessible to their owner during the copy, deepest first.
   * Call this even if the copy has failed. It must come after the last flush, which opens directories and may be unable
   * to under their final modes.
   */
  async setFinalModes(): Promise<void> {
    const failures = new Map<string, unknown>();
    for (const [into, mode] of [...this.names.finalModes].reverse())
      try {
        chmodSync(onDisk(into), mode);
      } catch (error) {
        failures.set(into, error);
      }
    for (const [into, error] of failures) {
      const source = path.posix.join(this.options.from, path.relative(this.options.root, into));
      await this.#leaveOut({ path: source, into, type: "directory" }, error, "it has not got its mode: ");
    }
  }

  async #makeDirectory(entry: WithLocalPath): Promise<void> {
    const { path, into, mode, isSticky, mtimeNs } = entry;
    try {
      const narrowedMode = this.names.makeDirectory(into, mode, isSticky);
      if (narrowedMode !== undefined) await this.report.narrowings.add(into, narrowedMode);
      this.report.losses.add(entry);
      this.#directories.push({ path, into, mtimeNs });
    } catch (error) {
      await this.#leaveOut(entry, error);
    }
  }

  async #name(staged: string, file: WithLocalPath): Promise<void> {
    try {
      this.names.checkCollisions(file.into);
      renameSync(onDisk(staged), onDisk(file.into));
    } catch (error) {
      rmSync(onDisk(staged), { force: true });
      return await this.fail(file, error);
    }
    this.names.add(file.into);
    this.#done.set(file.path, file.sizeBytes);
    await this.report.read(file);
    const narrowedMode = this.#narrowed.get(file.path);
    if (narrowedMode !== undefined) await this.report.narrowings.add(file.into, narrowedMode);
  }

  #flushEarly(moreBytes: number): void {
    this.#unflushedBytes += moreBytes;
    if (this.#unflushedBytes < UNFLUSHED_BYTES_MAX || this.#earlyFlush) return;
    this.#unflushedBytes = 0;
    this.#earlyFlush = this.#syncAll().then(() => {
      this.#earlyFlush = undefined;
    });
    this.#earlyFlush.catch(() => undefined); // `#flush` reports it
  }

  async #flush(): Promise<void> {
    if (!this.#isFlushed) this.#lastFlush = this.#syncAll().finally(() => this.#earlyFlush);
    this.#isFlushed = true;
    await this.#lastFlush;
  }

  async #syncAll(): Promise<void> {
    for (const directory of this.names.fileSystems.values())
      await syncfs(directory).catch((error: Error) => {
        const why = localReason(error) ?? error.message;
        throw new CliError(
          `${shownName(directory)} on this machine could not be flushed: ${why}. New files in it may not be whole; run the same command again.`,
        );
      });
  }

  /** Reports an entry as omitted because of a local error. Rethrows any other error. */
  async #leaveOut(
    { path, into, type }: Pick<WithLocalPath, "path" | "into" | "type">,
    error: unknown,
    what = "",
  ): Promise<void> {
    const reason = error instanceof NameTaken ? error.message : localReason(error);
    if (reason === undefined) throw error;
    this.#missing.add(into);
    await this.report.leaveOut({ path, type, reason: what + reason });
  }

  #intoOf(source: string): string {
    const { from } = this.options;
    return this.#prefix + unspelled(from === "" ? source : source.slice(from.length + 1));
  }

  /**
   * Returns a path from the server relative to the copied tree, and throws if it lies outside. This keeps a faulty or
   * hostile server from making the command write outside the local directory.
   */
  #relativeOf(found: string): string {
    const { from } = this.options;
    const relative = from === "" ? found : found.slice(from.length + 1);
    if ((from !== "" && !found.startsWith(`${from}/`)) || /(^|\/)\.{0,2}(\/|$)|\0/.test(relative))
      throw new CliError(`The server listed ${JSON.stringify(found)}, which is not below ${JSON.stringify(from)}.`);
    return relative;
  }
}
