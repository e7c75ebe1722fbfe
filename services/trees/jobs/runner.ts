import { SafeOperationError } from "../../errors/index.js";
import type { JobState } from "../../jobs/job.js";
import { locksOfJob } from "../../jobs/job.js";
import { jobLease } from "../../jobs/job-lease.js";
import { linkRightsOf } from "../../jobs/job-rights.js";
import { isLockOver, mayPassAfterMs } from "../../jobs/obstacles.js";
import { Recorder } from "../../jobs/recorder.js";
import { Runner, type Summary } from "../../jobs/runner.js";
import { TREE_JOB_LABEL } from "../../jobs/tree-job-label.js";
import type { TreeLease } from "../../locks/leases/tree-lease.js";
import { narrowedText } from "../../model/attributes/directory-access.js";
import type { LargeChange } from "../../model/large-change.js";
import type { FilePath } from "../../model/paths/path.js";
import { unknownKind } from "../../model/unknown-kind.js";
import { type StoredWarnings, Warnings } from "../../model/warnings.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { assertPublished } from "../../write/pipeline/published.js";
import { skipped } from "../expansion.js";
import { TreeJobBatch } from "./batch.js";
import { OtherContentError } from "./copies.js";
import type { TreeJobDependencies } from "./dependencies.js";
import { neededRightsOf, type TreeJobEntry, type TreeJobRequest, type TreeJobView, treesOfJob } from "./job.js";
import { isCounted, remainderOf, type TreeJobStep, targetOf } from "./remainder.js";

/**
 * How long a job retries while a lock, the volume or Redis is unavailable. A job that has begun to commit waits longer,
 * because giving up would leave the tree half changed.
 */
const PATIENCE_MS = { fresh: 30_000, begun: 600_000 };
const RETRY_MS = 1_000;
/** How many attempts in a row may fail because another program changed the tree after it was listed. */
const CONFLICTS_MAX = 3;
const CONFLICTS = ["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND", "DIRECTORY_NOT_EMPTY"];

/**
 * Moves, deletes or copies a tree as a series of large transactions (batches), under one lease on source and target.
 *
 * Invariant: each batch commits at most once, and is counted exactly once. A log entry announces the batch before it is
 * submitted, and its request id consists of the job's id and the batch number, so any runner can look up its outcome.
 *
 * - `settle` looks up the pending batch. If the last batch has committed, the job ends without a walk, and so leaves
 *   alone what others have put at the source since.
 * - `count` walks the trees once, to find the total and any error or client lock that would stop the job.
 * - Each batch is then announced, committed, and counted in the log.
 *
 * There is no stored plan. After a transient error or a takeover, the runner starts again at `settle` and walks the
 * live trees: a move or a deletion takes what is still at the source, and a copy what the target lacks.
 */
export class TreeJobRunner extends Runner<TreeJobRequest, TreeJobEntry> {
  /** How many attempts since the last committed batch have failed because another program changed the tree. */
  private conflicts = 0;
  /** True if the pending batch has committed, but the job's log does not record that yet. */
  private isCommitted = false;
  /** How many files and directories of the pending batch could not be given their intended owner. */
  private unowned = 0;
  private stripped = 0;
  private warnings: StoredWarnings | undefined;
  /** The earlier times of the source directories that span batches. They lie on one path, so they are few. */
  private readonly sourceTimesNs = new Map<FilePath, bigint>();

  constructor(
    private readonly dependencies: TreeJobDependencies,
    { job, status }: TreeJobView,
    draining: AbortSignal,
  ) {
    super(dependencies, new Recorder(dependencies.jobs, job, status), draining);
  }

  protected async attempt() {
    const { job, dependencies } = this;
    this.stop.throwIfAborted();
    // The batches remove their source unless they copy it, so they must not see an unknown action.
    const { action } = job.request;
    if (action !== "move" && action !== "copy" && action !== "delete") unknownKind(action);
    const changed = treesOfJob(job.request);
    const read = changed.splice(0, job.request.action === "copy" ? 1 : 0);
    using lease = await jobLease(dependencies, job, changed, this.stop, { prepare: (held) => this.count(held) }, read);
    if (action === "move" && job.request.merge) await this.carryOut(this.narrowings(), lease, false);
    await this.carryOut(this.remainder(), lease, true);
    return "SUCCEEDED" as const;
  }

  private async carryOut(steps: AsyncIterable<TreeJobStep>, lease: TreeLease, endsJob: boolean): Promise<void> {
    const { recorder, job, dependencies } = this;
    const { treeBatchEntriesMax } = dependencies.limits;
    for await (const batch of TreeJobBatch.split(
      dependencies,
      job.request,
      steps,
      treeBatchEntriesMax,
      this.sourceTimesNs,
    )) {
      const { intents, specials, directoryTimesNs } = batch;
      const [entries, isLast] = endsJob ? [batch.entries, batch.isLast] : [0, false];
      if (intents.length === 0) continue;
      await this.checkWanted();
      this.stop.throwIfAborted();
      await recorder.flush({ pending: { attempt: recorder.status.entry, entries, isLast } });
      await this.commit({ intents, specials, directoryTimesNs }, lease);
    }
  }

  /** The files whose mode must be narrowed before they are moved. */
  private async *narrowings(): AsyncGenerator<TreeJobStep> {
    for await (const step of this.remainder())
      if (step.kind === "file" && step.narrowing) yield { ...step, kind: "narrow" };
  }

  protected override retryAfterMs(cause: unknown, stuckMs: number): number | undefined {
    const error = toClientError(cause);
    if (cause instanceof OtherContentError || !(error instanceof SafeOperationError)) return undefined;
    if (CONFLICTS.includes(error.reason)) return ++this.conflicts < CONFLICTS_MAX ? 0 : undefined;
    const { progress, takeovers } = this.recorder.status;
    const patienceMs = PATIENCE_MS[progress.batchesDone > 0 || takeovers > 0 ? "begun" : "fresh"];
    return stuckMs <= patienceMs && mayPass(error) ? RETRY_MS : undefined;
  }

  protected override needs() {
    return neededRightsOf(this.job.request);
  }

  protected summary(state: JobState): Summary<TreeJobEntry> {
    const counts = this.counts();
    // On success, set the total to what was done, so that the progress is 100 % even if the tree has shrunk.
    const progress = { ...counts, ...(state === "SUCCEEDED" && { entriesTotal: counts.entriesDone }) };
    return { status: { pending: undefined }, progress };
  }

  private async *remainder() {
    const { request } = this.job;
    const mayMerge = request.merge === true || this.recorder.progress.batchesDone > 0;
    for await (const step of remainderOf(this.dependencies.volume, request, mayMerge)) {
      this.stop.throwIfAborted();
      if (step.kind !== "copied") yield step;
    }
  }

  private async count({ passed }: TreeLease): Promise<void> {
    const { request } = this.job;
    const { counting } = this.recorder.progress;
    if (!counting && !passed) return;
    let entriesTotal = 0;
    const warnings = new Warnings();
    for await (const step of this.remainder()) {
      entriesTotal += Number(isCounted(request, step));
      if (request.action !== "copy") passed?.assertFree(step.path);
      const { wanted, mode } = step.narrowing ?? {};
      if (wanted !== undefined && mode !== undefined)
        warnings.add(`${targetOf(request, step.path)} ${narrowedText(wanted, mode)}`);
      if (step.kind === "special" && request.action === "copy") warnings.add(skipped(step.path));
      else if (request.target && step.kind !== "leave") passed?.assertFree(targetOf(request, step.path));
    }
    if (counting) await this.recorder.flush({}, { counting: false, entriesTotal, warnings: warnings.stored });
  }

  /** The idempotency key of the next batch. All attempts share it, so at most one commits (I5). */
  private get requestId(): string {
    return `${TREE_JOB_LABEL}/${this.job.id}/${this.recorder.progress.batchesDone}`;
  }

  /**
   * If the pending batch has committed, completes it and adds it to the progress. Returns true if that ends the job.
   */
  protected override async settle(): Promise<boolean> {
    const { pending } = this.recorder.status;
    const request = { identity: this.job.request.identity, requestId: this.requestId, isRepeatable: true };
    if (!pending || !(await this.dependencies.large.earlier(request))) return false;
    await this.commit({ intents: [] }, undefined);
    return pending.isLast;
  }

  /**
   * Submits the pending batch under the job's lease, `standing`. `settle` passes no lease: its batch has already
   * committed, so the idempotent request only returns the earlier result.
   */
  private async commit(large: LargeChange, standing: TreeLease | undefined): Promise<void> {
    const { job, requestId, recorder } = this;
    const { submit, rights, limits, aborting } = this.dependencies;
    const { identity, labels, priority } = job.request;
    const linkRights = linkRightsOf(rights, job);
    const finished = await submit({
      ...{ intents: [], large, asked: [recorder.status.pending?.attempt], requestId, validateOnly: false },
      ...{ identity, labels: { ...labels, [TREE_JOB_LABEL]: job.id }, priority, traceId: job.traceId, linkRights },
      ...{ standing, ...locksOfJob(job.request), lockWaitMs: limits.lockWaitMs, umask: job.request.umask },
      signal: standing ? AbortSignal.any([aborting, this.halt]) : aborting,
    });
    this.isCommitted = true;
    this.unowned = finished.receipt.unowned?.size ?? 0;
    this.stripped = finished.receipt.stripped?.size ?? 0;
    this.warnings = finished.receipt.warnings?.stored;
    assertPublished(finished);
    // Keep the last batch marked as pending until the job ends. After a crash, that mark is how `settle` knows that the
    // job is complete. Without it, the next runner would walk the source again, and process files that others have put
    // there since.
    if (recorder.status.pending?.isLast) return;
    await recorder.flush({ pending: undefined }, this.counts());
    this.isCommitted = false;
    this.conflicts = 0;
  }

  private counts() {
    const { progress, pending } = this.recorder.status;
    const entriesDone = progress.entriesDone + (this.isCommitted ? (pending?.entries ?? 0) : 0);
    const batchesDone = progress.batchesDone + Number(this.isCommitted);
    const ownersNotKept = (progress.ownersNotKept ?? 0) + (this.isCommitted ? this.unowned : 0);
    const attributesNotKept = (progress.attributesNotKept ?? 0) + (this.isCommitted ? this.stripped : 0);
    const warnings = new Warnings(progress.warnings, this.isCommitted ? this.warnings : undefined).stored;
    const entriesTotal = Math.max(progress.entriesTotal, entriesDone);
    return { entriesDone, batchesDone, ownersNotKept, attributesNotKept, warnings, entriesTotal };
  }
}

/**
 * Whether an error is transient. Losing the job's own lease is, since the next attempt takes a new lease. The end of a
 * client's lock under which the job runs (`isLockOver`) is not.
 */
const mayPass = (error: SafeOperationError): boolean =>
  mayPassAfterMs(error) !== undefined ||
  (!isLockOver(error) && ["LOCK_LOST", "OUTCOME_UNKNOWN"].includes(error.reason));
