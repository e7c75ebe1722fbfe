/** An `Item` holds the state of one path while a capture compares the live entry with the path's history. */
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { obstacleAndRemedyOf, obstacleOf } from "../../storage/protocol/client-error.js";
import type { Head } from "../../storage/protocol/heads.js";
import type { UnpublishedError } from "../../storage/protocol/unpublished.js";
import type { ProbeResult } from "../../volume/scan/scanner.js";
import { isProven, typeOfHead } from "../../volume/unchanged.js";
import type { Stat } from "../../volume/volume.js";
import type { CaptureDifference, LeftOutEntry } from "./difference.js";
import type { Walked } from "./walk.js";

/**
 * How a live entry compares with its head, the newest revision of its path.
 *
 *     open        undecided: `stat` alone does not prove the entry unchanged
 *     same        unchanged, or absent both from the tree and according to the head
 *     touched     bytes and attributes match. Only the inode and times in the head tables need an update
 *     differs     needs a revision. With `isMinor`, only for its mtime, hard links or unrecorded attributes
 *     left out    cannot be captured
 */
export type ItemVerdict = "open" | "same" | "touched" | "differs" | "left out";

export interface Item {
  readonly key: string;
  readonly path: FilePath;
  /** The entry as the directory walk found it. Undefined if the path was in no directory listing. */
  readonly walked: Walked | undefined;
  verdict: ItemVerdict;
  /**
   * The path's newest revision. It is read before the live entry (`probed`), so the entry is no older than the head.
   */
  head: HeadEntry | undefined;
  /** The full record of `head`. It is loaded only when needed. */
  record?: Head | undefined;
  /**
   * Whether the path may have revisions that are not compacted yet. The head tables list only compacted revisions, so
   * the head of such a path must be found through its baton (ownership record).
   */
  isHot: boolean;
  /** The operation of a head that cannot be restored. An entry differs from that head, whatever it holds. */
  lostOperation?: OperationId | undefined;
  probed?: ProbeResult | undefined;
  /** Whether the ctime in `probed` is old enough that any later write must change it. */
  isSettled?: boolean;
  isMinor?: boolean;
  /** The etag of `head`, if the entry needs a revision although readers take it for that head. */
  etagOfHead?: string | undefined;
  /** The inode number to record for a file with several hard links. */
  hardLink?: bigint | undefined;
  leftOut?: LeftOutEntry | undefined;
}

/**
 * Whether an entry that passes `isProven` may still need a revision, because the history lacks a file's hard links or a
 * directory's current mtime. A stored head table may have the new timestamps of such a change although no revision
 * has them, so `isProven` cannot see the change.
 */
const mayLackDetails = (head: HeadEntry, { type, links, mtimeNs }: Stat): boolean =>
  type === "directory"
    ? Number(mtimeNs / 1_000_000n) > head.firstTimeMs
    : type === "file" && links > 1 && !head.isLinked;

/** Whether the head tables prove that an entry needs no revision. */
export const needsNoProbe = (head: HeadEntry | undefined, stat: Stat | undefined): boolean =>
  isProven(head, stat) && !head!.mayLackXattrs && !mayLackDetails(head!, stat!);

export const hasLostHead = ({ head, lostOperation }: Item): boolean =>
  head !== undefined && head.operation === lostOperation;

/**
 * Whether to skip this file if it is huge and sparse, since hashing it would take very long. A file is never skipped if
 * it already has a revision, or if the capture was requested for exactly this path.
 */
export const mayLeaveSparse = ({ head, path }: Item, tree: string): boolean => head?.type !== "file" && path !== tree;

export function leaveOut(item: Item, reason: "locked" | "changing" | "withheld", why: string): void {
  item.verdict = "left out";
  item.leftOut = { state: "left out", path: item.path, reason, why, position: item.key };
}

/**
 * Skips a path whose head is committed, but not yet written to the live tree. The live entry is older than the head, so
 * it must not become a new revision.
 */
export function leaveUnpublished(item: Item, error: UnpublishedError | undefined): void {
  // The error names the path that blocks the change. Show that path only if it is the item's own, because the caller
  // may have no permission to see other paths.
  const more =
    error?.paths[0] === item.path
      ? obstacleAndRemedyOf(error).replace(/\.$/, "")
      : `${error ? `${obstacleOf(error.cause).obstacle} ` : ""}\`safefile health\` says where, and what ends that`;
  leaveOut(item, "locked", `waits for a committed change that cannot be published. ${more}`);
}

/** Converts an item for reporting. Undefined for a path that is absent, and is already recorded as absent. */
export function differenceOf({
  key,
  path,
  walked,
  verdict,
  head,
  probed,
  leftOut,
  isMinor,
}: Item): CaptureDifference | undefined {
  if (verdict === "left out") return leftOut;
  const stat = probed ? (probed.is === "entry" ? probed.stat : undefined) : walked?.stat;
  const before = typeOfHead(head);
  const type = stat?.type ?? before;
  if (!type || type === "other") return undefined;
  const differs = !stat ? "deleted" : before ? "changed" : "new";
  const sizeBytes = type === "directory" ? 0 : (stat?.sizeBytes ?? head?.sizeBytes ?? 0);
  const state = verdict === "differs" && !isMinor ? differs : "unchanged";
  if (state === "unchanged" && !stat) return undefined;
  const isUnsteady = state !== "unchanged" && probed?.is === "entry" && probed.isUnsteady;
  return {
    state,
    path,
    type,
    sizeBytes,
    revision: head?.revision ?? 0,
    stat,
    position: key,
    ...(isUnsteady && { isUnsteady }),
  };
}
