/**
 * Encodes the entries of head tables, the sorted tables that map each path to its newest packed change. The type
 * "nothing" is a deleted path, and "forgotten" is a path whose whole history was removed. docs/internals/head-tables.md
 * has the byte layout.
 */
import { entriesOf } from "../../index/redis/entries.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { ETAG_OF_STAT, leavesNothing, type OperationRecord, type PathChange } from "../../model/record.js";
import { type HeadEntry, NEVER_MS } from "../../storage/journal/packed.js";

/** The stored number of a type is its index here. */
const TYPES = ["forgotten", "nothing", "file", "directory", "link"] as const;
/** Flag bits in the type byte. */
const CHANGING = 0x20;
const LINKED = 0x40;
const UNSTEADY = 0x80;
const FIXED_BYTES = 74;
const DIGEST_BYTES = 32;
const NS = 1_000_000_000n;
const NO_DIGEST = new Uint8Array();

/** An entry as a table holds it. Merges move rows without decoding them. */
export interface HeadRow {
  /** One character for each byte of the path in UTF-8, so that keys compare as those bytes do. */
  readonly key: string;
  readonly value: Buffer;
}

export const headKeyOf = (path: string): string =>
  Buffer.byteLength(path) === path.length ? path : Buffer.from(path).toString("latin1");

export const pathOfKey = (key: string): FilePath =>
  (Buffer.byteLength(key) === key.length ? key : Buffer.from(key, "latin1").toString()) as FilePath;

export const byKey = (left: Pick<HeadRow, "key">, right: Pick<HeadRow, "key">): number =>
  left.key < right.key ? -1 : Number(left.key > right.key);

export const isForgotten = ({ value }: HeadRow): boolean => value[0] === 0;
/** Whether the path is deleted or forgotten. */
export const isTombstone = ({ value }: HeadRow): boolean => value[0]! <= 1;
export const dueMsOf = ({ value }: HeadRow): number => value.readDoubleLE(1);
export const revisionOf = ({ value }: HeadRow): number => value.readDoubleLE(9);

export const timeMsOf = ({ value }: HeadRow): number => value.readDoubleLE(17);
export const operationOf = ({ value }: HeadRow): OperationId =>
  value.toString("latin1", FIXED_BYTES, FIXED_BYTES + value[73]!) as OperationId;

export function toRow(entry: HeadEntry, allocate: (sizeBytes: number) => Buffer = Buffer.allocUnsafe): HeadRow {
  const { operation, sha256 } = entry;
  const etag = entry.etag === ETAG_OF_STAT ? "" : (entry.etag ?? "");
  const etagAt = FIXED_BYTES + operation.length + sha256.length;
  const value = allocate(etagAt + etag.length);
  const bits = (entry.wasChanging ? CHANGING : 0) | (entry.isLinked ? LINKED : 0) | (entry.isUnsteady ? UNSTEADY : 0);
  value.writeUInt8(TYPES.indexOf(entry.type) | bits, 0);
  value.writeDoubleLE(entry.dueMs, 1);
  value.writeDoubleLE(entry.revision, 9);
  value.writeDoubleLE(entry.timeMs, 17);
  value.writeDoubleLE(entry.timeMs - entry.firstTimeMs, 25);
  value.writeDoubleLE(entry.sizeBytes, 33);
  value.writeBigUInt64LE(entry.inode, 41);
  writeTime(value, entry.mtimeNs, 49, entry.etag === ETAG_OF_STAT);
  writeTime(value, entry.ctimeNs, 61, entry.ctimeNs > 0n && !entry.mayLackXattrs);
  value.writeUInt8(operation.length, 73);
  value.write(operation, FIXED_BYTES, "latin1");
  value.set(sha256, FIXED_BYTES + operation.length);
  if (etag) value.write(etag, etagAt, "latin1");
  return { key: headKeyOf(entry.path), value };
}

/** Gives a row another commit time, in place. The time of an outside change that it has found stays. */
export function redate({ value }: HeadRow, timeMs: number): void {
  const earlierMs = value.readDoubleLE(25);
  if (earlierMs !== 0) value.writeDoubleLE(timeMs - (value.readDoubleLE(17) - earlierMs), 25);
  value.writeDoubleLE(timeMs, 17);
}

export function fromRow({ key, value }: HeadRow): HeadEntry {
  const bits = value.readUInt8(0);
  const type = TYPES[bits & ~(CHANGING | LINKED | UNSTEADY)];
  if (!type) throw new RangeError(`a head table has the type ${value[0]}, which this version does not know`);
  const digestAt = FIXED_BYTES + value.readUInt8(73);
  const etagAt = digestAt + DIGEST_BYTES;
  const timeMs = value.readDoubleLE(17);
  const ctimeNs = readTime(value, 61);
  const entry: { -readonly [Name in keyof HeadEntry]: HeadEntry[Name] } = {
    path: pathOfKey(key),
    type,
    dueMs: value.readDoubleLE(1),
    revision: value.readDoubleLE(9),
    timeMs,
    firstTimeMs: timeMs - value.readDoubleLE(25),
    sizeBytes: value.readDoubleLE(33),
    inode: value.readBigUInt64LE(41),
    mtimeNs: readTime(value, 49),
    ctimeNs,
    operation: value.toString("latin1", FIXED_BYTES, digestAt) as OperationId,
    // A copy: a view would keep the whole block in memory.
    sha256: new Uint8Array(value.subarray(digestAt, etagAt)),
  };
  if (bits & CHANGING) entry.wasChanging = true;
  if (bits & LINKED) entry.isLinked = true;
  if (bits & UNSTEADY) entry.isUnsteady = true;
  if (ctimeNs > 0n && value.readInt32LE(69) < 1e9) entry.mayLackXattrs = true;
  if (value.readInt32LE(57) >= 1e9) entry.etag = ETAG_OF_STAT;
  else if (value.length > etagAt) entry.etag = value.toString("latin1", etagAt);
  return entry;
}

/**
 * Writes seconds and nanoseconds separately, since file times can overflow 64 bits of nanoseconds.
 *
 * `isMarked` hides a flag in the time: 5.2 s is written as 4 s and 1,200,000,000 ns. `toRow` sets it on the ctime to
 * say that `mayLackXattrs` is false, and on the mtime for ETAG_OF_STAT. A stored table may have no marked times.
 */
function writeTime(value: Buffer, timeNs: bigint, at: number, isMarked = false): void {
  // The division rounds towards zero, which leaves negative nanoseconds before 1970.
  const seconds = timeNs / NS - (isMarked ? (timeNs % NS < 0n ? 2n : 1n) : 0n);
  value.writeBigInt64LE(seconds, at);
  value.writeInt32LE(Number(timeNs - seconds * NS), at + 8);
}

const readTime = (value: Buffer, at: number): bigint =>
  value.readBigInt64LE(at) * NS + BigInt(value.readInt32LE(at + 8));

/**
 * The entry for a record with one change. `dueMs` is the time of the path's next retention check. That is at once, or
 * never if the path has at most two revisions, since retention always keeps two (H3).
 */
export function entryOf(record: OperationRecord): HeadEntry {
  const change = record.changes[0] as PathChange;
  const { path, revision, content, inode, mtimeNs, external, captured } = change;
  const { operation, timeMs } = record;
  return {
    path,
    type: content ? (content.link ? "link" : "file") : leavesNothing(change) ? "nothing" : "directory",
    dueMs: revision > 2 ? 0 : NEVER_MS,
    revision,
    timeMs,
    firstTimeMs: external || captured ? (entriesOf(record, change)[0]?.timeMs ?? timeMs) : timeMs,
    sizeBytes: content?.sizeBytes ?? 0,
    inode,
    mtimeNs,
    ctimeNs: captured?.ctimeNs ?? 0n,
    operation,
    sha256: content?.sha256 ?? NO_DIGEST,
    ...(captured?.ctimeNs && !(content ?? change.directoryRights)?.systemXattrs ? { mayLackXattrs: true } : undefined),
    ...(content?.hardLink !== undefined && { isLinked: true }),
    ...(content?.isUnsteady && { isUnsteady: true }),
    ...(content?.isUnsteady && captured && !captured.isMinor && { wasChanging: true }),
    ...(captured?.etag !== undefined && { etag: captured.etag }),
  };
}

/**
 * The newer of two entries of one path, when table order cannot decide; `kept` on a tie. Revisions restart at 1 after a
 * path is forgotten, so a "forgotten" entry is compared by time.
 */
export function laterOf(kept: HeadEntry | undefined, other: HeadEntry): HeadEntry {
  if (!kept) return other;
  if (other.type === "forgotten") return other.timeMs >= kept.timeMs ? other : kept;
  if (kept.type === "forgotten") return other.timeMs > kept.timeMs ? other : kept;
  return other.revision > kept.revision ? other : kept;
}
