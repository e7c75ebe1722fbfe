import { create } from "@bufbuild/protobuf";
import { type Duration, durationMs, timestampFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "#gen/lock_service_pb.js";
import type { Config } from "../../config/config.js";
import { LimitExceededError } from "../../errors/index.js";
import type { HeldLock } from "../../locks/client-locks/client-locks.js";
import type { LockRecord } from "../../locks/client-locks/record.js";
import type { Owner } from "../../locks/leases/entry.js";
import type { LockRow } from "../../locks/leases/server.js";
import type { Target } from "../../locks/leases/target.js";
import { type FilePath, isWithin, treesAbove } from "../../model/paths/path.js";
import { canonicalDirectory, refuse } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";

const SCOPES: Record<Target["scope"], v1.LockScope> = { path: v1.LockScope.PATH, subtree: v1.LockScope.SUBTREE };
const MODES: Record<Target["mode"], v1.LockMode> = {
  exclusive: v1.LockMode.EXCLUSIVE,
  shared: v1.LockMode.SHARED,
};

/** Reads the targets of a lock. Throws INVALID_ARGUMENT when two of them overlap. */
export function fromTargets(targets: readonly v1.LockTarget[], limits: Config): Target[] {
  const { lockTargetsMax, lockPathBytesMax } = limits;
  if (targets.length === 0) refuse("targets", "must have at least one target");
  if (targets.length > lockTargetsMax) refuse("targets", `must have at most ${lockTargetsMax} targets`);
  const found = targets.map(fromTarget);
  const bytes = found.reduce((sum, { path }) => sum + Buffer.byteLength(path), 0);
  if (bytes > lockPathBytesMax)
    throw new LimitExceededError({ field: "targets", limit: `${lockPathBytesMax} bytes of paths` });
  checkOverlaps(found);
  return found;
}

function fromTarget({ path, scope, mode }: v1.LockTarget, at: number): Target {
  const field = `targets[${at}]`;
  if (!(scope in v1.LockScope)) refuse(`${field}.scope`, "is a value that this server does not know");
  if (!(mode in v1.LockMode)) refuse(`${field}.mode`, "is a value that this server does not know");
  const isSubtree = scope === v1.LockScope.SUBTREE;
  if (path === "" && !isSubtree) refuse(`${field}.path`, "is the root, which can be locked only with scope SUBTREE");
  return {
    path: canonicalDirectory(path, `${field}.path`),
    scope: isSubtree ? "subtree" : "path",
    mode: mode === v1.LockMode.SHARED ? "shared" : "exclusive",
  };
}

/**
 * Throws if two targets overlap. It looks up each target's ancestors in a map, because comparing all pairs would be too
 * slow for many targets.
 */
function checkOverlaps(targets: readonly Target[]): void {
  const scopes = new Map<string, Target["scope"]>();
  for (const [at, { path, scope }] of targets.entries()) {
    if (scopes.has(path)) refuse(`targets[${at}]`, "is given twice");
    scopes.set(path, scope);
  }
  for (const [at, { path }] of targets.entries())
    for (const above of treesAbove(path))
      if (scopes.get(above) === "subtree") refuse(`targets[${at}]`, "lies below another target, which covers it");
}

/** Parses a lock's time to live. Unset or zero gives the server's default, and a value above the maximum is clamped. */
export function fromTtl(ttl: Duration | undefined, { lockTtlMs, lockTtlMsMax }: Config, field = "ttl"): number {
  if (!ttl) return lockTtlMs;
  if (ttl.seconds < 0n || ttl.nanos < 0) refuse(field, "must not be negative");
  const ttlMs = durationMs(ttl);
  return ttl.seconds === 0n && ttl.nanos === 0 ? lockTtlMs : Math.min(Math.max(1, Math.ceil(ttlMs)), lockTtlMsMax);
}

/**
 * Validates a text that is displayed to people. It must have no control characters, and at most `lengthMax` characters.
 */
export function checkName(text: string, lengthMax: number, field: string): string {
  if (text.length > lengthMax) refuse(field, `must have at most ${lengthMax} characters`);
  if (/\p{Cc}/u.test(text)) refuse(field, "must not have control characters");
  return text;
}

/**
 * The most bytes of paths that a response lists for one lock, and for one waiter. A transaction may lock more paths
 * than that; the rest are only counted.
 */
const LOCK_PATHS_BYTES_MAX = 2 * 1024 * 1024;
const WAITER_PATHS_BYTES_MAX = 1024 * 1024;

/** Converts the leading `targets` whose paths fit into `bytesMax` bytes, and counts the omitted targets. */
function firstOf<T>(targets: readonly Target[], bytesMax: number, toMessage: (target: Target, at: number) => T) {
  let left = bytesMax;
  const end = targets.findIndex(({ path }) => {
    left -= Buffer.byteLength(path);
    return left < 0;
  });
  const reported = end < 0 ? targets : targets.slice(0, end);
  return { targets: reported.map(toMessage), targetsLeftOut: targets.length - reported.length };
}

export const toTarget = ({ path, scope, mode }: Target): v1.LockTarget =>
  create(v1.LockTargetSchema, { path, scope: SCOPES[scope], mode: MODES[mode] });

export const toOwner = ({ name, incarnation, operation, traceId }: Owner, operationId = operation): v1.LockOwner =>
  create(v1.LockOwnerSchema, { name, incarnation, operationId, traceId });

/** Converts a lock that a client has just acquired or renewed to its API message. */
export const toHeldLock = (volume: string, { record, remainingMs }: HeldLock): v1.Lock =>
  toLock(volume, { entry: record.entry, state: "holding", remainingMs }, record);

/**
 * Converts an entry of the lock table to its API message. The entry is a lock that a client acquired, or a lease that a
 * replica took for a change. Only a client's lock has a `record`, its file on the volume. `operation` is the id of the
 * operation that runs under the lock.
 */
export function toLock(
  volume: string,
  { entry, remainingMs }: LockRow,
  record: LockRecord | undefined,
  { operation, waiters = 0 }: { operation?: string | undefined; waiters?: number } = {},
): v1.Lock {
  const { id, targets, owner } = entry;
  return create(v1.LockSchema, {
    lockId: id,
    volume,
    ...firstOf(targets, LOCK_PATHS_BYTES_MAX, (target, at) => ({
      target: toTarget(target),
      fencingToken: BigInt(record?.tokens[at] ?? 0),
    })),
    owner: { ...toOwner(owner, operation ?? owner.operation), identity: record?.identity ?? "" },
    clientLock: owner.isClientLock,
    priority: owner.priority,
    acquireTime: timestampFromMs(record?.acquireTimeMs ?? owner.sinceMs),
    expireTime: timestampFromMs(Math.round(Date.now() + remainingMs)),
    remaining: toDuration(remainingMs),
    waiters,
    labels: { ...record?.labels },
  });
}

export const toWaiter = (volume: string, { entry }: LockRow, position: number): v1.LockWaiter =>
  create(v1.LockWaiterSchema, {
    waiterId: entry.id,
    volume,
    ...firstOf(entry.targets, WAITER_PATHS_BYTES_MAX, toTarget),
    owner: toOwner(entry.owner),
    priority: entry.owner.priority,
    waitStartTime: timestampFromMs(entry.owner.sinceMs),
    position,
  });

/** Whether a target covers, or lies at or below, `path`. */
const touches = (targets: readonly Target[], path: FilePath | ""): boolean =>
  targets.some(({ path: theirs, scope }) => isWithin(theirs, path) || (scope === "subtree" && isWithin(path, theirs)));

/** Whether a listing or a watch of `path` includes this lock. */
export function includesLock({ entry }: LockRow, path: FilePath | "", clientLocksOnly: boolean): boolean {
  return touches(entry.targets, path) && (entry.owner.isClientLock || !clientLocksOnly);
}
