import { LimitExceededError, PathNotFoundError } from "../../errors/index.js";
import { BATCH_PATHS_MAX } from "../../history/store/tree-reader.js";
import { BATCH } from "../../model/async/batches.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { pause } from "../../model/async/waiting.js";
import { CLOSED_MODE, UNKNOWN_RIGHTS } from "../../model/attributes/directory-access.js";
import { hasContent } from "../../model/link.js";
import type { OperationId } from "../../model/operation.js";
import { ancestorsOf, type FilePath, isBelow, isWithin, parentOf } from "../../model/paths/path.js";
import { UnsteadyFiles } from "../../model/unsteady-files.js";
import { Warnings } from "../../model/warnings.js";
import type { PastParts } from "../../past/dependencies.js";
import type { SourceRevision } from "../../past/past-content.js";
import { ignoreUnknown, isUnknown, type PastPath, PastTree, WRITTEN_LATER } from "../../past/past-tree.js";
import { rightsOf } from "../../past/stored-rights.js";
import type { States } from "../../read/query/state/states.js";
import type { Point } from "../../read/query/timeline.js";
import { isDenied } from "../../volume/denied.js";
import type { Spill, SpillList, SpillSet } from "../../volume/spill/spill.js";
import { volumeUser } from "../../volume/user.js";
import { TAR_ENTRIES_MAX } from "./entry.js";
import { ExportIncompleteError, ExportTornError, inExport, NothingSelectedError, TORN } from "./errors.js";
import { atOneInstant } from "./instant.js";
import { archivedBytesOf, type WrittenEntry } from "./tar-writer.js";
import { storedEntry } from "./written-entries.js";

const PARALLEL = 16;
const READ_BY_ALL = 0o444;
/** How often a live tree is walked, if the changes during the walk cannot be followed. */
const ATTEMPTS_MAX = 3;
/** The wait before another walk, in which a checkpoint may lead past the damage of a journal. */
const RETRY_MS = 1_000;

export interface ExportParts extends PastParts {
  readonly states: Pick<States, "changesIn">;
}

export interface ExportRequest {
  readonly path: FilePath | "";
  /** The name under which `path` appears in the archive, if that differs. */
  readonly archivedPath?: string;
  /** The past time or snapshot to export; undefined for the live tree. */
  readonly point: Point | undefined;
  readonly include: readonly string[];
  readonly exclude: readonly string[];
  readonly allowIncomplete: boolean;
  /**
   * Skips verifying contents on the server, because the client checks each file against the digest in its tar header.
   */
  readonly skipDigests?: boolean;
  /** Leaves out files whose stored content is damaged. The client reads their names after the archive. */
  readonly skipDamaged?: boolean;
}

/** Details of a revision that are known only if its record was read while selecting the entries. */
interface FoundEntry {
  readonly operation?: OperationId | undefined;
  readonly archivedBytes?: number | undefined;
}

/**
 * An entry to export, as a reference to its source. Contents and attributes are read later, since those of all files
 * would not fit into memory (I14).
 */
export type ExportEntry = {
  readonly path: FilePath;
  readonly hardLinkId?: string | undefined;
  readonly isUnsteady?: true | undefined;
} & (
  | ({
      readonly from: "revision";
      readonly revision: number;
      /** In an export of the live tree: the live file was this revision when it was selected. */
      readonly wasLive?: true | undefined;
    } & FoundEntry)
  | {
      readonly from: "live";
      readonly stamp: string;
      /** In an export of the live tree: the path's newest revision when it was selected, or 0. */
      readonly headRevision: number;
    }
  | { readonly from: "directory"; readonly entry: WrittenEntry }
);

export type LiveExportEntry = Extract<ExportEntry, { from: "live" }>;

/**
 * Selects the entries of one export. `PastTree` yields paths in pre-order, so only the ancestors of the current path
 * have to be in memory.
 */
export class ExportPlan {
  warnings = new Warnings();
  /** Whether the entries may hold a part of a transaction. Only `allowIncomplete` permits that. */
  isTorn = false;
  readonly unsteady = new UnsteadyFiles();
  private past: PastTree;

  constructor(
    private readonly parts: ExportParts,
    private readonly request: ExportRequest,
    private readonly signal: AbortSignal,
  ) {
    this.past = new PastTree(parts, request.point, false);
  }

  /** Yields the entries, each directory right before its content. */
  async *select(spill: Spill): AsyncGenerator<ExportEntry> {
    const { path: tree, archivedPath = tree, include } = this.request;
    using superseded = spill.set<FilePath>();
    using found = this.request.point ? spill.list<ExportEntry>() : await this.findLive(spill);
    if (this.request.point) await this.find(found, superseded);
    if (found.length === 0 && this.warnings.sentences.length === 0 && (tree !== "" || include.length > 0))
      throw (await this.hasAnyEntry()) ? new NothingSelectedError(tree || ".") : new PathNotFoundError({ path: tree });
    for await (const batch of batchesOf(this.withParents(found, superseded), BATCH)) {
      this.signal.throwIfAborted();
      const parents = new Map<FilePath, ExportEntry>();
      await eachOf(
        batch.filter((each) => typeof each === "string"),
        PARALLEL,
        async (path) => {
          parents.set(path, this.plan((await this.past.parentAt(path)) ?? this.closed(path)));
        },
      );
      for (const each of batch) {
        const planned = typeof each === "string" ? parents.get(each) : each;
        if (planned?.isUnsteady) this.unsteady.add(archivedPath + planned.path.slice(tree.length));
        if (planned) yield planned;
      }
    }
  }

  /** Whether an export without the patterns would find anything. */
  private async hasAnyEntry(): Promise<boolean> {
    const { path, include, exclude } = this.request;
    if (path === "" || include.length + exclude.length === 0) return path === "";
    const whole = { path, tree: true, include: [], exclude: [] };
    for await (const batch of this.past.within(whole, () => this.signal.throwIfAborted()))
      if (batch.some(({ held }) => held.is !== "nothing")) return true;
    return false;
  }

  /** The entries of the live tree, with the changes through the service as of one instant. */
  private async findLive(spill: Spill): Promise<SpillList<ExportEntry>> {
    const { parts, request, signal } = this;
    for (let attempt = 1; ; attempt++) {
      using changes = parts.states.changesIn(request.path);
      const miss = (error: unknown): void => {
        ignoreUnknown(error);
        changes.miss();
      };
      await using owned = new AsyncDisposableStack();
      const walked = owned.use(spill.list<ExportEntry>());
      await changes.begin().catch(miss);
      await this.find(walked);
      await changes.settle(signal).catch(miss);
      if (changes.isIncomplete && attempt < ATTEMPTS_MAX) {
        this.warnings = new Warnings();
        this.past = new PastTree(parts, undefined, false);
        await pause(RETRY_MS, signal);
        continue;
      }
      this.isTorn = changes.isIncomplete;
      if (this.isTorn && !request.allowIncomplete) throw new ExportTornError(request.path || ".");
      if (this.isTorn) this.warnings.add(`${request.path || "."} ${TORN}`);
      const changed = this.isTorn ? [] : changes.heads;
      if (changed.length === 0) {
        owned.move();
        return walked;
      }
      const found = spill.list<ExportEntry>();
      const entryOf = (source: SourceRevision) => this.plan(source, { operation: source.operation });
      const entries = atOneInstant(parts, { ...request, tree: true }, walked, changed, entryOf);
      for await (const batch of batchesOf(entries, BATCH_PATHS_MAX)) await found.pushAll(batch);
      return found;
    }
  }

  /**
   * Collects the entries in `planned`. The history may show both a file `a` and a path `a/b`, if another program
   * swapped a file for a directory, or the reverse. Only the newer of the two is exported. If the file is the older
   * one, it is added to `superseded`.
   */
  private async find(planned: SpillList<ExportEntry>, superseded?: SpillSet<FilePath>): Promise<void> {
    let filesAbove: SourceRevision[] = [];
    let missing = 0;
    for await (const batch of this.past.within({ ...this.request, tree: true }, () => this.signal.throwIfAborted())) {
      for (const found of batch) {
        const each = found.live ? await this.ifReadable(found) : found;
        const { held } = each;
        if (held.is === "content" ? held.isDoubtful : held.is !== "nothing") {
          missing += 1;
          await this.leaveOut(each);
        }
        if (held.is !== "content") continue;
        const { source } = held;
        filesAbove = filesAbove.filter(({ path }) => isBelow(source.path, path));
        for (const file of filesAbove) if (file.timeMs < source.timeMs) await superseded?.add(file.path);
        if (hasContent(source.type)) filesAbove.push(source);
        const isAfterHead = source.stamp && !this.request.point && each.live?.externallyChanged;
        const head = isAfterHead ? await this.parts.revisions.head(source.path) : undefined;
        await planned.push(this.plan(source, foundOf(each, source), head?.change.revision));
      }
      if (planned.length + missing > TAR_ENTRIES_MAX)
        throw new LimitExceededError({
          field: "path",
          limit: `${TAR_ENTRIES_MAX} files and directories in one archive`,
        });
    }
  }

  /**
   * Yields the entries that are not superseded, each preceded by the paths of its ancestors that were not yielded yet.
   */
  private async *withParents(
    found: SpillList<ExportEntry>,
    superseded: SpillSet<FilePath>,
  ): AsyncGenerator<ExportEntry | FilePath> {
    let last: ExportEntry | undefined;
    for await (const each of found) {
      if (last && last.from !== "directory" && isBelow(each.path, last.path)) continue;
      if (superseded.size > 0 && (await superseded.has(each.path))) continue;
      const isSibling = last !== undefined && parentOf(last.path) === parentOf(each.path);
      for (const parent of isSibling ? [] : ancestorsOf(each.path).reverse())
        if (parent.length >= this.request.path.length && !(last && isWithin(last.path, parent))) yield parent;
      yield each;
      last = each;
    }
  }

  /**
   * Tests whether the service may read a live file that is to be exported, and marks its state as unknown if not.
   * Finding out while writing the archive would be too late to omit the file, since the client is told the archive's
   * size first.
   */
  private async ifReadable(found: PastPath): Promise<PastPath> {
    const { path, held } = found;
    const { stamp, type, mode = 0 } = held.is === "content" ? held.source : {};
    if (!stamp || type !== "file" || (mode & READ_BY_ALL) === READ_BY_ALL) return found;
    const { volume } = this.parts;
    try {
      await using live = await volume.locate(path);
      await using _file = await volume.openRead(live);
    } catch (error) {
      // Any other error recurs, and is reported, when the export reads the file.
      if (isDenied(error)) return { ...found, held: { is: "unknown", why: "may not be read by the service" } };
    }
    return found;
  }

  /** Stands for a directory whose rights are unknown. Without an entry, it would be unpacked open to all. */
  private closed(path: FilePath): SourceRevision {
    const { path: tree, archivedPath = tree } = this.request;
    this.warnings.add(`${archivedPath}${path.slice(tree.length)} ${UNKNOWN_RIGHTS}`);
    return { type: "directory", path, revision: 0, timeMs: 0, sizeBytes: 0, mode: CLOSED_MODE, sha256: undefined };
  }

  private plan(source: SourceRevision, { operation, archivedBytes }: FoundEntry = {}, headRevision = 0): ExportEntry {
    const { type, path, revision, stamp, hardLinkId, isUnsteady } = source;
    const wasLive = this.request.point ? undefined : true;
    if (type !== "directory")
      return stamp
        ? { path, hardLinkId, isUnsteady, from: "live", stamp, headRevision }
        : { path, hardLinkId, isUnsteady, from: "revision", revision, wasLive, operation, archivedBytes };
    const rights = rightsOf(source.rights);
    const owner = rights?.owner ?? volumeUser();
    const mtimeNs = source.mtimeNs ?? BigInt(Math.floor(this.request.point?.timeMs ?? 0)) * 1_000_000n;
    const mode = source.mode | (rights?.setgid ? 0o2000 : 0) | (rights?.sticky ? 0o1000 : 0);
    const attributes = { ...rights, owner, mode, mtimeNs, xattrs: rights?.xattrs ?? {} };
    return { path, from: "directory", entry: { path, type: "directory", sizeBytes: 0, ...attributes } };
  }

  private async leaveOut({ path, held }: PastPath): Promise<void> {
    const { allowIncomplete } = this.request;
    if (held.is === "unknown" && held.error && !(allowIncomplete && isUnknown(held.error)))
      throw await inExport(held.error, path, this.parts.revisions);
    // A snapshot made without a capture is meant to contain only files that have a history. So other files get a
    // warning, and do not fail the export.
    if (this.past.snapshot?.hasCapture === false && held.is === "unknown" && held.why.startsWith(WRITTEN_LATER))
      return void this.warnings.add(
        `${path} was written by another program, and the snapshot was made without a capture`,
      );
    const why = held.is === "special" ? held.what : held.is === "unknown" ? held.why : this.past.uncaptured;
    if (!allowIncomplete) throw new ExportIncompleteError(`${path} ${why}`);
    this.warnings.add(`${path} ${why}`);
  }
}

function foundOf({ live, revision }: PastPath, source: SourceRevision): FoundEntry {
  // Compute the entry's size in the archive now if its record is at hand, which saves reading the record again. That is
  // not possible for a hard link: only the first link in the archive carries the content, and the order is not known
  // yet.
  const isSized = revision?.content && revision.revision === source.revision && !source.hardLinkId;
  const archivedBytes = isSized ? archivedBytesOf(storedEntry(revision)) : undefined;
  return { operation: source.operation ?? live?.operation, archivedBytes };
}
