import { randomUUID } from "node:crypto";
import { types } from "node:util";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import type { CallOptions } from "./call-options.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import {
  OverwritePolicy,
  RecoveryService,
  type RestoreItem,
  type RestoreProgress,
  type StartRestoreRequest,
  StartRestoreRequestSchema,
  type WatchRestoreResponse,
} from "./gen/safefile/v1/recovery_service_pb.js";
import { type AsOf, checkAsOf } from "./point.js";
import { checkDryRun, guard } from "./refusal.js";

const POLICIES = {
  always: OverwritePolicy.ALWAYS,
  never: OverwritePolicy.NEVER,
  "if-changed": OverwritePolicy.IF_CHANGED,
  "if-newer": OverwritePolicy.IF_NEWER,
} as const;

export interface RestoreOptions extends CallOptions {
  /** Restore everything at and below the path. */
  readonly tree?: boolean;
  /** Let the service set `tree` if the path is or was a directory. */
  readonly treeIfDirectory?: boolean;
  /** The state to go back to: as of a time, right after an operation, or a snapshot. */
  readonly asOf: AsOf;
  /** What to do with files that exist. Default: "always", which replaces them. */
  readonly overwrite?: keyof typeof POLICIES;
  /** Let other callers change the tree meanwhile. Files that they change are left alone and reported. */
  readonly allowWriters?: boolean;
  /**
   * Normally a restore backs up the files that it replaces. If the volume is too full for that, this option permanently
   * discards what other programs wrote after `asOf`. Progress messages list the discarded content in `dropped`. Needs
   * the permission `administer`. To lose nothing, save what a dry run lists, and call `startPlan` with `unsavedPaths`.
   */
  readonly makeRoom?: boolean;
  readonly include?: readonly string[];
  readonly exclude?: readonly string[];
  /** Delete files that did not exist at that time. A file that may have existed is left alone and reported. */
  readonly deleteExtra?: boolean;
  /**
   * With the good state of an alarm as `asOf`: take back the damage, also in newer files, and keep the work since. Files
   * in doubt are left alone and reported.
   */
  readonly rescue?: boolean;
  /**
   * With a time as `asOf`: the deleted directory is to come back as a whole. If captures have split its deletion, the job
   * is not complete, and `finishRestore` adds the next part.
   */
  readonly undelete?: boolean;
  /** Give the files the modification times they had. */
  readonly keepTimes?: boolean;
  /** Restore to this path and leave the original one alone. */
  readonly targetPath?: string;
  readonly dryRun?: boolean;
  /** A lock of the caller under which the job acts. The job fails if the lock ends while the job is still running. */
  readonly lockId?: string;
  readonly requestId?: string;
  readonly priority?: number;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface PlanOptions extends CallOptions, Pick<RestoreOptions, "requestId" | "lockId"> {
  /**
   * For a caller that has saved the plan's `dropped` contents: the live files that it could not read with their listed
   * `etag`. The job does not drop these.
   */
  readonly unsavedPaths?: readonly string[];
}

export interface WatchOptions extends Pick<CallOptions, "signal"> {
  /** The `cursor` of the last event seen. Default: from the beginning. */
  readonly cursor?: string;
}

export interface WatchRestoreOptions extends WatchOptions {
  /** Asks only for the items that have an error or a note. */
  readonly notableOnly?: boolean;
}

export interface RestoreWaitOptions extends CallOptions {
  /**
   * Called with each progress of the job, also the last. For a bar, use `filesProcessed` or `bytesProcessed`. While
   * `counting`, only `filesExamined` moves, and while `queued` nothing does.
   */
  readonly onProgress?: (progress: RestoreProgress) => void | Promise<void>;
  /** Called for each path with an error or a note, which includes all that failed or were left alone. */
  readonly onItem?: (item: RestoreItem) => void | Promise<void>;
}

/**
 * The changes to take back. `identity` names a caller as its revisions do, or is "anonymous". The span begins at `since`
 * and ends before `until`. With `lastOnly`, only the newest such change of each path.
 */
export type UndoChanges =
  | { readonly restoreId: string }
  | { readonly operationId: string }
  | ({ readonly until?: Date; readonly lastOnly?: boolean } & (
      | { readonly identity: string; readonly since: Date; readonly labels?: Readonly<Record<string, string>> }
      | { readonly labels: Readonly<Record<string, string>>; readonly since?: Date }
    ));

export type UndoOptions = CallOptions &
  Pick<RestoreOptions, "include" | "exclude" | "keepTimes" | "dryRun" | "lockId" | "requestId" | "priority" | "labels">;

export type Point = MessageInitShape<typeof StartRestoreRequestSchema>["point"];

export function pointOf(asOf: RestoreOptions["asOf"]) {
  checkAsOf(asOf);
  return types.isDate(asOf)
    ? { case: "asOfTime" as const, value: timestampFromDate(asOf) }
    : "snapshot" in asOf
      ? { case: "asOfSnapshot" as const, value: asOf.snapshot }
      : { case: "asOfOperation" as const, value: asOf.operation };
}

/** Converts the `overwrite` option. An unknown name throws, because it would otherwise act as the default, "always". */
export function policyOf(overwrite: keyof typeof POLICIES = "always"): OverwritePolicy {
  if (Object.hasOwn(POLICIES, overwrite)) return POLICIES[overwrite];
  throw new RangeError(`overwrite must be one of ${Object.keys(POLICIES).join(", ")}`);
}

export function restoreRequest(
  path: string,
  volume: string,
  point: Point,
  options: Omit<RestoreOptions, "asOf"> & PlanOptions,
  { locks, umask = 0 }: Channel,
): StartRestoreRequest {
  checkDryRun(options, "dryRun");
  return create(StartRestoreRequestSchema, {
    volume,
    path,
    tree: options.tree ?? false,
    treeIfDirectory: options.treeIfDirectory ?? false,
    point,
    overwritePolicy: policyOf(options.overwrite),
    allowWriters: options.allowWriters ?? false,
    makeRoom: options.makeRoom ?? options.unsavedPaths !== undefined,
    unsavedPaths: [...(options.unsavedPaths ?? [])],
    include: [...(options.include ?? [])],
    exclude: [...(options.exclude ?? [])],
    deleteExtra: options.deleteExtra ?? false,
    rescue: options.rescue ?? false,
    undelete: options.undelete ?? false,
    keepTimes: options.keepTimes ?? false,
    targetPath: options.targetPath ?? "",
    dryRun: options.dryRun ?? false,
    requestId: guard("request_id", options.requestId) ?? randomUUID(),
    lockId: guard("lock_id", options.lockId) ?? "",
    fencingLockIds: locks.fencingLockIds,
    umask,
    priority: options.priority ?? 0,
    labels: { ...options.labels },
  });
}

/** Yields the events of a restore until it ends. After a broken connection it resumes after the last event seen. */
export async function* watchRestore(
  channel: Channel,
  restoreId: string,
  { cursor: from = "", notableOnly = false, signal }: WatchRestoreOptions,
): AsyncGenerator<WatchRestoreResponse> {
  const request = (cursor: string) => ({ restoreId, cursor, notableOnly });
  const positionOf = (event: WatchRestoreResponse) => event.cursor;
  const followed = { method: RecoveryService.method.watchRestore, from, request, positionOf };
  yield* follow(channel, followed, signal);
}
