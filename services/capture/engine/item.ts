/** One path on its way through a comparison. */
import type { FilePath } from "../../model/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { obstacleAndRemedyOf, obstacleOf } from "../../storage/protocol/client-error.js";
import type { Head } from "../../storage/protocol/heads.js";
import type { UnpublishedError } from "../../storage/protocol/unpublished.js";
import type { ProbeResult } from "../../volume/scan/scanner.js";
import type { Stat } from "../../volume/volume.js";
import type { CaptureDifference, LeftOutEntry } from "./difference.js";
import type { Walked } from "./walk.js";

/**
 * What is known of a path.
 *
 *     open        the head tables do not prove that the live entry is the head
 *     same        it is the head, or the path holds nothing and its head says so
 *     touched     it is the head, by a look at its bytes and attributes. The head tables can learn its present times
 *     differs     it needs a revision. With `isMinor` only for its time, hard links or unrecorded attributes
 *     left out    it cannot be read
 */
export type ItemVerdict = "open" | "same" | "touched" | "differs" | "left out";

export interface Item {
  readonly key: string;
  readonly path: FilePath;
  /** Undefined if no listing had the name. */
  readonly walked: Walked | undefined;
  verdict: ItemVerdict;
  /** Always read before `probed`, so the live state is no older than this head. */
  head: HeadEntry | undefined;
  /** The record of `head`, if that was needed. */
  record?: Head | undefined;
  /** Whether the head tables may be behind. The baton then names the head. */
  isHot: boolean;
  probed?: ProbeResult | undefined;
  /** Whether every change since the look gives the entry a later change time. */
  isSettled?: boolean;
  isMinor?: boolean;
  /** For the content of the new revision. */
  hardLink?: bigint | undefined;
  leftOut?: LeftOutEntry | undefined;
}

const TYPES = { file: "file", directory: "directory", link: "symlink" } as const;

/** The type of the entry that a head has left; undefined for nothing. */
export const typeOfHead = (head: HeadEntry | undefined): (typeof TYPES)[keyof typeof TYPES] | undefined =>
  head && TYPES[head.type as keyof typeof TYPES];

/** Whether the head tables prove that an entry is its head. Only the kernel sets a change time. */
export const isProven = (head: HeadEntry | undefined, stat: Stat | undefined): boolean =>
  head !== undefined &&
  head.ctimeNs === stat?.ctimeNs &&
  head.ctimeNs !== 0n &&
  head.inode === stat.inode &&
  head.mtimeNs === stat.mtimeNs &&
  typeOfHead(head) === stat.type &&
  (stat.type !== "file" || head.sizeBytes === stat.sizeBytes);

/**
 * Whether a proven head may still lack the hard links of a file, or the time of a directory. Without the feature
 * `exact-trees`, a capture has noted new times only in the head tables.
 */
const mayLackDetails = (head: HeadEntry, { type, links, mtimeNs }: Stat): boolean =>
  type === "directory"
    ? Number(mtimeNs / 1_000_000n) > head.firstTimeMs
    : type === "file" && links > 1 && !head.isLinked;

/** Whether the head tables prove that an entry needs no revision. */
export const needsNoProbe = (head: HeadEntry | undefined, stat: Stat | undefined): boolean =>
  isProven(head, stat) && !head!.mayLackXattrs && !mayLackDetails(head!, stat!);

/** A huge sparse file is worth its digest if it has a history, or is the very path of the capture. */
export const mayLeaveSparse = ({ head, path }: Item, tree: string): boolean => head?.type !== "file" && path !== tree;

export function leaveOut(item: Item, reason: "locked" | "changing" | "withheld", why: string): void {
  item.verdict = "left out";
  item.leftOut = { state: "left out", path: item.path, reason, why, position: item.key };
}

/** The live entry is older than its head, and must not become its successor. */
export function leaveUnpublished(item: Item, error: UnpublishedError | undefined): void {
  // The caller need not have the right to read the path with the obstacle, if that is another one.
  const more =
    error?.paths[0] === item.path
      ? obstacleAndRemedyOf(error).replace(/\.$/, "")
      : `${error ? `${obstacleOf(error.cause).obstacle} ` : ""}\`safefile health\` says where, and what ends that`;
  leaveOut(item, "locked", `waits for a committed change that cannot be published. ${more}`);
}

/** Undefined for a path that holds nothing, as its head says. */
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
