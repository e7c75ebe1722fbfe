import { randomUUID } from "node:crypto";
import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { type CallOptions, type ChangeOptions, mutationOptions } from "./call-options.js";
import { type Change, present } from "./change.js";
import type { UploadSource } from "./chunks.js";
import type { Download } from "./download.js";
import { follow } from "./follow.js";
import type { MutationResult, Revision } from "./gen/safefile/v1/common_pb.js";
import * as v1 from "./gen/safefile/v1/recovery_service_pb.js";
import type {
  ApplyRetentionOptions,
  DiffOptions,
  ExportOptions,
  PinOptions,
  PolicyFields,
  PurgeOptions,
  RestoresOptions,
  RollbackOptions,
  SetRetentionOptions,
  UndeleteOptions,
  VerifyMirrorOptions,
  VerifyOptions,
} from "./history-options.js";
import { type ImportOptions, type ImportSettings, importTree } from "./import-tree.js";
import { pages } from "./pages.js";
import { checkPointKeys } from "./point.js";
import { checkDryRun } from "./refusal.js";
import {
  type PlanOptions,
  type Point,
  pointOf,
  type RestoreOptions,
  type RestoreWaitOptions,
  restoreRequest,
  type UndoChanges,
  type UndoOptions,
  type WatchRestoreOptions,
  watchRestore,
} from "./restore.js";
import { restoreError } from "./restore-error.js";
import { SafefileError } from "./safefile-error.js";

/** The RPC descriptors. This is a function, so that the CLI does not build them at startup unless it needs them. */
const methods = () => v1.RecoveryService.method;
/** The default deadline of maintenance calls, such as retention or an index rebuild. They read the whole history. */
const MAINTENANCE_DEADLINE_MS = 60 * 60_000;

/** What one call needs of the client. */
export interface Calling extends ImportSettings {
  readonly change: Change;
  open(path: string, start: () => Parameters<typeof Download.open>[0], skipsDigest?: boolean): Promise<Download>;
}

/** The part of SafefileClient that is about revisions, retention, restore jobs and archives. */
export abstract class HistoryCalls {
  abstract call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    options?: CallOptions,
  ): Promise<MessageShape<O>>;

  protected abstract calling(options: ChangeOptions): Calling;

  /** Describes one revision. Revision 0 is the newest. */
  async getRevision(path: string, revision: number | bigint, options: CallOptions = {}): Promise<Revision> {
    const request = { volume: this.calling(options).volume, path, revision: BigInt(revision) };
    return present((await this.call(methods().getRevision, request, options)).revision);
  }

  /** Compares two revisions, or one with the live file, as a unified diff. By default it shows the last change. */
  async diff(path: string, options: DiffOptions = {}): Promise<v1.DiffRevisionsResponse> {
    checkPointKeys(options, "use history.diff");
    const { base = 0, basePath = "", target = 0, contextLines } = options;
    const { volume } = this.calling(options);
    const request = {
      volume,
      path,
      basePath,
      baseRevision: BigInt(base),
      targetRevision: BigInt(target),
      contextLines,
    };
    return await this.call(methods().diffRevisions, request, options);
  }

  /** Brings a deleted file back, as a new revision. Fails with ALREADY_EXISTS when something is at the path. */
  async undelete(path: string, options: UndeleteOptions = {}): Promise<MutationResult> {
    checkPointKeys(options, "use runRestore");
    const fields = { path, revision: BigInt(options.revision ?? 0) };
    const { change } = this.calling(options);
    return present((await change(methods().undeleteFile, options, (carried) => ({ ...carried, ...fields }))).result);
  }

  /** Protects a revision from retention. */
  pin(path: string, revision: number | bigint, options: PinOptions = {}): Promise<Revision> {
    return this.#pin({ path, revision: BigInt(revision), pinned: true }, options);
  }

  /** Leaves a pinned revision to retention again. */
  unpin(path: string, revision: number | bigint, options: PinOptions = {}): Promise<Revision> {
    return this.#pin({ path, revision: BigInt(revision), pinned: false }, options);
  }

  async #pin(fields: { path: string; revision: bigint; pinned: boolean }, options: PinOptions): Promise<Revision> {
    // Other mutations use the helper `Calling.change`, which attaches the `lockId` of an enclosing `withLock` block.
    // The service rejects a pin request with a `lockId`, so build the request here.
    const { channel, volume, answerMsMax: deadlineMs } = this.calling(options);
    const request = {
      volume,
      options: mutationOptions({ ...options, fencingLockIds: channel.locks.fencingLockIds }),
      ...fields,
    };
    const context = { deadlineMs, signal: options.signal, requestId: request.options.requestId };
    return present((await channel.unary(methods().pinRevision, request, context)).revision);
  }

  /** The retention policies of the volume, sorted by path. */
  async getRetention(options: CallOptions = {}): Promise<v1.RetentionPolicy[]> {
    return (await this.call(methods().getRetention, { volume: this.calling(options).volume }, options)).policies;
  }

  /** Sets the retention policies of some paths, and returns all policies. */
  async setRetention(
    policies: readonly PolicyFields[],
    options: SetRetentionOptions = {},
  ): Promise<v1.RetentionPolicy[]> {
    checkDryRun(options);
    const { volume } = this.calling(options);
    const request = { volume, policies: [...policies], removePaths: [...(options.removePaths ?? [])] };
    return (await this.call(methods().setRetention, request, options)).policies;
  }

  /** Removes the revisions that the policies do not keep, for good. The default deadline is an hour. */
  async applyRetention(options: ApplyRetentionOptions = {}): Promise<v1.ApplyRetentionResponse> {
    checkDryRun(options, "dryRun");
    const { path, dryRun, trustClock, policies = [], deadlineMs = MAINTENANCE_DEADLINE_MS } = options;
    const { volume } = this.calling(options);
    const request = { volume, path, dryRun, trustClock, policies: [...policies], requestId: randomUUID() };
    return this.call(methods().applyRetention, request, { ...options, deadlineMs });
  }

  /**
   * Permanently erases the revisions of a path from the store. The content survives in pinned revisions, in copies at
   * other paths, and in the newest revision of an existing file. So check `complete` in the answer. The default
   * deadline is an hour.
   */
  async purge(path: string, options: PurgeOptions = {}): Promise<v1.PurgeRevisionsResponse> {
    checkDryRun(options, "dryRun");
    const {
      revision = 0,
      recursive,
      keepLive,
      rewriteSnapshots,
      dryRun,
      progressId,
      deadlineMs = MAINTENANCE_DEADLINE_MS,
    } = options;
    const { volume } = this.calling(options);
    const request = {
      volume,
      path,
      revision: BigInt(revision),
      recursive,
      keepLive,
      rewriteSnapshots,
      dryRun,
      progressId,
    };
    return this.call(methods().purgeRevisions, request, { ...options, deadlineMs });
  }

  /**
   * Compares the store with its digests, and yields progress, findings and at last the summary. After a broken
   * connection it fails; call again with `resume`.
   */
  verifyStore(options: VerifyOptions = {}): AsyncGenerator<v1.VerifyStoreResponse> {
    const { path, dryRun, resume, bytesPerSecond = 0, signal } = options;
    const { channel, volume } = this.calling(options);
    const request = () => ({ volume, path, dryRun, resume, bytesPerSecond: BigInt(bytesPerSecond) });
    return follow(channel, { method: methods().verifyStore, from: "", request, positionOf: () => undefined }, signal);
  }

  /** Returns the status of the mirror, the second copy of the history, including its lag. */
  async getMirror(options: CallOptions = {}): Promise<v1.Mirror> {
    return present((await this.call(methods().getMirror, { volume: this.calling(options).volume }, options)).mirror);
  }

  /** Resolves when all that was acknowledged before the call is in the mirror. The default deadline is an hour. */
  async waitForMirror(options: CallOptions = {}): Promise<v1.Mirror> {
    const { deadlineMs = MAINTENANCE_DEADLINE_MS } = options;
    const request = { volume: this.calling(options).volume };
    return present((await this.call(methods().waitForMirror, request, { ...options, deadlineMs })).mirror);
  }

  /** Reads the mirror back against its digests, and yields progress, findings and at last the summary. */
  verifyMirror(options: VerifyMirrorOptions = {}): AsyncGenerator<v1.VerifyMirrorResponse> {
    const { allStates, dryRun, signal } = options;
    const { channel, volume } = this.calling(options);
    const request = () => ({ volume, allStates, dryRun });
    return follow(channel, { method: methods().verifyMirror, from: "", request, positionOf: () => undefined }, signal);
  }

  /**
   * The mirror also keeps earlier versions of the history. This permanently removes all but the current version. The
   * default deadline is an hour.
   */
  async pruneMirror(options: CallOptions = {}): Promise<v1.PruneMirrorResponse> {
    checkDryRun(options);
    const { deadlineMs = MAINTENANCE_DEADLINE_MS } = options;
    return this.call(methods().pruneMirror, { volume: this.calling(options).volume }, { ...options, deadlineMs });
  }

  /** Makes the content of an earlier revision the live file, as a new revision. */
  async rollback(path: string, revision: number | bigint, options: RollbackOptions = {}): Promise<MutationResult> {
    const { result } = await this.calling(options).change(methods().rollbackFile, options, (carried) => ({
      ...carried,
      path,
      revision: BigInt(revision),
      keepTimes: options.keepTimes ?? false,
    }));
    return present(result);
  }

  /** Restores a file or a tree, and waits for the end. Throws JOB_INCOMPLETE unless all of it is restored. */
  async runRestore(path: string, options: RestoreOptions & RestoreWaitOptions): Promise<v1.Restore> {
    const lockId = this.#lockFor(options.targetPath || path, options);
    return this.waitForRestore((await this.startRestore(path, { ...options, lockId })).restoreId, options);
  }

  /** Takes changes back as `undo` does, and waits for the end. Throws JOB_INCOMPLETE unless all are taken back. */
  async runUndo(
    path: string,
    changes: UndoChanges,
    options: UndoOptions & RestoreWaitOptions = {},
  ): Promise<v1.Restore> {
    const lockId = this.#lockFor(path, options);
    return this.waitForRestore((await this.undo(path, changes, { ...options, lockId })).restoreId, options);
  }

  /**
   * Returns the `lockId` for a job: the one in `options`, or else that of an enclosing `withLock` block. Only methods
   * that wait for the job use this. A job that is merely started could outlive the block, and would lose the lock.
   */
  #lockFor(path: string, options: UndoOptions): string | undefined {
    const { channel, volume } = this.calling(options);
    return channel.locks.fencing({ volume, paths: [path] }, options.lockId).lockId;
  }

  /**
   * Waits for the end of a restore, undo or import. Throws JOB_INCOMPLETE if the job did not do all its work. After any
   * other error, and after an abort, the job keeps running. A SafefileError then has the job's id in `metadata.job_id`.
   */
  async waitForRestore(restoreId: string, options: RestoreWaitOptions = {}): Promise<v1.Restore> {
    let restore: v1.Restore;
    try {
      for await (const { event } of this.watchRestore(restoreId, { signal: options.signal, notableOnly: true })) {
        if (event.case === "progress") await options.onProgress?.(event.value);
        if (event.case === "item" && (event.value.error || event.value.note)) await options.onItem?.(event.value);
      }
      restore = await this.getRestore(restoreId, options);
    } catch (error) {
      // Watching the job has failed, but the job itself may have changed files and may still run. So report the outcome
      // as UNKNOWN.
      throw error instanceof SafefileError
        ? error.with({ outcome: "UNKNOWN", metadata: { job_id: restoreId } })
        : error;
    }
    const incomplete = restoreError(restoreId, present(restore.progress));
    if (incomplete) throw incomplete;
    return restore;
  }

  /** Starts a restore of a file or a tree. Returns its id at once; `watchRestore` follows it. */
  startRestore(path: string, options: RestoreOptions): Promise<v1.StartRestoreResponse> {
    return this.#start(path, pointOf(options?.asOf), options);
  }

  /**
   * Starts a job that takes back a restore, an import, an operation, or the changes of one caller or with some
   * labels, at and below the path; "" is the whole volume. Files that were changed afterwards are left alone and
   * reported.
   */
  undo(path: string, changes: UndoChanges, options: UndoOptions = {}): Promise<v1.StartRestoreResponse> {
    const sinceTime = "since" in changes && changes.since ? timestampFromDate(changes.since) : undefined;
    const untilTime = "until" in changes && changes.until ? timestampFromDate(changes.until) : undefined;
    const value = { ...changes, sinceTime, untilTime };
    return this.#start(path, { case: "undo", value }, { ...options, tree: true });
  }

  /** Starts a job that does exactly what the dry run with this id has listed. */
  startPlan(planId: string, options: PlanOptions = {}): Promise<v1.StartRestoreResponse> {
    return this.#start("", { case: "planId", value: planId }, options);
  }

  /** Starts a job that takes up what the `finishable` job with this id has left. */
  finishRestore(
    restoreId: string,
    options: CallOptions & Pick<RestoreOptions, "requestId" | "lockId" | "dryRun"> = {},
  ): Promise<v1.StartRestoreResponse> {
    return this.#start("", { case: "finishId", value: restoreId }, options);
  }

  async #start(path: string, point: Point, options: Omit<RestoreOptions, "asOf">): Promise<v1.StartRestoreResponse> {
    const { channel, volume, answerMsMax: deadlineMs } = this.calling(options);
    const request = restoreRequest(path, volume, point, options, channel);
    const context = { deadlineMs, signal: options.signal, requestId: request.requestId };
    return channel.unary(methods().startRestore, request, context);
  }

  /** Yields the events of a restore until it ends. After a broken connection it resumes, at any replica. */
  watchRestore(restoreId: string, options: WatchRestoreOptions = {}): AsyncGenerator<v1.WatchRestoreResponse> {
    return watchRestore(this.calling(options).channel, restoreId, options);
  }

  /** Rebuilds the index in Redis from the volume. */
  rebuildIndex(options: CallOptions = {}): Promise<v1.RebuildIndexResponse> {
    const request = { volume: this.calling(options).volume };
    return this.call(methods().rebuildIndex, request, { deadlineMs: MAINTENANCE_DEADLINE_MS, ...options });
  }

  /** The present state of a restore, undo or import. */
  async getRestore(restoreId: string, options: CallOptions = {}): Promise<v1.Restore> {
    return present((await this.call(methods().getRestore, { restoreId }, options)).restore);
  }

  /** The caller's restores, newest first, over all pages. */
  async *restores(options: RestoresOptions = {}): AsyncGenerator<v1.Restore> {
    const { activeOnly, pageSize } = options;
    const request = { volume: this.calling(options).volume, activeOnly, pageSize };
    const ask = (pageToken: string) => this.call(methods().listRestores, { ...request, pageToken }, options);
    for await (const page of pages(ask)) yield* page.restores;
  }

  /** Stops a restore once the files under way are done. Restored files stay restored. */
  async cancelRestore(restoreId: string, options: CallOptions = {}): Promise<v1.Restore> {
    return present((await this.call(methods().cancelRestore, { restoreId }, options)).restore);
  }

  /** Opens a file or a tree as a tar archive. It is complete only once the iteration has ended without an error. */
  async exportTree(path: string, options: ExportOptions = {}): Promise<Download> {
    const { asOf, include = [], exclude = [], allowIncomplete, skipDigests, skipDamaged } = options;
    checkPointKeys(options, "give asOf: a Date, { snapshot: NAME } or { operation: ID }", "asOf");
    const point = asOf && pointOf(asOf);
    const { channel, volume, open } = this.calling(options);
    const request = {
      volume,
      path,
      point,
      include: [...include],
      exclude: [...exclude],
      allowIncomplete,
      skipDigests,
      skipDamaged,
    };
    return open(path || ".", () => channel.serverStream(methods().exportTree, request), skipDigests);
  }

  /**
   * Sends a tar archive, to be unpacked in the directory `path`. Returns once the service has checked all of it and has
   * started the job that writes the files; `watchRestore` follows that job. The archive is sent once: after a failure,
   * call again with the same `requestId`.
   */
  importTree(path: string, archive: UploadSource, options: ImportOptions = {}): Promise<v1.ImportTreeResponse> {
    return importTree(path, archive, options, this.calling(options));
  }
}
