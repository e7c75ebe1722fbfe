import { createHash } from "node:crypto";
import { type Duration, durationMs, type Timestamp } from "@bufbuild/protobuf/wkt";
import type * as v1 from "#gen/common_pb.js";
import type { Config } from "../../config/config.js";
import {
  ArgumentInvalidError,
  ChecksumMismatchError,
  PathInvalidError,
  VolumeUnknownError,
} from "../../errors/index.js";
import type { ModeOptions } from "../../model/attributes/umask.js";
import { sameBytes } from "../../model/content.js";
import type { LeaseId } from "../../model/operation.js";
import { FENCING_LOCKS_MAX, isConditional, type Precondition } from "../../model/operation-request.js";
import { type FilePath, problemOfPath, spellingOf } from "../../model/paths/path.js";
import {
  deepened,
  deflatedExclude,
  GITIGNORE,
  isPlainGlob,
  LINES_BYTES_MAX,
  parseExclude,
  plainExclude,
} from "../../model/patterns/exclude.js";
import { withoutLongLists } from "../../model/patterns/long-excludes.js";
import { contradictionIn } from "../../read/query/negated-globs.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";

// Each function here reads a field that several requests have. It throws INVALID_ARGUMENT for what the protos forbid.

/** The options of a change, checked. */
export interface Options extends ModeOptions {
  readonly requestId: string;
  readonly validateOnly: boolean;
  readonly precondition: Precondition;
  readonly lockWaitMs: number;
  readonly underLock: LeaseId | undefined;
  readonly fencingLocks: readonly LeaseId[];
  readonly releasableLocks: readonly LeaseId[];
  readonly priority: number;
  readonly labels: Readonly<Record<string, string>>;
}

const REQUEST_ID = /^[A-Za-z0-9._:-]{0,128}$/;
const LOCK_ID = /^[A-Za-z0-9._-]{1,64}$/;
const LABELS_MAX = 16;
const LABEL_KEY_MAX = 64;
const LABEL_VALUE_MAX = 256;

/** Reads MutationOptions. */
export function fromOptions(options: v1.MutationOptions | undefined, limits: Config): Options {
  return {
    requestId: checkRequestId(options?.requestId ?? "", "options.request_id"),
    validateOnly: options?.validateOnly ?? false,
    precondition: fromPrecondition(options?.precondition, "options.precondition"),
    lockWaitMs: checkLockWait(options?.lockWait, limits, "options.lock_wait"),
    underLock: readLockId(options?.lockId ?? "", "options.lock_id"),
    fencingLocks: readFencingLocks(options?.fencingLockIds ?? [], "options.fencing_lock_ids"),
    releasableLocks: readFencingLocks(options?.releasableLockIds ?? [], "options.releasable_lock_ids"),
    priority: checkPriority(options?.priority ?? 0, "options.priority"),
    labels: checkLabels(options?.labels ?? {}, "options.labels"),
    umask: readUmask(options?.umask, "options.umask"),
    keepRights: options?.keepRights ?? false,
  };
}

export function checkLockWait(wait: Duration | undefined, limits: Config, field: string): number {
  const lockWaitMs = wait ? durationMs(wait) : limits.lockWaitMs;
  // Check `nanos` too, because a tiny negative duration rounds to 0 ms.
  const isNegative = lockWaitMs < 0 || (wait?.nanos ?? 0) < 0;
  if (isNegative || lockWaitMs > limits.lockWaitMsMax) refuse(field, `must be from 0 to ${limits.lockWaitMsMax} ms`);
  return lockWaitMs;
}

export function readFencingLocks(lockIds: readonly string[], field: string): LeaseId[] {
  if (lockIds.length > FENCING_LOCKS_MAX) refuse(field, `may name at most ${FENCING_LOCKS_MAX} locks`);
  return lockIds.map((lockId) => checkLockId(lockId, field));
}

/** Checks the form of a lock's id, not whether the lock exists. */
export function checkLockId(lockId: string, field = "lock_id"): LeaseId {
  if (!LOCK_ID.test(lockId)) refuse(field, "is not the id of a lock");
  return lockId as LeaseId;
}

export function fromPrecondition(precondition: v1.Precondition | undefined, field: string): Precondition {
  const etag = precondition?.etag || undefined;
  const ifRevision = precondition?.ifRevision;
  if (etag !== undefined && !/^"[^"]{1,256}"$/.test(etag))
    refuse(`${field}.etag`, "must be an etag as the server gave it, with its quotes");
  return {
    etag,
    ifRevision: ifRevision === undefined ? undefined : checkPosition(ifRevision, `${field}.if_revision`),
  };
}

export const sha256Of = (bytes: Uint8Array): Buffer => createHash("sha256").update(bytes).digest();

export function checkRequestId(requestId: string, field: string): string {
  if (!REQUEST_ID.test(requestId)) refuse(field, "must be at most 128 characters out of A-Z a-z 0-9 . _ : and -");
  return requestId;
}

export function checkPriority(priority: number, field: string): number {
  if (Math.abs(priority) > 100) refuse(field, "must be from -100 to 100");
  return priority;
}

export function checkLabels(labels: Record<string, string>, field: string): Record<string, string> {
  const entries = Object.entries(labels);
  if (entries.length > LABELS_MAX) refuse(field, `must have at most ${LABELS_MAX} entries`);
  for (const [key, value] of entries) {
    if (key === "" || key.length > LABEL_KEY_MAX) refuse(field, `must have keys of 1 to ${LABEL_KEY_MAX} characters`);
    if (value.length > LABEL_VALUE_MAX) refuse(field, `must have values of at most ${LABEL_VALUE_MAX} characters`);
  }
  return labels;
}

export function checkMode(mode: number | undefined, field = "mode"): number | undefined {
  if (mode !== undefined && mode > 0o777) refuse(field, "must have permission bits only, 0 to 0777");
  return mode;
}

/** The owner's bits are dropped, because the replica needs its rights. */
export const readUmask = (umask: number | undefined, field: string): number => (checkMode(umask, field) ?? 0) & 0o077;

/** The range of a protobuf Timestamp, the years 1 to 9999, in seconds since 1970. */
export const SECONDS_MIN = -62_135_596_800n;
export const SECONDS_MAX = 253_402_300_799n;

/** The modification time for a file, in nanoseconds; undefined when none is given. */
export function checkUpdateTime(time: Timestamp | undefined, field = "update_time"): bigint | undefined {
  if (!time) return undefined;
  if (time.seconds < SECONDS_MIN || time.seconds > SECONDS_MAX) refuse(field, "must be from the year 1 to 9999");
  if (time.nanos < 0 || time.nanos > 999_999_999) refuse(field, "must have 0 to 999,999,999 nanoseconds");
  return time.seconds * 1_000_000_000n + BigInt(time.nanos);
}

/**
 * Checks the optional SHA-256 `wanted` from a request. Unless it is empty, it must have 32 bytes. If `found`, the
 * digest of the received content, is given, the two must also be equal.
 */
export function checkSha256(wanted: Uint8Array, found: Uint8Array | undefined, path: string, field = "sha256"): void {
  if (wanted.length === 0) return;
  if (wanted.length !== 32) refuse(field, "must be 32 bytes, or empty");
  if (found && !sameBytes(wanted, found)) throw new ChecksumMismatchError({ field, path });
}

export function checkVolume(wanted: string, served: string): void {
  if (wanted !== "" && wanted !== served) throw new VolumeUnknownError({ volume: wanted });
}

/**
 * Converts an int64 count or offset to a number. It clamps to the largest safe integer, which no real file size or
 * revision number reaches.
 */
export function checkPosition(value: bigint, field: string): number {
  if (value < 0n) refuse(field, "must not be negative");
  return Math.min(Number(value), Number.MAX_SAFE_INTEGER);
}

export function checkPageSize(pageSize: number): number {
  if (pageSize < 0) refuse("page_size", "must not be negative");
  return Math.min(pageSize || 100, 1000);
}

export function refuse(field: string, problem: string, lacks?: "content"): never {
  throw new ArgumentInvalidError({ field, problem, lacks });
}

/** Refuses a precondition on a directory, which has no etag and no revision to compare. */
export function refuseConditions(precondition: Precondition, field: string): void {
  if (isConditional(precondition)) refuse(field, "must be unset: a directory has no etag and no revision to compare");
}

/**
 * Checks that `text` is a path in canonical form, so that each file has exactly one path (I13). Any other form is
 * rejected, and never normalized.
 */
export function canonicalPath(text: string, field = "path"): FilePath {
  const problem = problemOfPath(text);
  if (problem) throw new PathInvalidError({ field, problem, spelling: spellingOf(text) });
  return text as FilePath;
}

/** As `canonicalPath`, with "" for the root of the volume. */
export const canonicalDirectory = (text: string, field = "path"): FilePath | "" =>
  text === "" ? "" : canonicalPath(text, field);

const GLOBS_MAX = 100;
const GLOB_LENGTH_MAX = 1024;
/** The total size of .gitignore patterns above which they are stored compressed. */
const GITIGNORE_BYTES_MAX = 16 * 1024;

/** Validates the number and the lengths of single patterns. */
export function checkLengths(globs: readonly string[], field: string): void {
  if (globs.length > GLOBS_MAX) refuse(field, `must have at most ${GLOBS_MAX} globs`);
  if (globs.some((glob) => glob === "" || glob.length > GLOB_LENGTH_MAX))
    refuse(field, `must have globs of 1 to ${GLOB_LENGTH_MAX} characters`);
}

/** Validates a list of include or exclude patterns. Returns them in their stored form, which may be compressed. */
export async function checkGlobs(globs: readonly string[], field: string): Promise<readonly string[]> {
  if (globs.length > GLOBS_MAX) refuse(field, `must have at most ${GLOBS_MAX} globs`);
  const bytesOf = (entries: readonly string[]): number => Buffer.byteLength(entries.join(""));
  const plain: string[] = [];
  const others: string[] = [];
  let linesBytes = 0;
  for (const entry of globs) {
    const { isGitignore, text } = parseExclude(entry);
    (isPlainGlob(entry) ? plain : others).push(plainExclude(entry));
    if (isGitignore) linesBytes += Buffer.byteLength(text);
    if (linesBytes > LINES_BYTES_MAX)
      refuse(field, `must have at most ${LINES_BYTES_MAX} bytes of patterns of a .gitignore`);
  }
  // Patterns are stored as plain text while they fit into `GITIGNORE_BYTES_MAX`, and compressed otherwise.
  const stored = globs.map(bytesOf(others) > GITIGNORE_BYTES_MAX ? deflatedExclude : plainExclude);
  if (bytesOf(withoutLongLists(stored)) - bytesOf(plain) > GITIGNORE_BYTES_MAX)
    refuse(field, `must have at most ${GITIGNORE_BYTES_MAX} bytes of globs that count from other trees`);
  const texts = [...plain, ...others].map(parseExclude).flatMap(({ isGitignore, text }) => (isGitignore ? [] : text));
  checkLengths(texts, field);
  await TreeGlobs.check(globs, field);
  return stored;
}

/** Validates the excludes of a request, and returns them in their stored form. */
export async function readExcludes(exclude: readonly string[]): Promise<readonly string[]> {
  const stored = (await checkGlobs(exclude, "exclude")).map(deepened);
  await refuseContradiction(stored);
  return stored;
}

/** Refuses excludes in their stored form that together leave out everything. */
async function refuseContradiction(exclude: readonly string[]): Promise<void> {
  const glob = await contradictionIn(exclude);
  if (glob !== undefined)
    refuse(
      "exclude",
      `has the glob ${JSON.stringify(glob)}, which makes no exception, and with the others leaves out everything. For exceptions, send the patterns as the lines of one entry that begins with ${GITIGNORE}`,
    );
}

export const readLockId = (lockId: string, field: string) => (lockId === "" ? undefined : checkLockId(lockId, field));
