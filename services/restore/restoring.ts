import { AlreadyExistsError, BackupStorageError, PathNotPlainError, SafeOperationError } from "../errors/index.js";
import { type Content, sameBytes, sameXattrs } from "../model/content.js";
import type { FileInfo } from "../model/file-info.js";
import type { Intent, Lease } from "../model/operation-request.js";
import { type FilePath, pathHash } from "../model/path.js";
import type { Receipt } from "../model/receipt.js";
import type { Contents } from "../pipeline/contents.js";
import { outsideSinceMs } from "../protocol/heads.js";
import type { Files } from "../query/files.js";
import type { Listing } from "../query/listing.js";
import type { Revisions } from "../query/revisions.js";
import type { RestoreRequest } from "./request.js";
import type { Selected, Source } from "./selected.js";

/** What became of one file or directory. */
export interface RestoreItem {
  readonly path: FilePath;
  readonly type: "file" | "directory";
  readonly action: "RESTORED" | "UNCHANGED" | "KEPT" | "DELETED" | "FAILED" | "LEFT";
  readonly revision: number;
  readonly sourceRevision: number;
  readonly sizeBytes: number;
  readonly error: unknown;
  readonly note?: string | undefined;
}

/** What the restore of single files needs. */
export interface Means {
  readonly request: RestoreRequest;
  readonly requestId: string;
  readonly files: Files;
  readonly listing: Listing;
  readonly revisions: Revisions;
  /** Undefined without content rules. */
  readonly contents?: Contents | undefined;
  change(intent: Intent, requestId: string, standing: Lease | undefined): Promise<Receipt>;
  /** The permission bits of a directory at the point, when a restored file lay in it; undefined when not known. */
  modeOf(path: FilePath): Promise<number | undefined>;
}

/** How long changes are repeated while every one is refused for a reason that may pass, such as a silent Redis. */
const AGAIN_MS_MAX = 60_000;
const LEFT =
  "It was made from outside the service and has changed since that point, so whether it existed then is not known. It was left as it is.";
const leftAs = (oldest: number): string =>
  `It was made from outside the service, and its content at that point is not known. It was left as it is; revision ${oldest} is the oldest one kept.`;
const precondition = { etag: undefined, ifRevision: undefined };
const nothing = { source: undefined, mode: undefined, precondition };

/** Restores single files and directories, each by its own operation. */
export class Restoring {
  /** Since when every change has been refused; undefined after one that was not. */
  private refusedSinceMs: number | undefined;
  /** Missing parent directories that are being made, or were. Files restored at the same time share them. */
  private readonly parents = new Map<FilePath, Promise<void>>();

  constructor(
    private readonly means: Means,
    private readonly standing: Lease | undefined,
    private readonly stop: AbortSignal,
  ) {}

  async bring(selected: Selected): Promise<RestoreItem> {
    const { target, source, problem, isLeft = false, oldest, note } = selected;
    if (problem) throw problem;
    const live = await this.means.files.peek(target);
    const item = {
      path: target,
      type: source?.type ?? ("file" as const),
      revision: live?.revision ?? 0,
      sourceRevision: source?.revision ?? 0,
      sizeBytes: source?.sizeBytes ?? 0,
      error: undefined,
      note,
    };
    if (source?.type === "directory") return { ...item, ...(await this.directory(target, source, live)) };
    if (live && (await this.wasThereThen(live, target)))
      return { ...item, action: "UNCHANGED", sizeBytes: live.sizeBytes };
    if (source) return { ...item, ...(await this.file(target, source, live)) };
    if (isLeft)
      return {
        ...item,
        action: "LEFT",
        sizeBytes: live?.sizeBytes ?? 0,
        note: note ?? (oldest ? leftAs(oldest) : LEFT),
      };
    if (!live) return { ...item, action: "UNCHANGED" };
    if (this.means.request.dryRun) return { ...item, action: "DELETED" };
    return { ...item, action: "DELETED", revision: await this.change({ ...nothing, path: target, kind: "DELETE" }) };
  }

  private async directory(path: FilePath, { mode, path: then }: Source, live: FileInfo | undefined) {
    const { dryRun, keepExisting, deleteExtra } = this.means.request;
    if (live?.type === "directory") return { action: "UNCHANGED" as const };
    if (live && keepExisting) return { action: "KEPT" as const };
    if (dryRun) return { action: "RESTORED" as const };
    if (live && deleteExtra) await this.change({ ...nothing, path, kind: "DELETE" });
    await this.makeParents(path, then);
    const revision = await this.change({ ...nothing, path, kind: "MAKE_DIRECTORY", mode, createOnly: true });
    return { action: "RESTORED" as const, revision };
  }

  private async file(path: FilePath, source: Source, live: FileInfo | undefined) {
    const { dryRun, keepExisting, keepTimes = false, deleteExtra } = this.means.request;
    if (live && keepExisting) return { action: "KEPT" as const };
    const isIt = source.path === path && live?.revision === source.revision;
    if (isIt && !keepTimes) return { action: "UNCHANGED" as const };
    const found = await this.means.revisions.find(source.path, source.revision);
    const { content } = found;
    if (!content) throw new Error(`revision ${source.revision} has no content`);
    const mtimeNs = keepTimes ? found.mtimeNs : undefined;
    const isDated = mtimeNs === undefined || live?.mtimeNs === mtimeNs;
    if (live && isDated && (isIt || (await this.isSame(live, path, content)))) return { action: "UNCHANGED" as const };
    const intent: Intent = {
      path,
      kind: "RESTORE",
      source: {
        from: "revision",
        path: source.path,
        revision: source.revision,
        sizeBytes: content.sizeBytes,
        find: async () => content,
      },
      mode: source.mode,
      mtimeNs,
      // Another change may create the file before this one gets its lease.
      createOnly: keepExisting,
      precondition,
    };
    // Before anything is removed or made for a file that is then rejected.
    await this.means.contents?.checkExpected(intent);
    if (dryRun) return { action: "RESTORED" as const };
    if (live?.type === "directory" && deleteExtra) await this.makeWay(path);
    if (!live) await this.makeParents(path, source.path);
    try {
      return { action: "RESTORED" as const, revision: await this.change(intent) };
    } catch (error) {
      if (keepExisting && error instanceof AlreadyExistsError) return { action: "KEPT" as const };
      throw error;
    }
  }

  /** Whether bytes, mode, extended attributes and owner are those of `content`. Only root can restore the owner. */
  private async isSame({ sha256, mode, revision }: FileInfo, path: FilePath, content: Content): Promise<boolean> {
    if (!sha256 || !sameBytes(sha256, content.sha256) || mode !== content.mode) return false;
    const now = (await this.means.revisions.find(path, revision)).content;
    if (!now || !sameXattrs(now.xattrs, content.xattrs)) return false;
    const isOwned = now.owner.uid === content.owner.uid && now.owner.gid === content.owner.gid;
    return isOwned || process.geteuid?.() !== 0;
  }

  /** Whether the live file was made past the service and was there at the point already. It then stays. */
  private async wasThereThen(live: FileInfo, target: FilePath): Promise<boolean> {
    const { request, revisions } = this.means;
    const { revision, inode, mtimeNs, ctimeNs } = live;
    if (revision > 0 || request.target !== undefined || !inode || !ctimeNs) return false;
    return outsideSinceMs({ inode, mtimeNs, ctimeNs }, await revisions.head(target)) <= request.asOfMs;
  }

  /** Makes missing parent directories with the modes that they had at the point, where these are known. */
  private async makeParents(target: FilePath, path: FilePath): Promise<void> {
    const { request, files } = this.means;
    const top = request.target ?? "";
    const missing: [parent: FilePath, then: FilePath][] = [];
    for (let [at, then] = [over(target), over(path)]; at && then; [at, then] = [over(at), over(then)]) {
      if (at.length < top.length || this.parents.has(at) || (await files.peek(at))) break;
      missing.push([at, then]);
    }
    // Another file of the same directory may have begun to make them since they were looked for.
    for (const [parent, then] of missing.reverse())
      if (!this.parents.has(parent)) this.parents.set(parent, this.makeParent(parent, then));
    await this.parentOf(target);
  }

  /** Waits for the directory of `path`, if it is being made. */
  private async parentOf(path: FilePath): Promise<void> {
    const parent = over(path);
    if (parent) await this.parents.get(parent);
  }

  /** Never throws: a parent that it cannot make is made together with the file, or the file's own change is refused. */
  private async makeParent(path: FilePath, then: FilePath): Promise<void> {
    try {
      await this.parentOf(path);
      const mode = await this.means.modeOf(then);
      if (mode !== undefined) await this.change({ ...nothing, path, kind: "MAKE_DIRECTORY", mode, createOnly: true });
    } catch {}
  }

  /** Removes a directory that stands in a file's place. Its files are deleted by now; a new one is an obstacle. */
  private async makeWay(target: FilePath): Promise<void> {
    const left: FilePath[] = [target];
    for await (const path of this.means.listing.walk(target, true, "")) {
      if ((await this.means.files.peek(path))?.type !== "directory")
        throw new PathNotPlainError({ path: target, what: `directory with ${path} in it` });
      left.push(path);
    }
    for (const path of left.reverse()) await this.change({ ...nothing, path, kind: "REMOVE_DIRECTORY" });
  }

  /**
   * Makes a change and returns its revision. Repeats it after refusals that may pass, so that a short failure, as of
   * Redis, does not leave files out.
   */
  private async change(intent: Intent): Promise<number> {
    // The id follows from the path. So the same restore, started again on another replica, makes no change twice (I5).
    const requestId = `${this.means.requestId}:${PREFIXES[intent.kind] ?? ""}${pathHash(intent.path)}`;
    for (;;) {
      try {
        const receipt = await this.means.change(intent, requestId, this.standing);
        this.refusedSinceMs = undefined;
        return receipt.record?.changes[0]?.revision ?? 0;
      } catch (error) {
        const afterMs = mayPassAfterMs(error);
        const isOver = this.stop.aborted || this.standing?.lost.aborted === true;
        // A final refusal also proves that the service answers again, so the time starts anew.
        this.refusedSinceMs = afterMs === undefined ? undefined : (this.refusedSinceMs ?? performance.now());
        if (afterMs === undefined || isOver || performance.now() > (this.refusedSinceMs ?? 0) + AGAIN_MS_MAX)
          throw error;
        await new Promise((resolve) => setTimeout(resolve, afterMs));
      }
    }
  }
}

/** One restore may change a path twice, as from a directory to a file. These keep the request ids apart. */
const PREFIXES: Readonly<Partial<Record<Intent["kind"], string>>> = { REMOVE_DIRECTORY: "d", MAKE_DIRECTORY: "m" };

/**
 * How long to wait before the change is repeated; undefined for a final refusal. A failed backup counts as final,
 * because its usual cause is that the stored object is gone.
 */
const mayPassAfterMs = (error: unknown): number | undefined =>
  error instanceof SafeOperationError && !(error instanceof BackupStorageError) ? error.facts.retryAfterMs : undefined;

/** The directory of `path`; undefined for the root. */
const over = (path: FilePath): FilePath | undefined =>
  path.includes("/") ? (path.slice(0, path.lastIndexOf("/")) as FilePath) : undefined;
