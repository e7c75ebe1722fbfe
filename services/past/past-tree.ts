import { missingPacks } from "../history/store/missing-packs.js";
import { BATCH, mapBatches, rebatched } from "../model/async/batches.js";
import { allOf, eachOf } from "../model/async/each.js";
import { asHint } from "../model/async/hint.js";
import type { UncapturedPaths } from "../model/captured-state.js";
import type { FileInfo, RevisionInfo } from "../model/file-info.js";
import { hasContent } from "../model/link.js";
import { type FilePath, oldSnapshotsMayLack } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import { isCaptured } from "../model/snapshot.js";
import { SPECIAL_FILE } from "../model/warnings.js";
import { RevisionLostError } from "../read/query/lost.js";
import type { LastCapture } from "../read/query/point-captures.js";
import { RevisionRemovedError } from "../read/query/removed.js";
import { isOutside, type Point, type RevisionAtPoint } from "../read/query/timeline.js";
import { isDamage, outsideSinceMs } from "../storage/protocol/heads.js";
import { isDenied } from "../volume/denied.js";
import { unless } from "../volume/volume.js";
import type { PastParts } from "./dependencies.js";
import { isObstacle, type PathNode, pathOf, type WalkObstacle } from "./directory-merge.js";
import { directoryThen } from "./directory-then.js";
import { doubtOf } from "./doubt.js";
import { FoundDirectories } from "./found-directories.js";
import { leftOutIn, uncapturedAt } from "./lacking.js";
import { liveStampOf } from "./live-file.js";
import { MovedDirectories } from "./moved-directories.js";
import { ParentsThen } from "./parents-then.js";
import { fileOf, NOTHING, type PastContent, type PastPath, plainOf, type SourceRevision } from "./past-content.js";
import type { RevisionOrError } from "./revisions-at.js";
import { NO_HISTORY, orThrow, revisionAt, revisionsAt } from "./revisions-at.js";
import type { Skips } from "./scope-walk.js";
import { type ScopeRequest, scopeWalk } from "./scope-walk.js";
import { storedRights } from "./stored-rights.js";
import { UnchangedPaths } from "./unchanged-paths.js";

export const WRITTEN_LATER =
  "was written by another program later, so what it held and whether it existed then is not known";
const MAY_BE_LOST = "may have existed then: it looks older, and the history has lost records through damage";
const OUT_OF_REACH = "lies in a directory that the service may not enter";
/** The most paths in a batch that `PastTree.within` yields. */
const PATHS_MAX = 256;

/**
 * The evidence of what a whole tree held: a snapshot, or the last capture before the requested time that scanned the
 * entire tree. It "covers" all paths of the tree except those that it lists as uncaptured.
 */
type Whole = UncapturedPaths | LastCapture;

export type { PastPath };

/** A path to look up. `isManaged` is false if a walk has seen that it had no revisions. */
type WalkedPath = Pick<PathNode, "path" | "isManaged" | "row">;

/**
 * Determines what the paths of a tree held at a point: a content, nothing, or unknown. Restores, exports, listings and
 * diffs all use it. A path that another program may have overwritten is unknown, so that a restore leaves it alone.
 *
 * If a snapshot or a complete capture covers a path, the answer is its revision at the point, or nothing. Otherwise it
 * is the first of these that applies:
 *
 * - The live entry, if no revision follows the point and the entry's ctime is not after it. This never applies to a
 *   path that a snapshot or a capture has missed.
 * - The newest revision at the point, if that left a file or a directory.
 * - Unknown, if another program wrote the path after the point, since it may have replaced something.
 * - Nothing.
 *
 * The ctime is used because only the kernel sets it. An mtime proves nothing: `cp -p`, `tar` and `rsync` set it.
 */
export class PastTree {
  private readonly moved: MovedDirectories;
  private readonly parents: ParentsThen | undefined;
  /** The paths that captures have missed in the tree that `within` walks. */
  private leftOut: readonly string[] = [];
  private lostRecords: Promise<boolean> | undefined;

  constructor(
    private readonly parts: PastParts,
    /** Undefined for the live tree. */
    private readonly point: Point | undefined,
    /**
     * Whether the caller is a restore that writes to the original paths. Such a restore needs the live entry of every
     * path. It does not need the rights of live directories, because it does not copy those directories.
     */
    private readonly isInPlace: boolean,
    private readonly directories = new FoundDirectories(parts),
  ) {
    this.moved = new MovedDirectories(parts.volume, point?.timeMs ?? Number.POSITIVE_INFINITY);
    this.parents = point && new ParentsThen(parts, point);
  }

  get snapshot(): Point["snapshot"] {
    return this.point?.snapshot;
  }

  /** The warning for a path that was not captured. The full message is `<path> <warning>`. */
  get uncaptured(): string {
    return uncapturedAt(this.point);
  }

  /**
   * Yields each path of `scope` that exists or has revisions, in batches and in the order of listings. A directory that
   * cannot be listed comes a second time, as not known. `onPath` may throw to end the search.
   */
  async *within(scope: ScopeRequest["scope"], onPath?: () => void, skips?: Skips): AsyncGenerator<PastPath[]> {
    const { parts, point, snapshot, isInPlace } = this;
    this.parents?.copy(scope.path);
    this.leftOut = await leftOutIn(scope.path, point);
    if (!scope.tree) return yield await this.of([scope.path as FilePath]);
    // A caller with `skips` has proven what can be proven.
    const isCovered = isInPlace && !skips && point && (snapshot || point.captures);
    const proofs = isCovered ? await UnchangedPaths.since(parts, point) : undefined;
    const walk = scopeWalk(parts, this.directories, { scope, point, isInPlace, leftOut: this.leftOut, onPath, skips });
    yield* mapBatches(rebatched(walk, PATHS_MAX), async (batch) => {
      const nodes = batch.filter((each): each is PathNode => !isObstacle(each));
      const wholes = proofs ? await this.wholesOf(nodes) : [];
      const unchanged = await proofs?.answersFor(nodes.filter(({ path }, at) => this.hasSeen(wholes[at], path)));
      const answers = (await this.ofWalked(nodes.filter((node) => !unchanged?.has(node)))).values();
      return batch.map((each) =>
        isObstacle(each) ? unknownAt(each) : (unchanged?.get(each) ?? answers.next().value!),
      );
    });
  }

  /**
   * The attributes of the directory `path` at the point, for a caller that knows it existed because an entry lay in it.
   * Undefined if the attributes are unknown.
   */
  async parentAt(path: FilePath, onUnread?: () => void): Promise<SourceRevision | undefined> {
    const live = await this.directories.at(path);
    try {
      return await this.directory(path, live, await this.thenOf(path), true);
    } catch (error) {
      ignoreUnknown(error);
      const deleted = this.asDeleted(error);
      if (deleted) return deleted;
      onUnread?.();
      // A lost revision may have closed the directory, so the records of the paths below it do not say what is safe.
      if (live?.type !== "directory" && !(error instanceof RevisionRemovedError)) return undefined;
      return await this.directory(path, live, NO_HISTORY, true);
    }
  }

  /**
   * The directory whose revision `error` reports as lost, if the point is the moment before its deletion. That deletion
   * has recorded it. At any earlier point, the directory may have had narrower rights, or been a file.
   */
  private asDeleted(error: unknown): SourceRevision | undefined {
    const { timeMs = 0, deletedMs = 0 } = this.point ?? {};
    const next = error instanceof RevisionLostError ? error.next : undefined;
    if (next?.kind !== "REMOVE_DIRECTORY" || isOutside(next) || next.timeMs > deletedMs) return undefined;
    return directoryThen({ ...NO_HISTORY, next }, { timeMs, isSeen: false }, true);
  }

  /** Returns what each of `paths` held at the point. */
  of(paths: readonly FilePath[]): Promise<PastPath[]> {
    return this.ofWalked(paths.map((path) => ({ path, isManaged: true })));
  }

  /**
   * As `of`, for paths that a walk has found. It stats the live files first and reads the history second. If the service
   * replaces a file in between, it has saved the old file as a revision, so nothing is missed.
   */
  async ofWalked(asked: readonly WalkedPath[]): Promise<PastPath[]> {
    const wholes = await this.wholesOf(asked);
    const captured = asked.map(({ path }, at) => this.hasSeen(wholes[at], path));
    // The history alone gives the past state of a captured path. So stat such a path only for a restore in place, which
    // must know what it replaces. Exports and listings then work even if the live tree is inaccessible.
    const needsLive = (_: unknown, at: number): boolean => this.isInPlace || !captured[at];
    // If the batch fails, each path is examined separately, so that an error affects only its own path.
    const lives = await asHint(this.directories.entriesAt(asked.filter(needsLive).map(pathOf)));
    const needsHistory = ({ isManaged }: WalkedPath, at: number, live: FileInfo | undefined): boolean =>
      live && hasContent(live.type)
        ? live.revision > 0 || live.externallyChanged || (isManaged && captured[at]!)
        : !live || isManaged || !this.isInPlace;
    // After a failed batch, the history is read only once the path's own stat has succeeded.
    const wanted = lives ? asked.filter((each, at) => needsHistory(each, at, lives.get(pathOf(each)))) : [];
    const found = this.point ? await revisionsAt(this.parts, wanted, this.point) : [];

    const answer = async (each: WalkedPath, at: number, known: RevisionOrError | undefined): Promise<PastPath> => {
      const path = pathOf(each);
      let live: FileInfo | undefined;
      try {
        live = needsLive(each, at) ? (lives ?? (await this.directories.entriesAt([path]))).get(path) : undefined;
        const then = orThrow(known ?? (needsHistory(each, at, live) ? await this.thenOf(path) : NO_HISTORY));
        const held = await this.heldAt(path, live, then, wholes[at]);
        const revision = held.is === "content" ? then.revision : undefined;
        const isAhead = this.isInPlace && live && (await this.isAhead(live, then, wholes[at]));
        return { path, live, held, revision, isCaptured: captured[at]!, ...(isAhead && { isAhead }) };
      } catch (error) {
        if (isDenied(error)) return { path, live: undefined, held: { is: "unknown", why: OUT_OF_REACH } };
        const source = this.asDeleted(error);
        if (source) return { path, live, held: { is: "content", source } };
        const damage = error instanceof RevisionLostError ? "is lost" : "is damaged";
        const what = error instanceof RevisionRemovedError ? "retention has removed" : damage;
        return { path, live: undefined, held: { is: "unknown", why: `had a revision then that ${what}`, error } };
      }
    };
    const answers: PastPath[] = [];
    const others: [at: number, then: RevisionOrError | undefined][] = [];
    let next = 0;
    for (const [at, each] of asked.entries()) {
      const path = pathOf(each);
      const then = each === wanted[next] ? found[next++] : undefined;
      const isPlain = then && !("error" in then) && !lives?.get(path) && (captured[at] || !wholes[at]);
      const held = isPlain ? this.fileAt(then, captured[at]!) : undefined;
      if (isPlain && held)
        answers[at] = { path, live: undefined, held, revision: then.revision, isCaptured: captured[at]! };
      else others.push([at, then]);
    }
    await eachOf(others, BATCH, async ([at, then]) => {
      answers[at] = await answer(asked[at]!, at, then);
    });
    return answers;
  }

  /** `heldAt` without a wait, for a file or link of which the history alone tells. Undefined for anything else. */
  private fileAt(then: RevisionAtPoint, isCaptured: boolean): PastContent | undefined {
    const source = then.undated ? undefined : fileOf(then.revision);
    if (!source || isCaptured) return source && { is: "content", source };
    return { is: "content", source, note: doubtOf(source, undefined, then, this.point) };
  }

  /** A path whose records are all lost looks as if it had never existed. */
  hasLostRecords(): Promise<boolean> {
    const { archive, volume } = this.parts;
    this.lostRecords ??= archive.manifests
      .current()
      .then(
        async ({ manifest }) => manifest.keptForRepair.length > 0 || (await missingPacks(volume, manifest)).length > 0,
      );
    return this.lostRecords;
  }

  private async wholesOf(asked: readonly WalkedPath[]): Promise<(Whole | undefined)[]> {
    if (!this.point?.captures) return asked.map(() => this.snapshot);
    return await allOf(asked.map(({ path }) => this.wholeOf(path)));
  }

  private async wholeOf(path: string): Promise<Whole | undefined> {
    return this.snapshot ?? (await this.point?.captures?.of(path));
  }

  /**
   * Whether `whole` covers `path`. A snapshot without `hasAllNames` may have skipped some names, so a restore in place
   * must not take their absence as a reason to delete them.
   */
  private hasSeen(whole: Whole | undefined, path: string): boolean {
    const mayLackNames = this.isInPlace && this.snapshot && !this.snapshot.hasAllNames;
    return !!whole && isCaptured(whole, path) && !(mayLackNames && oldSnapshotsMayLack(path));
  }

  /**
   * Whether another program wrote `live` between the last capture and the point. A restore must not revert such a file
   * to the older, captured state.
   */
  private async isAhead(live: FileInfo, { head, next }: RevisionAtPoint, whole: Whole | undefined): Promise<boolean> {
    const { point } = this;
    if (point?.isRebuild) return false;
    if (!point || !whole || !("isAt" in whole) || whole.isAt || !whole.isNewest || live.revision > 0 || next)
      return false;
    return (
      (await this.unchangedMs(live, head, point)) !== undefined && !(await this.moved.above(live.path as FilePath))
    );
  }

  private async thenOf(path: FilePath): Promise<RevisionAtPoint> {
    return this.point ? await revisionAt(this.parts, path, this.point) : NO_HISTORY;
  }

  private async heldAt(
    path: FilePath,
    live: FileInfo | undefined,
    then: RevisionAtPoint,
    whole: Whole | undefined,
  ): Promise<PastContent> {
    const { revision, next, undated } = then;
    if (whole && !undated && (this.hasSeen(whole, path) || isWrittenSince(revision, whole))) {
      if (revision) return await this.heldIn(revision, live, then);
      const seemsOlder = live && hasContent(live.type) && Number(live.mtimeNs / 1_000_000n) <= this.point!.timeMs;
      return seemsOlder && (await this.hasLostRecords()) ? { is: "unknown", why: MAY_BE_LOST } : NOTHING;
    }
    if (!this.point && live?.revision) return { is: "content", source: { ...plainOf(live), timeMs: 0 } };
    const outside = live && live.revision === 0 && !next ? live : undefined;
    const sinceMs = outside && (await this.sinceMs(outside, then));
    if (outside && sinceMs !== undefined) {
      const moved = await this.moved.above(path);
      if (!moved) return await this.stillThere(outside, then, sinceMs);
      if (outside.type !== "directory")
        return { is: "unknown", why: `may not have been there then: another program has moved or changed ${moved}` };
    }
    const source = fileOf(revision) ?? (await this.directory(path, live, then, false));
    // `hasLeftOut`: a capture ran, but could not read this path or one of its ancestors. `isListed`: the capture's list
    // of missed paths has this path itself, not only an ancestor.
    const hasLeftOut = whole !== undefined && this.snapshot?.hasCapture !== false && !this.hasSeen(whole, path);
    const isListed = hasLeftOut && (whole.uncaptured.includes(path) || this.leftOut.includes(path));
    if (source && isListed) return { is: "content", source, note: `It ${this.uncaptured}.`, isDoubtful: true };
    if (source) return { is: "content", source, note: doubtOf(source, outside, then, this.point) };
    if (isListed || (hasLeftOut && hasContent(live?.type))) return { is: "unknown", why: this.uncaptured };
    const oldest = next ? `; revision ${next.revision} is the oldest one kept` : "";
    const advice = this.point?.captures?.isInCapturedTree(path)
      ? "no complete capture had it by then"
      : "`safefile capture` protects such files from now on";
    if (next?.kind === "EXTERNAL" || (outside && outside.type !== "directory"))
      return { is: "unknown", why: `${WRITTEN_LATER}${oldest}; ${advice}` };
    if (!undated?.content) return NOTHING;
    const why = `has an impossible date in revision ${undated.revision}, so what it held then is not known`;
    return { is: "unknown", why };
  }

  private async heldIn(
    revision: RevisionInfo,
    live: FileInfo | undefined,
    then: RevisionAtPoint,
  ): Promise<PastContent> {
    const source = fileOf(revision) ?? (await this.directory(revision.path, live, then, false));
    return source ? { is: "content", source } : NOTHING;
  }

  /** The time since which an entry without a revision is unchanged; undefined unless that is at or before the point. */
  private async sinceMs(live: FileInfo, { head }: RevisionAtPoint): Promise<number | undefined> {
    if (!this.point) return 0;
    if (this.point.isRebuild && head && !(await this.point.captures?.excludes(live.path))) return undefined;
    return (await this.wholeOf(live.path)) ? undefined : await this.unchangedMs(live, head, this.point);
  }

  private async unchangedMs(live: FileInfo, head: RevisionAtPoint["head"], point: Point): Promise<number | undefined> {
    const { ctimeNs } = live.ctimeNs === undefined ? ((await this.statOf(live)) ?? live) : live;
    const sinceMs = ctimeNs === undefined ? 0 : outsideSinceMs({ ctimeNs }, head);
    return sinceMs > 0 && sinceMs <= point.timeMs ? sinceMs : undefined;
  }

  private statOf({ path }: FileInfo) {
    return unless(["ENOENT", "ENOTDIR"], this.parts.volume.peek(path as FilePath));
  }

  private async stillThere(live: FileInfo, then: RevisionAtPoint, timeMs: number): Promise<PastContent> {
    const { type, etag, ctimeNs = 0n } = live;
    if (hasContent(type))
      return { is: "content", source: { ...plainOf(live), timeMs, stamp: liveStampOf(etag, ctimeNs) } };
    if (type === "directory") return { is: "content", source: await this.liveDirectory(live, then, timeMs) };
    return { is: "special", what: SPECIAL_FILE };
  }

  /**
   * The past state of a directory that may have changed since the point. `isParent` says that an entry lay in it then.
   */
  private async directory(path: FilePath, live: FileInfo | undefined, then: RevisionAtPoint, isParent: boolean) {
    const isThere = live?.type === "directory";
    const whole = await this.wholeOf(path);
    const isSeen = whole !== undefined && !isWrittenSince(then.revision, whole);
    const at = this.point && { timeMs: this.point.timeMs, isSeen };
    let recorded = at && directoryThen(then, at, isParent, isThere ? live.mtimeNs : undefined);
    // Other callers ask `parentAt` once they have met an entry. A restore in place does so only for missing directories.
    const isChanged = then.next && changeOf(then.next.record, path)?.directoryBefore;
    if (at && !recorded && !isSeen && isThere && isChanged && this.isInPlace && (await this.mayHaveHadEntries(path)))
      recorded = directoryThen(then, at, true);
    // If a revision follows the point, the live directory is not the one from then, so use only what was recorded.
    if (!(recorded || isParent) || (isThere && then.next && this.isInPlace)) return recorded;
    if (live?.type !== "directory" || then.next) {
      const capturedMs = !isSeen ? undefined : "foundMs" in whole ? whole.foundMs : this.point?.timeMs;
      return await this.parents?.ofGone(
        path,
        recorded,
        then,
        this.snapshot?.hasCapture === false ? undefined : capturedMs,
      );
    }
    const source = await this.liveDirectory({ ...live, path }, then, recorded?.timeMs ?? 0);
    if ((await this.sinceMs(live, then)) !== undefined) return source;
    if (recorded && (await this.hadRecordedRights(live, then))) return recorded;
    const changed = { ...source, mtimeNs: undefined };
    return this.parents && !this.isInPlace ? await this.parents.ofLive(changed) : changed;
  }

  private async mayHaveHadEntries(directory: FilePath): Promise<boolean> {
    const past = new PastTree(this.parts, this.point, false, this.directories);
    for await (const batch of past.within({ path: directory, tree: true, include: [], exclude: [] }))
      if (batch.some(({ path, held }) => path !== directory && held.is !== "nothing")) return true;
    return false;
  }

  /**
   * Whether a directory had its recorded rights at the point, rather than the rights that it has now. Captured or
   * explicitly changed rights are trusted. Those recorded at creation may not be: administrators often run chmod right
   * after MakeDirectory, and a restore must not revert that. They are trusted only if a later capture has confirmed
   * them, or if the last change, which followed the point, looks like a chmod (the ctime differs from the mtime).
   */
  private async hadRecordedRights(live: FileInfo, { revision }: RevisionAtPoint): Promise<boolean> {
    const made = revision && changeOf(revision.record, revision.path);
    if (made?.captured || made?.directoryBefore) return true;
    const whole = await this.wholeOf(live.path);
    if (whole && !isWrittenSince(revision, whole)) return true;
    const stat = await this.statOf(live);
    return stat !== undefined && stat.ctimeNs !== stat.mtimeNs;
  }

  private async liveDirectory(live: FileInfo, { revision }: RevisionAtPoint, timeMs: number): Promise<SourceRevision> {
    const rights = this.isInPlace ? undefined : storedRights(await this.parts.volume.rights(live.path));
    const made = revision?.kind === "MAKE_DIRECTORY" ? revision.revision : 0;
    return { ...plainOf(live), type: "directory", revision: made, timeMs, ...(rights && { rights }) };
  }
}

const unknownAt = ({ path, why, error }: WalkObstacle): PastPath => ({
  path: path as FilePath,
  held: { is: "unknown", why, error },
  live: undefined,
});

/** Whether the service wrote `revision` after the capture `whole`, so that it takes precedence over that capture. */
const isWrittenSince = (revision: RevisionInfo | undefined, whole: Whole): boolean =>
  "foundMs" in whole && revision !== undefined && !isOutside(revision) && revision.timeMs > whole.foundMs;

/** Whether the error means that a record is damaged, or that retention has removed it. */
export const isUnknown = (error: unknown): boolean =>
  isDamage(error) || error instanceof RevisionLostError || error instanceof RevisionRemovedError;

export function ignoreUnknown(error: unknown): undefined {
  if (!isUnknown(error)) throw error;
  return undefined;
}
