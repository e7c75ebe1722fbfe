import { isJobId } from "../../jobs/job-store.js";
import { TREE_JOB_LABEL } from "../../jobs/tree-job-label.js";
import { BATCH } from "../../model/async/batches.js";
import { eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { sameMetadata } from "../../model/attributes/file-metadata.js";
import { sameBytes } from "../../model/content.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf } from "../../model/record.js";
import { heldFrom, NOTHING, type PastContent } from "../../past/past-content.js";
import { type StoredRights, storedRights } from "../../past/stored-rights.js";
import { MoveEndFinder, type MoveEnds } from "../../read/query/move-ends.js";
import { isOutside } from "../../read/query/timeline.js";
import type { Head } from "../../storage/protocol/heads.js";
import type { RestoreDependencies } from "../dependencies.js";
import { requestPrefixOf } from "../job.js";
import type { Cause } from "../request.js";

/**
 * The key of a label on each revision that an undo makes. Its value is the number of the revision whose state was
 * brought back, or 0 for the state before the first revision.
 */
export const UNDO_TO = "undo-to";

/** The key of a label that marks a restore which discarded the live file (`--make-room`). Its value is the job's id. */
export const DROPPED = "dropped";

/** What an undo needs of a revision. Whole records would not fit into memory (I14). */
export interface UndoRevision extends Pick<RevisionInfo, "revision"> {
  readonly kind: RevisionInfo["kind"] | "REMOVED";
  /** The id of its job in batches, or else of its operation. Both ends of a move have the same. */
  readonly deed?: string;
  /** Only for a selected revision. */
  readonly move?: MoveEnds | undefined;
  readonly held: PastContent;
  readonly isSelected: boolean;
  readonly author: string;
  readonly isCaptured?: boolean | undefined;
  readonly isMinor?: boolean | undefined;
  /** The inode of the revision's file. */
  readonly inode?: bigint | undefined;
  /** The time of its record. */
  readonly recordedMs?: number;
  /** The mtime of a directory, as a capture or a removal has recorded it. */
  readonly mtimeNs?: bigint | undefined;
  /** The value of the label `UNDO_TO`; undefined unless an undo made the revision. */
  readonly undoTo?: number | undefined;
  /** The mode and rights of a directory. */
  readonly mode?: number | undefined;
  readonly rights?: StoredRights | undefined;
  /** The previous mode and rights, if the change modified or replaced an existing directory. */
  readonly before?: { readonly mode: number; readonly rights: StoredRights | undefined } | undefined;
}

/**
 * A placeholder for revisions that are lost, or that retention has removed. They may be another caller's work, so an
 * undo never goes back past them.
 */
const removed = (revision: number, disposition = "is no longer kept"): UndoRevision => ({
  revision,
  kind: "REMOVED",
  held: { is: "unknown", why: `revision ${revision} ${disposition}` },
  isSelected: false,
  author: "an unknown caller",
});

/** The time of the record counts, because a file of another program may be older than the revision before it. */
const isTooOld = ({ record }: Pick<Head, "record">, cause: Cause): boolean =>
  (cause.by === "capture" || cause.by === "labels") && record.timeMs < (cause.sinceMs ?? 0);

function isCaused(info: RevisionInfo, cause: Cause): boolean {
  const { operation, requestId, identity, labels, traceId, timeMs } = info.record;
  if (cause.by === "capture")
    return info.isCaptured === true && (cause.mark ? traceId === cause.mark : operation === cause.id);
  // An external change is stored in the record of the operation that found it, but was not caused by that operation.
  if (isOutside(info) || isTooOld(info, cause)) return false;
  if (cause.by === "operation") return operation === cause.id;
  if (cause.by === "restore") return identity === cause.identity && requestId.startsWith(requestPrefixOf(cause.id));
  if (identity !== (cause.identity ?? identity) || timeMs >= (cause.untilMs ?? Number.POSITIVE_INFINITY)) return false;
  return Object.entries(cause.labels).every(([key, value]) => labels[key] === value);
}

/**
 * Whether the revision stands for a file that a restore with `--make-room` discarded without saving it. The history
 * records that as a deletion by another program. An undo must treat it as unknown content, not as an absent file.
 */
const wasDropped = ({ kind, record }: RevisionInfo): boolean =>
  kind === "EXTERNAL_DELETE" && isJobId(record.labels[DROPPED] ?? "");

/** Whether a change saved `newer` only for its hard link. A capture would have made that revision a minor one. */
const addsOnlyHardLink = ({ kind, isCaptured, content }: RevisionInfo, { content: older }: RevisionInfo): boolean =>
  kind === "EXTERNAL" &&
  !isCaptured &&
  content?.hardLink !== undefined &&
  older !== undefined &&
  sameBytes(content.sha256, older.sha256) &&
  sameMetadata(content, older);

/** The revision to which an undo has gone back with this one; undefined for any other revision. */
export function undoToOf(info: RevisionInfo): number | undefined {
  const label = info.record.labels[UNDO_TO] ?? "";
  if (isOutside(info) || !/^\d+$/.test(label)) return undefined;
  const target = Number(label);
  // Any caller can set the label, so check that the revision really restored `target` or has no content. Otherwise new
  // content could be mistaken for an undo, and a later undo would overwrite it.
  const isUndo = !info.sha256 || (target > 0 && changeOf(info.record, info.path)?.sourceRevision === target);
  return isUndo && target < info.revision ? target : undefined;
}

async function revisionOf(info: RevisionInfo, cause: Cause, moveEnds: MoveEndFinder): Promise<UndoRevision> {
  const { revision, kind, operation, record } = info;
  const isSelected = isCaused(info, cause);
  const { movedFrom, movedTo } = isSelected ? await moveEnds.of(info) : ({} as MoveEnds);
  const directory = kind.endsWith("_DIRECTORY") ? changeOf(record, info.path) : undefined;
  // Read `directoryBefore` for changes of any kind, since a large transaction can replace a directory with a file.
  const before = isOutside(info) ? undefined : changeOf(record, info.path)?.directoryBefore;
  const caller = record.labels.agent ? `agent=${record.labels.agent}` : record.identity || "another caller";
  return {
    revision,
    kind,
    deed: record.labels[TREE_JOB_LABEL] ?? operation,
    move: (movedFrom ?? movedTo) && { movedFrom, movedTo },
    held: heldFrom(info),
    isSelected,
    author: isOutside(info) ? "another program" : caller,
    isCaptured: info.isCaptured,
    isMinor: info.isMinor,
    inode: changeOf(record, info.path)?.inode,
    recordedMs: record.timeMs,
    mtimeNs: directory?.mtimeNs || undefined,
    undoTo: undoToOf(info),
    mode: before && directory ? directory.directoryMode : directory?.directoryMode || undefined,
    before: before && { mode: before.mode, rights: storedRights(before.rights) },
    rights: storedRights(directory?.directoryRights),
  };
}

/**
 * The revisions of one path that an undo needs, newest first. The undo's *cause* is the job, operation, capture, or
 * caller and labels whose changes it reverts, and those changes are *selected*. The list reaches back to the state
 * before them.
 */
export class UndoHistory {
  private constructor(private readonly revisions: ReadonlyMap<number, UndoRevision>) {}

  /** `newest` is what `Revisions.newestOf` has found of the path. */
  static async read(
    { revisions, journals }: RestoreDependencies,
    path: FilePath,
    cause: Cause,
    newest?: readonly Head[],
  ): Promise<UndoHistory> {
    const moveEnds = new MoveEndFinder(journals, revisions);
    const found = new Map<number, UndoRevision>();
    let expected = 0;
    let hasSelected = false;
    let newer: RevisionInfo | undefined;
    for await (const info of revisions.backFrom(path, newest)) {
      const each =
        info.kind === "LOST"
          ? removed(info.revision, "is lost")
          : wasDropped(info)
            ? removed(info.revision, "was dropped to make room")
            : await revisionOf(info, cause, moveEnds);
      if (each.revision < expected) found.set(expected, removed(expected));
      else if (newer && addsOnlyHardLink(newer, info))
        found.set(newer.revision, { ...found.get(newer.revision)!, isMinor: true });
      newer = info;
      found.set(each.revision, each);
      expected = each.revision - 1;
      // The changes of one job or operation are consecutive, so stop at the first unselected revision before them.
      // Changes selected by caller or labels may be scattered, so only their age ends the search.
      if (cause.by === "labels" ? isTooOld(info, cause) : !each.isSelected && (hasSelected || isTooOld(info, cause)))
        return new UndoHistory(found);
      hasSelected ||= each.isSelected;
    }
    if (expected > 0) found.set(expected, removed(expected));
    return new UndoHistory(found);
  }

  /** As `read` for a batch. A path whose history cannot be read is missing, and `read` then throws its error. */
  static async readAll(dependencies: RestoreDependencies, paths: readonly FilePath[], cause: Cause) {
    const wantsBase = (head: Head) => !isTooOld(head, cause);
    const newest = await asHint(dependencies.revisions.newestOf(paths, wantsBase));
    const histories = new Map<FilePath, UndoHistory | undefined>();
    await eachOf(paths, BATCH, async (path) =>
      histories.set(path, await asHint(UndoHistory.read(dependencies, path, cause, newest?.get(path)))),
    );
    return histories;
  }

  get head(): UndoRevision | undefined {
    return this.revisions.values().next().value;
  }

  get hasSelected(): boolean {
    return [...this.revisions.values()].some(({ isSelected }) => isSelected);
  }

  /**
   * Whether the path has selected revisions, but the undo skips them all as minor (see `isPassed`). A minor revision is
   * one that a capture made only for details such as an mtime or a hard link.
   */
  get hasOnlyMinor(): boolean {
    return this.hasSelected && [...this.revisions.values()].every((each) => !each.isSelected || this.isPassed(each));
  }

  /** A directory's mtime before the selected changes. Undefined if it is unknown, or if other changes have followed. */
  get directoryTimeBefore(): bigint | undefined {
    // A call that only sets the rights of a directory leaves its time.
    const mayDate = ({ kind, before, isCaptured }: UndoRevision) => kind !== "MAKE_DIRECTORY" || !before || isCaptured;
    const oldest = this.head?.isSelected && this.selected.findLast(mayDate);
    if (!oldest) return undefined;
    if (oldest.isCaptured) return this.before(oldest)?.mtimeNs;
    return oldest.kind === "REMOVE_DIRECTORY" ? oldest.mtimeNs : undefined;
  }

  /** Undefined for the first revision of the path. */
  before({ revision }: UndoRevision): UndoRevision | undefined {
    return this.revisions.get(revision - 1);
  }

  /** The first revision after `change` that is not minor. */
  after({ revision }: UndoRevision): UndoRevision | undefined {
    for (let next = revision + 1; next <= (this.head?.revision ?? 0); next++) {
      const found = this.revisions.get(next);
      if (found && !found.isMinor) return found;
    }
    return undefined;
  }

  /** What the path held right before a change. */
  heldBefore(change: UndoRevision): PastContent {
    return this.before(change)?.held ?? NOTHING;
  }

  /** The changes of the cause, newest first, including those that are already undone. */
  get selected(): UndoRevision[] {
    return [...this.revisions.values()].filter(({ isSelected }) => isSelected);
  }

  /**
   * Maps each change of a *visit* to the number of that visit's first revision. A visit is a run of selected changes in
   * effect that begins at an empty path and leaves it empty, as the use of a temporary name does. There is nothing to
   * take back at this path, whatever came before or after.
   *
   * An undo of an older change of the path goes back past a visit, whose moves may have stayed. So a visit that is
   * wholly out of effect counts, too.
   */
  visits(): Map<UndoRevision, number> {
    const visits = new Map<UndoRevision, number>();
    const inEffect = new Set(this.inEffect());
    const all = [...this.revisions.values()];
    const passed = all.map((each) => (inEffect.has(each) || each.undoTo !== undefined ? undefined : each));
    let run: UndoRevision[] = [];
    for (const each of [...inEffect, undefined, ...passed]) {
      if (!each?.isSelected) run = [];
      else if (each.held.is === "nothing") run = [each];
      else if (run.length > 0) run.push(each);
      if (!each || run.length < 2 || each.before || this.heldBefore(each).is !== "nothing") continue;
      for (const change of run) visits.set(change, each.revision);
      run = [];
    }
    return visits;
  }

  /**
   * Yields the changes that are still in effect, newest first. An earlier undo and the changes that it reverted are
   * both omitted. So repeating an undo finds nothing to do. And if A and then B changed a file, undoing B makes A's
   * change the newest again, so that it can be undone too.
   */
  *inEffect(): Generator<UndoRevision> {
    let newest = Number.POSITIVE_INFINITY;
    for (const each of this.revisions.values()) {
      if (each.revision > newest || this.isPassed(each)) continue;
      const target = this.undoneTo(each);
      if (target === undefined) yield each;
      else newest = target;
    }
  }

  /**
   * Whether the undo skips this revision because it is minor. A minor revision that is not selected is always skipped,
   * so it never blocks an undo. A selected one is reverted only if it changed the mtime or made a hard link.
   */
  private isPassed(each: UndoRevision): boolean {
    const timeOf = (held: PastContent) => (held.is === "content" ? held.source.mtimeNs : undefined);
    if (!each.isMinor) return false;
    return !(each.isSelected && (timeOf(each.held) !== timeOf(this.heldBefore(each)) || this.isJoined(each)));
  }

  /**
   * Whether this revision turned the path into a hard link to a different inode. False for a path that kept its inode
   * and merely gained a link.
   */
  private isJoined(each: UndoRevision): boolean {
    const isLinked = each.held.is === "content" && each.held.source.hardLinkId !== undefined;
    return isLinked && each.inode !== (this.before(each)?.inode ?? each.inode);
  }

  /** The revision to which an undo went back. Undefined if `each` is to be treated as an ordinary change. */
  private undoneTo(each: UndoRevision): number | undefined {
    const { undoTo, isSelected } = each;
    if (undoTo === undefined || !isSelected) return undoTo;
    // `each` was made by an earlier undo, and is itself selected for this undo. If the changes that it reverted are
    // selected too, both cancel out, and nothing needs to be done for them. Otherwise treat `each` as an ordinary
    // change to revert.
    const undone = this.revisions.get(undoTo + 1);
    return undone !== each && undone?.isSelected ? undoTo : undefined;
  }
}
