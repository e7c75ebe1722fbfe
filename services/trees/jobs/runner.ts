import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { SafeOperationError } from "../../errors/index.js";
import { FRUITLESS_MAX, type JobState, SupersededError, takenOver } from "../../jobs/job.js";
import { storedError } from "../../jobs/stored-error.js";
import { endedUnder } from "../../locks/client-locks/ended.js";
import { leaseTrees, type TreeLease } from "../../locks/leases/tree-lease.js";
import type { TreeIntent } from "../../model/large-change.js";
import { isLockOver, mayPassAfterMs } from "../../restore/restoring.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { orFromReserve } from "../../volume/spending.js";
import { assertPublished } from "../../write/pipeline/published.js";
import { Batch } from "./batch.js";
import { OtherContentError } from "./copies.js";
import type { TreeJobDependencies } from "./dependencies.js";
import { JOB_LABEL, rightsOf, type TreeJob, TreeJobError, type TreeJobView, treesOf } from "./job.js";
import { TreeJobRecorder } from "./recorder.js";
import { isCounted, remainderOf } from "./remainder.js";

/** How often a runner looks for a cancellation and asks the policies. */
const TICK_MS = 250;
/** How long a job waits for a lock, the volume or Redis. One that has changed something should not be left half done. */
const PATIENCE_MS = { fresh: 30_000, begun: 600_000 };
const RETRY_MS = 1_000;
/** How often in a row another program may spoil a batch by changing the tree since it was listed. */
const CONFLICTS_MAX = 3;
const CONFLICTS = ["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND", "DIRECTORY_NOT_EMPTY"];
const STEPS_IN_TURN = 2_000;

/**
 * Runs one tree job in this replica:
 *
 *     take over   an entry names this incarnation; only one replica can write it
 *     settle      the request id of the pending batch tells whether that has committed
 *     count       under the lease of its trees, a walk finds the total and what would stop the job
 *     batches     an entry announces each, a large transaction carries it out, and an entry counts it
 *     end         an entry has the final state
 *
 * After an obstacle it begins again at `settle`, as a later runner does, and walks what is left of the source.
 */
export class TreeJobRunner {
  readonly job: TreeJob;
  readonly recorder: TreeJobRecorder;
  /** Aborted by a cancellation, or by a failure of the tick. It ends the batch under way, which a drain does not. */
  private readonly halt = new AbortController();
  private readonly stop: AbortSignal;
  private isCancelled = false;
  /** The pending batch has committed, and no entry says so yet. */
  private isCommitted = false;
  /** How many entries of that batch lack their owner. */
  private unowned = 0;

  constructor(
    private readonly dependencies: TreeJobDependencies,
    { job, status }: TreeJobView,
    private readonly draining: AbortSignal,
  ) {
    this.job = job;
    this.recorder = new TreeJobRecorder(dependencies.jobs, job, status);
    this.stop = AbortSignal.any([draining, this.halt.signal]);
  }

  cancel(): void {
    this.isCancelled = true;
    this.halt.abort(new TreeJobError(this.job.id, "CANCELLED", "The job was cancelled."));
  }

  /** Resolves when the job has ended, and rejects when it has to be taken up again. */
  async run(): Promise<void> {
    const { recorder, job, dependencies } = this;
    const { id } = dependencies.incarnation;
    if (recorder.status.runner !== id) await orFromReserve(() => recorder.flush(takenOver(recorder.status, id)));
    const over = new AbortController();
    const ticking = this.tick(over.signal);
    // At once, since the batch under way may outlast the drain.
    const handOver = () => void recorder.flush({ isHandedOver: true }).catch(() => undefined);
    if (this.draining.aborted) handOver();
    else this.draining.addEventListener("abort", handOver, { signal: over.signal });
    let state: JobState = "SUCCEEDED";
    let failure: unknown;
    try {
      await this.workPatiently();
    } catch (error) {
      failure = this.halt.signal.aborted ? this.halt.signal.reason : error;
      if (this.draining.aborted || error instanceof SupersededError) throw error;
      // The batch may have committed although its call failed.
      const isDone = await this.settle().catch(() => false);
      if (!isDone) state = this.isCancelled ? "CANCELLED" : "FAILED";
    } finally {
      over.abort();
      await ticking;
    }
    const error = state === "FAILED" ? storedError(failure) : undefined;
    const counts = this.counts();
    // The tree may have shrunk since it was counted.
    const progress = { ...counts, ...(state === "SUCCEEDED" && { entriesTotal: counts.entriesDone }), state };
    // Callers must hear of the end also on a full volume.
    const end = { endTimeMs: Date.now(), error, pending: undefined };
    await orFromReserve(() => recorder.flush(end, { ...progress, counting: false }));
    if (error) dependencies.warn("a tree job failed", job.id, failure);
  }

  private async tick(over: AbortSignal): Promise<void> {
    while (await sleep(TICK_MS, true, { signal: over }).catch(() => false)) await this.checkWanted();
  }

  /** Halts the job when a caller has cancelled it, or its own caller has lost the rights for it. */
  private async checkWanted(): Promise<void> {
    const { job, dependencies, halt } = this;
    if (halt.signal.aborted) return;
    try {
      for (const [action, tree] of rightsOf(job.request)) dependencies.rights.demand(job, action, tree, true);
    } catch (error) {
      return halt.abort(error);
    }
    // The work itself meets a volume that does not answer.
    if (await dependencies.jobs.isCancelled(job).catch(() => false)) this.cancel();
  }

  private async workPatiently(): Promise<void> {
    const { recorder } = this;
    for (let stuck = { batches: -1, sinceMs: 0, conflicts: 0 }; ; ) {
      try {
        return await this.work();
      } catch (cause) {
        if (this.stop.aborted || cause instanceof SupersededError || cause instanceof OtherContentError) throw cause;
        const { batchesDone: batches } = recorder.progress;
        if (batches > stuck.batches) stuck = { batches, sinceMs: performance.now(), conflicts: 0 };
        const error = toClientError(cause);
        if (error instanceof SafeOperationError && CONFLICTS.includes(error.reason)) {
          if (++stuck.conflicts === CONFLICTS_MAX) throw error;
          continue;
        }
        const isBegun = batches > 0 || recorder.status.takeovers > 0;
        const isOver = performance.now() - stuck.sinceMs > PATIENCE_MS[isBegun ? "begun" : "fresh"];
        if (isOver || !mayPass(error)) throw error;
        await sleep(RETRY_MS, undefined, { signal: this.stop });
      }
    }
  }

  private async work(): Promise<void> {
    const { recorder, job, dependencies } = this;
    if (await this.settle()) return;
    if (recorder.status.fruitless > FRUITLESS_MAX) {
      const sentence =
        "Two replicas in a row died before they got further with this job, so it may be the cause. See their logs, and lower treeBatchEntriesMax.";
      throw new TreeJobError(job.id, "UNAVAILABLE", sentence);
    }
    await this.assertWanted();
    using lease = await this.lease();
    if (recorder.progress.counting) await this.count();
    const { volume, limits } = dependencies;
    for await (const batch of Batch.cut(volume, job.request, this.remainder(), limits.treeBatchEntriesMax)) {
      const { intents, entries, isLast } = batch;
      if (intents.length === 0) continue;
      await this.assertWanted();
      await recorder.flush({ pending: { attempt: recorder.status.entry, entries, isLast } });
      await this.commit(intents, lease);
    }
  }

  private async assertWanted(): Promise<void> {
    await this.checkWanted();
    this.stop.throwIfAborted();
  }

  /** Other changes in the trees come before the job or after it. */
  private async lease(): Promise<TreeLease> {
    const { leases, clientLocks, limits } = this.dependencies;
    const { request, traceId } = this.job;
    const { lockId, path, identity, priority } = request;
    const lock = lockId && (await clientLocks.using(lockId, path, identity)).entry;
    const wanted = { waitMs: limits.lockWaitMs, priority, traceId, signal: this.stop, lock };
    return await leaseTrees(leases, treesOf(request), wanted).catch((error: unknown) => {
      throw endedUnder(lockId, error, path);
    });
  }

  private async *remainder() {
    const { request } = this.job;
    const mayMerge = request.merge === true || this.recorder.progress.batchesDone > 0;
    let steps = 0;
    for await (const step of remainderOf(this.dependencies.volume, request, mayMerge)) {
      this.stop.throwIfAborted();
      if (++steps % STEPS_IN_TURN === 0) await nextTurn();
      if (step.kind !== "copied") yield step;
    }
  }

  private async count(): Promise<void> {
    let entriesTotal = 0;
    for await (const step of this.remainder()) entriesTotal += Number(isCounted(this.job.request, step));
    await this.recorder.flush({ fruitless: 0 }, { counting: false, entriesTotal });
  }

  /** The same for every attempt at the next batch, so only one of them commits (I5). */
  private get requestId(): string {
    return `${JOB_LABEL}/${this.job.id}/${this.recorder.progress.batchesDone}`;
  }

  /** Counts and publishes the pending batch if it has committed. Returns whether that was the last one. */
  private async settle(): Promise<boolean> {
    const { pending } = this.recorder.status;
    const request = { identity: this.job.request.identity, requestId: this.requestId, isRepeatable: true };
    if (!pending || !(await this.dependencies.large.earlier(request))) return false;
    await this.commit([], undefined);
    return pending.isLast;
  }

  /** Carries out the pending batch. Without a lease it only repeats the request of one that has committed. */
  private async commit(intents: readonly TreeIntent[], standing: TreeLease | undefined): Promise<void> {
    const { job, requestId, recorder } = this;
    const { submit, rights, limits, aborting } = this.dependencies;
    const { identity, labels, priority, lockId } = job.request;
    const linkRights = {
      mayAdminister: () => rights.allows(job, "administer", ""),
      mayReadAll: (path: string) => rights.allows(job, "read", path, true),
    };
    const finished = await submit({
      ...{ intents: [], large: { intents }, asked: [recorder.status.pending?.attempt], requestId, validateOnly: false },
      ...{ identity, labels: { ...labels, [JOB_LABEL]: job.id }, priority, traceId: job.traceId, linkRights },
      ...{ standing, underLock: lockId, lockWaitMs: limits.lockWaitMs },
      signal: standing ? AbortSignal.any([aborting, this.halt.signal]) : aborting,
    });
    this.isCommitted = true;
    this.unowned = finished.receipt.unowned?.size ?? 0;
    assertPublished(finished);
    // The last batch stays pending until the end: a later runner must not walk what others have put there since.
    if (recorder.status.pending?.isLast) return;
    await recorder.flush({ pending: undefined, fruitless: 0 }, this.counts());
    this.isCommitted = false;
  }

  private counts() {
    const { progress, pending } = this.recorder.status;
    const entriesDone = progress.entriesDone + (this.isCommitted ? (pending?.entries ?? 0) : 0);
    const batchesDone = progress.batchesDone + Number(this.isCommitted);
    const ownersNotKept = (progress.ownersNotKept ?? 0) + (this.isCommitted ? this.unowned : 0);
    return { entriesDone, batchesDone, ownersNotKept, entriesTotal: Math.max(progress.entriesTotal, entriesDone) };
  }
}

/** A lease that the job has lost is taken again. A client's lock is not. */
const mayPass = (error: unknown): boolean =>
  mayPassAfterMs(error) !== undefined ||
  (error instanceof SafeOperationError &&
    !isLockOver(error) &&
    ["LOCK_LOST", "OUTCOME_UNKNOWN"].includes(error.reason));
