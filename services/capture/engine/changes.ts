/** Builds the records that a capture stores for the paths that differ from their newest revisions. */

import { hasExtendedAttributes, metadataOf, NO_ATTRIBUTES } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import { linkContent } from "../../model/link.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import { timeAfter } from "../../storage/protocol/clock.js";
import { outsideEtagOf, storedEtagOf } from "../../storage/protocol/heads.js";
import type { Missing, ScannedEntry } from "../../volume/scan/scanner.js";
import type { Volume } from "../../volume/volume.js";
import { parentsFor } from "../../write/pipeline/parent-rights.js";
import { hasLostHead, type Item } from "./item.js";
import type { CaptureRequest } from "./outcome.js";
import type { Walked } from "./walk.js";

const NO_BYTES = new Uint8Array();
/** The length of a kernel clock tick. File timestamps may lag the real time by this much. */
const TICK_NS = 10_000_000n;

/** The content of a file or link; undefined for a directory. A file's body is inline if its bytes were read. */
export function contentOf({ probed, hardLink }: Item): Content | undefined {
  if (probed?.is !== "entry") return undefined;
  const { stat, extended, sha256, bytes, isUnsteady } = probed;
  if (stat.type === "directory") return undefined;
  const { sizeBytes, owner } = stat;
  if (!sha256) return linkContent(bytes as Uint8Array, owner, extended);
  const body = bytes ? { inline: bytes } : { object: "" };
  return {
    sha256,
    sizeBytes,
    ...metadataOf(stat, hasExtendedAttributes(extended) ? extended : NO_ATTRIBUTES),
    body,
    ...(isUnsteady && { isUnsteady }),
    ...(hardLink !== undefined && { hardLink }),
  };
}

/**
 * `PathChange.parents` for the changes of a capture: only the directories above its tree. Those in the tree get
 * revisions of their own.
 */
export const parentsOfTree = (volume: Volume, { tree }: CaptureRequest): Promise<Uint8Array | undefined> =>
  parentsFor(tree as FilePath, (directory) => volume.accessOf(directory));

/** Builds the change record for an item whose verdict is "differs". */
export function capturedChangeOf(
  item: Item,
  epoch: number,
  content: Content | undefined,
  parents?: Uint8Array,
): PathChange {
  const { path, head } = item;
  const probed = item.probed as ScannedEntry | Missing;
  const entry = probed.is === "entry" ? probed : undefined;
  const gone = head?.type === "directory" ? "REMOVE_DIRECTORY" : "DELETE";
  const baseRevision = head?.revision ?? 0;
  const isStoredAgain =
    content && (item.record?.change.isLost || (hasLostHead(item) && sameBytes(head!.sha256, content.sha256)));
  const etag = content && entry && keptEtagOf(item, entry, content);
  return {
    path,
    kind: content ? "WRITE" : entry ? "MAKE_DIRECTORY" : gone,
    epoch,
    baseOperation: head?.operation ?? NO_OPERATION,
    baseRevision,
    external: undefined,
    revision: baseRevision + 1,
    content,
    createOnly: false,
    inode: entry?.stat.inode ?? 0n,
    mtimeNs: entry?.stat.mtimeNs ?? 0n,
    sourceRevision: 0,
    backupRevision: head?.type === "file" || head?.type === "link" ? baseRevision : 0,
    directoryMode: entry?.rights ? entry.stat.mode : 0,
    directoryRights: entry?.rights,
    ...(parents && { parents }),
    ...(isStoredAgain && { isStoredAgain }),
    captured: {
      sinceMs: sinceMsOf(item, probed),
      ctimeNs: provingCtimeNs(item),
      ...(item.isMinor && { isMinor: true }),
      ...(etag && { etag }),
    },
  };
}

/** The etag that readers have got for the entry. Undefined after a fuzzy read, whose bytes no reader may have seen. */
function keptEtagOf(item: Item, { stat, isUnsteady }: ScannedEntry, { sizeBytes }: Content): string | undefined {
  if (isUnsteady && !item.etagOfHead) return undefined;
  const etag = item.etagOfHead ?? outsideEtagOf(stat, hasLostHead(item) ? undefined : item.head);
  return storedEtagOf(etag, { inode: stat.inode, sizeBytes, mtimeNs: stat.mtimeNs });
}

/**
 * Returns the ctime to store, by which a later capture can recognize the entry as unchanged. Returns 0 if the ctime
 * does not fit into 64 bits, or is so recent that another write could leave it the same.
 */
export function provingCtimeNs({ probed, isSettled }: Item): bigint {
  const ctimeNs = probed?.is === "entry" && isSettled ? probed.stat.ctimeNs : 0n;
  return BigInt.asIntN(64, ctimeNs) === ctimeNs ? ctimeNs : 0n;
}

/** Returns the time since which the path has certainly been in the captured state, or 0 if that time is unknown. */
function sinceMsOf({ head, walked }: Item, probed: ScannedEntry | Missing): number {
  const ownNs = probed.is === "entry" ? probed.stat.ctimeNs : probed.sinceNs;
  const arrivedNs = arrivalNs(walked?.parent);
  const sinceMs = Math.max(Number(ownNs / 1_000_000n), Number(arrivedNs / 1_000_000n));
  if (!head) return Math.max(0, sinceMs);
  const afterMs = timeAfter(sinceMs, [head.timeMs]);
  return afterMs > head.timeMs ? afterMs : 0;
}

/**
 * Returns the latest time at which `directory` or an ancestor may have been renamed to its present path, or 0. Renaming
 * `old/` to `new/` does not change the ctime of `new/file`, so that ctime alone would date the path too early.
 *
 * Only a directory that is not in the history can have been renamed. A rename is assumed in two cases: its parent is in
 * the history, or its timestamps suggest a rename.
 */
function arrivalNs(directory: Walked | undefined): bigint {
  const { stat, parent, isKnown } = directory ?? {};
  if (!stat || !parent) return 0n;
  const aboveNs = arrivalNs(parent);
  const seemsMoved = stat.ctimeNs !== stat.mtimeNs && (parent.stat?.mtimeNs ?? stat.ctimeNs) + TICK_NS >= stat.ctimeNs;
  const hasArrived = !isKnown && (parent.isKnown || seemsMoved);
  return hasArrived && stat.ctimeNs > aboveNs ? stat.ctimeNs : aboveNs;
}

/**
 * Builds the operation record for captured changes. It has no request id for deduplicating retries, because a capture
 * is idempotent: a repeat finds no differences.
 */
export function captureRecordOf(
  operation: OperationId,
  { identity = "", labels = {}, mark: traceId = "" }: CaptureRequest,
  nowMs: number,
  items: readonly Item[],
  changes: readonly PathChange[],
): OperationRecord {
  const timeMs = timeAfter(
    nowMs,
    items.flatMap(({ head }) => head?.timeMs ?? []),
  );
  return { operation, requestId: "", identity, requestSha256: NO_BYTES, timeMs, changes, labels, traceId };
}
