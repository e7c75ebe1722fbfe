import { LimitExceededError, PathNotFoundError, SafeOperationError } from "../../errors/index.js";
import { eachOf } from "../../model/each.js";
import { shownName } from "../../model/entry-name.js";
import type { FileInfo, RevisionInfo } from "../../model/file-info.js";
import { ancestorsOf, type FilePath } from "../../model/path.js";
import { changeOf } from "../../model/record.js";
import type { Files } from "../../read/query/files.js";
import { isLeftOut, type Listing } from "../../read/query/listing.js";
import type { Revisions } from "../../read/query/revisions.js";
import type { Point, Then, Timeline } from "../../read/query/timeline.js";
import { isDamage, outsideSinceMs } from "../../storage/protocol/heads.js";
import type { Volume } from "../../volume/volume.js";
import { directoryThen } from "../directory.js";
import type { ManagedPaths } from "../managed-paths.js";
import { TreeGlobs } from "../tree-globs.js";
import { ENTRIES_MAX } from "./entry.js";
import { ExportIncompleteError } from "./errors.js";
import type { WrittenEntry } from "./tar-writer.js";
import { Warnings } from "./warnings.js";

const PARALLEL = 16;
const NEVER: Then = { revision: undefined, next: undefined, undated: undefined };

export interface ExportRequest {
  readonly path: FilePath | "";
  /** Undefined for the files as they are. */
  readonly point: Point | undefined;
  readonly include: readonly string[];
  readonly exclude: readonly string[];
  readonly allowIncomplete: boolean;
}

export interface PlanParts {
  readonly volume: Volume;
  readonly files: Files;
  readonly listing: Listing;
  readonly revisions: Revisions;
  readonly timeline: Timeline;
  readonly managed: ManagedPaths;
}

/** Where an entry comes from. Contents and attributes of all files would not fit into memory (I14). */
export type Planned = { readonly path: FilePath } & (
  | { readonly from: "revision"; readonly revision: number }
  | { readonly from: "live"; readonly etag: string }
  | { readonly from: "directory"; readonly entry: WrittenEntry }
);

/** Selects the entries of one export. */
export class ExportPlan {
  readonly warnings = new Warnings();
  private readonly planned = new Map<FilePath, Planned>();
  private readonly globs: TreeGlobs;

  constructor(
    private readonly parts: PlanParts,
    private readonly request: ExportRequest,
    private readonly signal: AbortSignal,
  ) {
    this.globs = new TreeGlobs(request.include, request.exclude);
  }

  /** Returns the entries, each directory right before its content. */
  async select(): Promise<Planned[]> {
    const { planned } = this;
    const { path: tree } = this.request;
    await eachOf(await this.candidates(), PARALLEL, (path) => this.add(path, false));
    const parents = new Set<FilePath>();
    for (const path of planned.keys())
      for (const parent of ancestorsOf(path)) if (parent.length >= tree.length) parents.add(parent);
    await eachOf(parents, PARALLEL, async (path) => {
      if (planned.get(path)?.from === "directory") return;
      if (planned.delete(path))
        this.leaveOut(`${path} was a file, or a directory that another program put in its place`);
      await this.add(path, true);
    });
    if (planned.size === 0 && this.warnings.sentences.length === 0 && (tree !== "" || this.request.include.length > 0))
      throw new PathNotFoundError({ path: tree || "." });
    const keys = [...planned.keys()].map((path) => path.replaceAll("/", "\0")).sort();
    return keys.map((key) => planned.get(key.replaceAll("\0", "/") as FilePath) as Planned);
  }

  /** The paths that exist or, for a point in the past, have revisions. */
  private async candidates(): Promise<Set<FilePath>> {
    const { files, listing, managed } = this.parts;
    const { path: tree, point } = this.request;
    const paths = new Set<FilePath>();
    const note = (path: FilePath): void => {
      this.signal.throwIfAborted();
      if (this.isSelected(path) && paths.add(path).size > ENTRIES_MAX)
        throw new LimitExceededError({ field: "path", limit: `${ENTRIES_MAX} files and directories in one archive` });
    };
    if (tree !== "") note(tree);
    if (tree === "" || (await files.peekAnyway(tree))?.type === "directory")
      for await (const found of listing.entriesBelow(tree, true, new Uint8Array())) {
        if (!isLeftOut(found)) note(found.path);
        else if (this.isSelected(`${found.directory && `${found.directory}/`}${Buffer.from(found.name)}`))
          this.leaveOut(`the name "${shownName(found.name)}" in ${found.directory || "."} ${found.problem}`);
      }
    // After the live paths: a file that was deleted before the walk reached it has revisions by now.
    if (point) for await (const path of managed.within(tree)) note(path);
    return paths;
  }

  private isSelected(path: string): boolean {
    const { path: tree, include } = this.request;
    return path === tree ? include.length === 0 : this.globs.select(tree === "" ? path : path.slice(tree.length + 1));
  }

  /** `isParent` says that a selected entry lies in it. */
  private async add(path: FilePath, isParent: boolean): Promise<void> {
    this.signal.throwIfAborted();
    const { files, timeline } = this.parts;
    const { point } = this.request;
    try {
      // The file is looked at first: if a change replaces it meanwhile, the history then has both.
      const live = await files.peekAnyway(path);
      const then = point ? await timeline.at(path, point) : NEVER;
      const found =
        (!isParent && (await this.file(path, live, then))) || (await this.directory(path, live, then, isParent));
      if (typeof found === "string") this.leaveOut(`${path} ${found}`);
      else if (found) this.planned.set(path, found);
    } catch (error) {
      const isRemoved = error instanceof SafeOperationError && error.reason === "BACKUP_VERSION";
      if (!this.request.allowIncomplete || !(isRemoved || isDamage(error))) throw error;
      if (!isParent)
        this.leaveOut(`${path} had a revision then that ${isRemoved ? "retention has removed" : "is damaged"}`);
    }
  }

  /** The file that the path held; or why that cannot be exported; undefined when it held none. */
  private async file(path: FilePath, live: FileInfo | undefined, then: Then): Promise<Planned | string | undefined> {
    const { point } = this.request;
    const { revision, next, undated } = then;
    const isOutside = live?.type === "file" && live.revision === 0 && !next;
    if (isOutside && (await this.wasThere(live, path))) return { path, from: "live", etag: live.etag };
    if (!point && live?.type === "file") return { path, from: "revision", revision: live.revision };
    if (revision?.content) return { path, from: "revision", revision: revision.revision };
    if (isOutside || next?.kind === "EXTERNAL")
      return "was written by another program later, so what it held then is not known";
    if (undated?.content) return "has a revision with an impossible date, so what it held then is not known";
    if (!live || isLater(live.mtimeNs, point)) return undefined;
    return live.type === "symlink" ? "is a symbolic link" : live.type === "other" ? "is a special file" : undefined;
  }

  private async wasThere({ inode = 0n, mtimeNs, ctimeNs = mtimeNs }: FileInfo, path: FilePath): Promise<boolean> {
    const { point } = this.request;
    return !point || outsideSinceMs({ inode, mtimeNs, ctimeNs }, await this.parts.revisions.head(path)) <= point.timeMs;
  }

  private async directory(
    path: FilePath,
    found: FileInfo | undefined,
    then: Then,
    isParent: boolean,
  ): Promise<Planned | undefined> {
    const { point } = this.request;
    // With a later revision, the directory that is there now is another one.
    const live = found?.type === "directory" && !then.next ? found : undefined;
    const recorded = point && directoryThen(then, point, isParent);
    const isUnchanged = live !== undefined && !isLater(live.mtimeNs, point);
    const mode = (live ?? recorded)?.mode;
    if (mode === undefined || !(recorded || isParent || isUnchanged)) return undefined;
    const rights = live ? await this.parts.volume.rights(path) : (rightsIn(then.next) ?? rightsIn(then.revision));
    const owner = rights?.owner ?? { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };
    const mtimeNs = isUnchanged ? live.mtimeNs : BigInt(Math.floor(point?.timeMs ?? 0)) * 1_000_000n;
    const attributes = { ...rights, owner, mode: mode | (rights?.setgid ? 0o2000 : 0), mtimeNs, xattrs: {} };
    return { path, from: "directory", entry: { path, type: "directory", sizeBytes: 0, ...attributes } };
  }

  private leaveOut(problem: string): void {
    if (!this.request.allowIncomplete) throw new ExportIncompleteError(problem);
    this.warnings.add(problem);
  }
}

const isLater = (timeNs: bigint, point: Point | undefined): boolean =>
  point !== undefined && Number(timeNs / 1_000_000n) > point.timeMs;

const rightsIn = (revision: RevisionInfo | undefined) =>
  revision && changeOf(revision.record, revision.path)?.directoryRights;
