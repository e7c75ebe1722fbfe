import { LimitExceededError, PathNotFoundError } from "../../errors/index.js";
import { WINDOW } from "../../history/store/window.js";
import { eachOf } from "../../model/each.js";
import {
  byText,
  forEachInSlices,
  mapInSlices,
  setInSlices,
  sortedByInSlices,
  sortedInSlices,
} from "../../model/event-loop.js";
import type { OperationId } from "../../model/operation.js";
import { ancestorsOf, type FilePath } from "../../model/path.js";
import { UnsteadyFiles } from "../../model/unsteady-files.js";
import { Warnings } from "../../model/warnings.js";
import type { PastParts } from "../../past/dependencies.js";
import type { SourceRevision } from "../../past/held.js";
import { isUnknown, type PastPath, PastTree, WRITTEN_LATER } from "../../past/past-tree.js";
import { rightsOf } from "../../past/stored-rights.js";
import type { Point } from "../../read/query/timeline.js";
import { isDenied } from "../../volume/denied.js";
import { volumeUser } from "../../volume/user.js";
import { withoutCovered } from "../waves.js";
import { ENTRIES_MAX } from "./entry.js";
import { ExportIncompleteError } from "./errors.js";
import { archivedBytesOf, type WrittenEntry } from "./tar-writer.js";
import { storedEntry } from "./written-entries.js";

const PARALLEL = 16;
/** An entry of the window counts so many times more, for its record and for contents that are read ahead. */
const WINDOW_WEIGHT = 8;
const READ_BY_ALL = 0o444;

export interface ExportRequest {
  readonly path: FilePath | "";
  /** What the archive calls `path`, if not the same. */
  readonly archivedPath?: string;
  /** Undefined for the files as they are. */
  readonly point: Point | undefined;
  readonly include: readonly string[];
  readonly exclude: readonly string[];
  readonly allowIncomplete: boolean;
  /** The caller compares each file with the digest in its header. */
  readonly skipDigests?: boolean;
  /** Hears how many entries are in memory, and throws if they are too many. */
  readonly onSize?: (count: number) => void;
}

/** What the selection has seen of a revision, if it has read its record. */
interface Found {
  readonly operation?: OperationId | undefined;
  readonly archivedBytes?: number | undefined;
}

interface Selected extends Found {
  readonly target: FilePath;
  readonly source: SourceRevision;
}

/** Where an entry comes from. Contents and attributes of all files would not fit into memory (I14). */
export type Planned = { readonly path: FilePath; readonly hardLinkId?: string | undefined } & (
  | ({ readonly from: "revision"; readonly revision: number } & Found)
  | { readonly from: "live"; readonly stamp: string }
  | { readonly from: "directory"; readonly entry: WrittenEntry }
);

/** Selects the entries of one export. */
export class ExportPlan {
  readonly warnings = new Warnings();
  readonly unsteady = new UnsteadyFiles();
  private readonly past: PastTree;

  constructor(
    private readonly parts: PastParts,
    private readonly request: ExportRequest,
    private readonly signal: AbortSignal,
  ) {
    this.past = new PastTree(parts, request.point, false);
  }

  /** Returns the entries, each directory right before its content. */
  async select(): Promise<Planned[]> {
    const { path: tree, include } = this.request;
    const planned = new Map<FilePath, Planned>();
    await forEachInSlices(await withoutCovered(await this.sources()), (each) =>
      planned.set(each.target, this.plan(each.source, each)),
    );
    const parents = await setInSlices(planned.keys(), (path) =>
      ancestorsOf(path).filter((parent) => parent.length >= tree.length && !planned.has(parent)),
    );
    await eachOf(parents, PARALLEL, async (path) => {
      this.signal.throwIfAborted();
      const source = await this.past.parentAt(path);
      if (source) planned.set(path, this.plan(source));
    });
    if (planned.size === 0 && this.warnings.sentences.length === 0 && (tree !== "" || include.length > 0))
      throw new PathNotFoundError({ path: tree || "." });
    const keys = await sortedInSlices(await mapInSlices(planned.keys(), (path) => path.replaceAll("/", "\0")), byText);
    return await mapInSlices(keys, (key) => planned.get(key.replaceAll("\0", "/") as FilePath) as Planned);
  }

  private async sources(): Promise<Selected[]> {
    const sources: Selected[] = [];
    const missing: PastPath[] = [];
    for await (const batch of this.past.within({ ...this.request, tree: true }, () => this.signal.throwIfAborted())) {
      for (const found of batch) {
        const each = found.live ? await this.ifReadable(found) : found;
        const { held } = each;
        if (held.is === "content") sources.push(selectedOf(each, held.source));
        if (held.is === "content" ? held.isDoubtful : held.is !== "nothing") missing.push(each);
      }
      if (sources.length + missing.length > ENTRIES_MAX)
        throw new LimitExceededError({ field: "path", limit: `${ENTRIES_MAX} files and directories in one archive` });
      this.request.onSize?.(sources.length + missing.length + WINDOW_WEIGHT * Math.min(sources.length, WINDOW));
    }
    await forEachInSlices(await sortedByInSlices(missing, ({ path }) => path), (each) => this.leaveOut(each));
    return sources;
  }

  /** A live file that the service may not read must be known before the size of the archive is. */
  private async ifReadable(found: PastPath): Promise<PastPath> {
    const { path, held } = found;
    const { stamp, type, mode = 0 } = held.is === "content" ? held.source : {};
    if (!stamp || type !== "file" || (mode & READ_BY_ALL) === READ_BY_ALL) return found;
    const { volume } = this.parts;
    try {
      await using live = await volume.locate(path);
      await using _file = await volume.openRead(live);
    } catch (error) {
      // The export meets any other error again.
      if (isDenied(error)) return { ...found, held: { is: "unknown", why: "may not be read by the service" } };
    }
    return found;
  }

  private plan(source: SourceRevision, { operation, archivedBytes }: Found = {}): Planned {
    const { type, path, revision, stamp, hardLinkId } = source;
    const { path: tree, archivedPath = tree } = this.request;
    if (source.isUnsteady) this.unsteady.add((archivedPath + path.slice(tree.length)) as FilePath);
    if (type !== "directory")
      return stamp
        ? { path, hardLinkId, from: "live", stamp }
        : { path, hardLinkId, from: "revision", revision, operation, archivedBytes };
    const rights = rightsOf(source.rights);
    const owner = rights?.owner ?? volumeUser();
    const mtimeNs = source.mtimeNs ?? BigInt(Math.floor(this.request.point?.timeMs ?? 0)) * 1_000_000n;
    const mode = source.mode | (rights?.setgid ? 0o2000 : 0) | (rights?.sticky ? 0o1000 : 0);
    const attributes = { ...rights, owner, mode, mtimeNs, xattrs: rights?.xattrs ?? {} };
    return { path, from: "directory", entry: { path, type: "directory", sizeBytes: 0, ...attributes } };
  }

  private leaveOut({ path, held }: PastPath): void {
    const { allowIncomplete } = this.request;
    if (held.is === "unknown" && held.error && !(allowIncomplete && isUnknown(held.error))) throw held.error;
    // A snapshot without a capture asks only for what has a history. Other files must not block it.
    if (this.past.snapshot?.hasCapture === false && held.is === "unknown" && held.why.startsWith(WRITTEN_LATER))
      return void this.warnings.add(
        `${path} was written by another program, and the snapshot was made without a capture`,
      );
    const why = held.is === "special" ? held.what : held.is === "unknown" ? held.why : this.past.uncaptured;
    if (!allowIncomplete) throw new ExportIncompleteError(`${path} ${why}`);
    this.warnings.add(`${path} ${why}`);
  }
}

function selectedOf({ path, live, revision }: PastPath, source: SourceRevision): Selected {
  // Which name of a file gets its content is known only once all are sorted.
  const isSized = revision?.content && revision.revision === source.revision && !source.hardLinkId;
  const archivedBytes = isSized ? archivedBytesOf(storedEntry(revision)) : undefined;
  return { target: path, source, operation: source.operation ?? live?.operation, archivedBytes };
}
