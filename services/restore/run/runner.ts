import { drawFor } from "../../admission/call-memory.js";
import { permitOf } from "../../admission/shares.js";
import { LimitExceededError, SnapshotEditedError, SnapshotNotFoundError } from "../../errors/index.js";
import { JobDamagedError } from "../../jobs/job-files.js";
import type { JobTurn } from "../../jobs/job-queue.js";
import { isLockOver, mayPassAfterMs } from "../../jobs/obstacles.js";
import { CRASHES_WITHOUT_PROGRESS_MAX, Runner, type Summary } from "../../jobs/runner.js";
import type { TreeLease } from "../../locks/leases/tree-lease.js";
import { memory } from "../../memory/budget.js";
import { BATCH } from "../../model/async/batches.js";
import { eachOf } from "../../model/async/each.js";
import { filterInSlices, groupInSlices, inSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { repeatable } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { enterPhase, nextStage } from "../../monitoring/telemetry/stage-span.js";
import { unlessFull } from "../../volume/reserve/reserve-use.js";
import { Spill } from "../../volume/spill/spill.js";
import { weightOf } from "../../volume/spill/weight.js";
import type { RestoreDependencies } from "../dependencies.js";
import { dateDirectories } from "../directory-states.js";
import { type RestoreLogEntry, type RestoreState, type RestoreView, requestIdOf, transactionIdOf } from "../job.js";
import { kindOf } from "../kinds.js";
import { OpenSteps } from "../open-steps.js";
import { Planner } from "../plan/plan.js";
import { Openings } from "../privacy/openings.js";
import { withheldSwitch } from "../release-switch.js";
import { Reopening } from "../reopening.js";
import type { RestoreRequest } from "../request.js";
import { Reclaiming } from "../space/reclaiming.js";
import { noSpaceForRestore } from "../space/refusal.js";
import type { RestorePlan, RestoreStep } from "../step.js";
import { BULK, type IndexedStep, USUAL } from "../transactions.js";
import { RestoreRecorder, UNLOGGED_MAX, workOf } from "./recorder.js";
import { doneBy, StepExecutor } from "./step-executor.js";
import { resultsOf, type StepResults, TransactionExecutor } from "./transaction-executor.js";
import { SMALL_BYTES_MAX, waveOf } from "./waves.js";

const NO_LOCKS = { lockId: undefined, fencingLocks: undefined, releasableLocks: undefined };

/** Small files are restored with this many times the concurrency that the setting `restoreParallel` gives. */
const SMALL_FILES = 32;
const PARALLEL_MAX = 512;
/** A shorter wait for the tree is usual while others write, and is not worth a log entry. */
const WAIT_SHOWN_MS_MIN = 1_000;

/**
 * Runs a restore, an undo or an import. It stores the plan, or reads it after a takeover from another replica. It then
 * runs the plan's steps, in transactions or individually, and logs those that are done.
 *
 * Invariant: each step commits at most once and is logged once, across any number of takeovers. The plan is durable
 * before its first step runs, and request ids derive from positions in it, so steps and transactions are idempotent.
 *
 * A crash can leave steps committed but not logged. Steps begin in order, and the runner stays a bounded number of
 * steps ahead of its log, so these can only be among the first unlogged steps. `reconcile` finds them by request id:
 * first that of the step's transaction, and then the step's own.
 *
 * A runner that loses its lease or cannot write the log stops, and a new runner resumes the job in the same way.
 */
export class RestoreRunner extends Runner<RestoreRequest, RestoreLogEntry> {
  declare readonly recorder: RestoreRecorder;
  /**
   * The longest interval between log entries. It is short, so that clients watching the job soon see each restored
   * file.
   */
  protected override readonly entryMsMax = 2_000;
  private readonly reclaiming: Reclaiming;
  private plan: RestorePlan | undefined;
  private open = new OpenSteps([]);
  /** The estimated cost (`workOf`) of all unfinished steps, from which the remaining time is computed. */
  private openWork = 0;
  /**
   * Holds the runner's collections, which overflow to disk. The planner has its own `Spill`, freed before the steps
   * run.
   */
  private readonly spill: Spill;
  /**
   * Charges the memory of `spill` to the replica's memory budget. The amount is small and is always granted, so a job
   * that has a plan cannot fail for lack of memory.
   */
  private readonly spillMemory = memory.draw("plans", 0);

  constructor(
    private readonly dependencies: RestoreDependencies,
    { job, status }: RestoreView,
    private readonly isResumed: boolean,
    draining: AbortSignal,
    /** How many operations the job may have under way now. */
    private readonly share: () => number,
  ) {
    super(dependencies, new RestoreRecorder(dependencies.jobs, job, status), draining);
    this.spill = new Spill(dependencies.volume, this.spillMemory.resize);
    this.reclaiming = new Reclaiming(dependencies, this.recorder, this.spill, this.stop);
  }

  override async run(turn?: JobTurn): Promise<void> {
    using _drawn = this.spillMemory;
    await using _spill = this.spill;
    await super.run(turn);
  }

  protected async attempt() {
    const { dependencies, job, recorder } = this;
    await nextStage("restore.prepare", async () => {
      if (recorder.status.plan && !this.plan) await this.readPlan();
      await this.reclaiming.noteErased();
      await this.reconcile();
      this.stop.throwIfAborted();
      await recorder.keepUp();
      if (!job.request.dryRun) await this.hold();
    });
    using lease = await this.claimAndPlan();
    enterPhase("restore.apply");
    const executor = new StepExecutor(dependencies, job, lease, this.isResumed, this.spill);
    const { steps, after, drops = [] } = this.plan as RestorePlan;
    const openings = new Openings(dependencies, job, executor, steps, this.spill, (each) => recorder.addNarrowed(each));
    if (job.request.dryRun) {
      for await (const [position, step] of this.open) {
        this.stop.throwIfAborted();
        await this.note(position, step, await openings.predict(step, this.stop));
      }
      await this.reclaiming.noteAll(drops);
    } else {
      await this.carryOut(executor, openings);
      enterPhase("restore.release");
      await nextStage("restore.finish", async () => {
        await this.eraseRest();
        Object.assign(recorder.progress, await dateDirectories(dependencies, after));
      });
    }
    const { filesFailed, filesLeft, filesPartial = 0 } = recorder.progress;
    // `filesLeft` counts files that were deliberately not restored, for example because they changed meanwhile.
    return filesFailed > 0 || (kindOf(job.request).failsIfLeft && filesLeft + filesPartial > 0)
      ? "PARTIALLY_FAILED"
      : "SUCCEEDED";
  }

  /** A dry run takes a hold, too. Otherwise its snapshot could lose revisions during the wait, and the plan omit them. */
  protected override beforeWaiting(): Promise<void> {
    return this.hold();
  }

  protected override async windDown(state: "CANCELLED" | "FAILED", error: unknown): Promise<RestoreState> {
    const { plan, fruitless } = this.recorder.status;
    if (error instanceof JobDamagedError || fruitless > CRASHES_WITHOUT_PROGRESS_MAX) return "FAILED";
    if (state === "CANCELLED" ? this.plan || !plan : isLockOver(error)) {
      await this.reconcile();
      await this.fillCleared(isLockOver(error) ? NO_LOCKS : {}).catch((cause: unknown) =>
        isLockOver(cause) ? this.fillCleared(NO_LOCKS) : Promise.reject(cause),
      );
      return state;
    }
    // RUNNING means that the job will be resumed. That applies if it has a plan, or if it was taken over and hit a
    // transient error. Otherwise it fails at once, so that its caller sees the error.
    return plan || (this.isResumed && mayPassAfterMs(error) !== undefined) ? "RUNNING" : "FAILED";
  }

  protected async summary(): Promise<Summary<RestoreLogEntry>> {
    await this.recorder.flushDrops();
    // Let retention prune the source revisions again (see `hold`) before callers see that the job has ended. If this
    // fails, `Restores.release` retries it.
    await this.dependencies.history.release(this.job.id).catch(() => undefined);
    return { progress: { currentPath: "" } };
  }

  /**
   * With `--make-room`, the plan lists revisions to erase, and the job erases them when it runs short of space. This
   * erases the rest at the end, unless a file has failed. An error here is only logged, since all files are restored.
   */
  private async eraseRest(): Promise<void> {
    if (this.recorder.progress.filesFailed > 0) return;
    await this.reclaiming.erase().catch((error: unknown) => {
      this.stop.throwIfAborted();
      this.dependencies.warn("a restore has dropped less than it had planned", this.job.id, error);
    });
  }

  /**
   * Keeps retention from removing the source revisions. If the hold fails, the job goes on: at worst, a file fails
   * because its revision was removed meanwhile.
   */
  private async hold(): Promise<void> {
    const { id, request } = this.job;
    const { history, warn } = this.dependencies;
    const { plan } = this.recorder.status;
    if (!kindOf(request).readsHistory) return;
    await history.hold(id, request.path, request.snapshot ?? request.asOfMs).catch((error: unknown) => {
      // Do not plan from a deleted snapshot. The histories of its deleted files may have expired, and the plan would
      // silently omit those files.
      if (error instanceof SnapshotNotFoundError && !plan && !request.planId) throw error;
      if (error instanceof SnapshotEditedError && !plan) throw error;
      warn("a restore goes on without a hold on its revisions", id, error);
    });
  }

  /**
   * Takes a lease on the target tree, if the job needs one. Other changes there then come before or after the whole
   * restore. A plan that would change a locked path is not stored: the job waits for that lock, and plans again.
   */
  private async claimAndPlan(): Promise<TreeLease | undefined> {
    const { tree, dryRun, allowWriters, path, target = path } = this.job.request;
    const { takesLease, says } = kindOf(this.job.request);
    if (!tree || dryRun || !takesLease || allowWriters) return void (await this.prepare(undefined));
    return await this.dependencies.claim(this.job, target, this.stop, {
      prepare: (lease) => this.prepare(lease),
      traced: (wait, locked) => nextStage("restore.lock", () => this.waitingFor(locked ?? target, wait)),
      ...(says.lockAdvice && { advice: says.lockAdvice }),
    });
  }

  /** Shows a long wait for a lock in the progress. */
  private async waitingFor<T>(path: string, wait: () => Promise<T>): Promise<T> {
    const { progress } = this.recorder;
    const timer = setTimeout(() => Object.assign(progress, { isWaiting: true, currentPath: path }), WAIT_SHOWN_MS_MIN);
    try {
      return await wait();
    } finally {
      clearTimeout(timer);
      if (progress.isWaiting) Object.assign(progress, { isWaiting: undefined, currentPath: "" });
    }
  }

  private async prepare(lease: TreeLease | undefined): Promise<void> {
    if (!this.plan) await nextStage("restore.plan", () => this.makePlan(lease));
    else if (lease?.passed) for await (const [, step] of this.open) if (step.change) lease.passed.assertFree(step.path);
  }

  private async makePlan(lease: TreeLease | undefined): Promise<RestorePlan> {
    const { dependencies, job, stop } = this;
    const { progress } = this.recorder;
    using drawn = drawFor(permitOf(job.request), "plans");
    await using spill = new Spill(dependencies.volume, drawn.resize);
    const planner = new Planner(dependencies, job, spill, stop, (examined) => {
      progress.filesExamined = Math.max(progress.filesExamined, examined);
    });
    try {
      const executor = new StepExecutor(dependencies, job, lease, this.isResumed, spill);
      const plan = await planner.run(new Reopening(executor, stop, spill));
      if (lease?.passed) for await (const step of plan.steps) if (step.change) lease.passed.assertFree(step.path);
      return await this.storePlan(plan, planner);
    } catch (error) {
      progress.room = planner.remarks.room;
      throw error instanceof LimitExceededError && spill.isVolumeFull ? noSpaceForRestore(job.request) : error;
    }
  }

  private async storePlan(plan: RestorePlan, { remarks, unlisted: { files, bytes } }: Planner): Promise<RestorePlan> {
    const unlisted = { filesTotal: files, bytesTotal: bytes, work: 0 };
    let sums = unlisted;
    const steps = repeatable(async function* () {
      sums = { ...unlisted };
      for await (const step of plan.steps) {
        sums.filesTotal += step.serves ? 0 : 1;
        sums.bytesTotal += step.serves ? 0 : step.sizeBytes;
        sums.work += workOf(step);
        yield step;
      }
    });
    const stored = await this.dependencies.jobs.writePlan(this.job, { ...plan, steps }, this.stop);
    const { work, ...totals } = sums;
    const done = { filesDone: files, filesSkipped: files, bytesDone: bytes };
    await this.recorder.flush({ plan: stored.location }, { counting: false, ...totals, ...done, ...remarks });
    if (this.isResumed) await stored.removeOthers();
    await this.reclaiming.expect(stored.drops);
    this.open = new OpenSteps(stored.steps);
    this.openWork = work;
    this.plan = stored;
    return stored;
  }

  /** Loads the plan and replays the log. Reads every page, so that a damaged plan fails before the next change. */
  private async readPlan(): Promise<void> {
    const { jobs } = this.dependencies;
    const plan = await jobs.readPlan(this.job.id);
    const open = new OpenSteps(plan.steps);
    await this.reclaiming.expect(plan.drops);
    for (let entry = 1; entry <= this.recorder.status.entry; entry++) {
      const { done, drops } = await jobs.entry(this.job, entry);
      for (const position of done) open.delete(position);
      await this.reclaiming.skip(drops);
    }
    for await (const [, step] of open) this.openWork += workOf(step);
    this.open = open;
    this.plan = plan;
  }

  /**
   * Marks as done the steps that committed but were not logged. Steps begin in order, except within a transaction, so
   * only the first unfinished ones need a lookup.
   */
  private async reconcile(): Promise<void> {
    const { dependencies, job } = this;
    const { identity } = job.request;
    const firstOpen = (more: number) => this.open.first(UNLOGGED_MAX + PARALLEL_MAX + more);
    const byTransactions = new Map<number, StepResults | undefined>();
    const find = async (transaction: number) => {
      const request = { identity, requestId: transactionIdOf(job, transaction), isRepeatable: true };
      const record = await dependencies.large.earlier(request);
      return record && (await resultsOf(dependencies, record));
    };
    for await (const [position, step] of inSlices(await firstOpen(BULK.steps)))
      for (const transaction of [step.group, step.part]) {
        if (transaction === undefined || !this.open.has(position)) continue;
        if (!byTransactions.has(transaction))
          byTransactions.set(transaction, await find(transaction).catch(unlessPassing));
        const result = await byTransactions.get(transaction)?.(step);
        if (result) await this.close(position, step, result);
      }
    await eachOf(await firstOpen(USUAL.steps), BATCH, async ([position, step]) => {
      if (!step.change) return;
      // Look up whether the step has committed on its own. A permanent error, such as a damaged record, is ignored
      // here. The step then stays unfinished, and reports the error when it runs.
      const request = { identity, requestId: requestIdOf(job, position), isRepeatable: true };
      const search = step.discards
        ? dependencies.large.earlier(request)
        : dependencies.outcomes.find(request, step.path);
      const record = await search.catch(unlessPassing);
      if (record) await this.close(position, step, doneBy(step, record));
    });
  }

  private async carryOut(executor: StepExecutor, openings: Openings): Promise<void> {
    // The signal that aborts changes in progress. Unlike `this.stop`, it does not fire when the replica starts
    // draining, so those changes can finish.
    const signal = AbortSignal.any([this.dependencies.aborting, this.halt]);
    const transactions = new TransactionExecutor(this.dependencies, this.job, executor, (files, bytes) =>
      this.recorder.staged(files, bytes),
    );
    const openOf = (steps: readonly IndexedStep[]) => filterInSlices(steps, ([position]) => this.open.has(position));
    this.recorder.begin(this.openWork);
    for await (const group of this.open.groups()) {
      using _drawn = memory.draw("plans", weightOf(group));
      // A job that applies a dry run looks at each path again.
      if (!this.job.request.planId && group.every(([, step]) => !step.change)) {
        this.stop.throwIfAborted();
        await this.closeAll(group, (step) => step);
        continue;
      }
      const parts = await groupInSlices(group, ([, step]) => step.part ?? step.group);
      if (parts.size > 1) await this.carryOutTransaction(transactions, group[0]?.[1].group, group, signal, true);
      for (const [transaction, part] of parts) {
        await this.carryOutTransaction(transactions, transaction, await openOf(part), signal, false);
        const waves = await groupInSlices(await openOf(part), ([, step]) => waveOf(step));
        for (const [, wave] of [...waves].sort(([one], [other]) => one - other))
          for await (const batch of this.reclaiming.batchesOf(wave))
            await this.carryOutWave(executor, openings, batch, signal);
      }
    }
  }

  private async carryOutTransaction(
    transactions: TransactionExecutor,
    transaction: number | undefined,
    placed: readonly IndexedStep[],
    signal: AbortSignal,
    isBulk: boolean,
  ): Promise<void> {
    const steps = placed.map(([, step]) => step);
    if (transaction === undefined || !steps[0]) return;
    this.stop.throwIfAborted();
    this.recorder.progress.currentPath = steps[0].path;
    await this.reclaiming.before(steps);
    const results = await transactions.carryOut(transaction, steps, signal, isBulk);
    await this.closeAll(placed, (step) => results.get(step));
  }

  private async carryOutWave(
    executor: StepExecutor,
    openings: Openings,
    wave: readonly IndexedStep[],
    signal: AbortSignal,
  ): Promise<void> {
    const { restoreParallel } = this.dependencies.limits;
    const isSmall = wave.every(([, { change, sizeBytes }]) => !change || sizeBytes <= SMALL_BYTES_MAX);
    const parallel = Math.min(restoreParallel * (isSmall ? SMALL_FILES : 1), this.share(), PARALLEL_MAX);
    await eachOf(wave, parallel, async ([position, step]) => {
      this.stop.throwIfAborted();
      this.recorder.progress.currentPath = step.path;
      const withheld = withheldSwitch(step, this.recorder.progress) ?? (await openings.prepare(step, signal));
      await this.note(position, step, withheld ?? (await executor.carryOut(step, position, signal)));
    });
  }

  /**
   * Replacing an entry may take two steps: a removal and a restore. If the job ends early between the two, this runs
   * the second step, so that the path is not left empty (I16).
   */
  private async fillCleared(locks: Partial<typeof NO_LOCKS>): Promise<void> {
    const steps = this.job.request.dryRun ? [] : (this.plan?.steps ?? []);
    using cleared = this.spill.set<FilePath>();
    const executor = new StepExecutor(
      this.dependencies,
      { ...this.job, request: { ...this.job.request, ...locks } },
      undefined,
      true,
      this.spill,
    );
    let position = 0;
    for await (const step of steps) {
      if (!this.open.has(position)) {
        if (step.serves === step.path && step.action === "DELETED") await cleared.add(step.path);
      } else if (await cleared.has(step.path))
        await this.close(position, step, await executor.carryOut(step, position, this.draining));
      if (position % UNLOGGED_MAX === 0 && cleared.size > 0) await this.recorder.keepUp().catch(unlessFull);
      position += 1;
    }
  }

  private async note(position: number, step: RestoreStep, result: RestoreStep): Promise<void> {
    await this.close(position, step, result);
    await this.recorder.keepUp();
  }

  /** Marks a step as done without waiting for the log, so that a job can wind down on a full volume. */
  private async close(position: number, step: RestoreStep, result: RestoreStep): Promise<void> {
    if (result.discards) await this.reclaiming.noteDiscarded(result);
    this.record(position, step, result);
  }

  /** `note` for those of the steps that have a result. */
  private async closeAll(steps: readonly IndexedStep[], resultOf: (step: RestoreStep) => RestoreStep | undefined) {
    for (const [at, [position, step]] of steps.entries()) {
      const result = resultOf(step);
      if (result?.discards) await this.reclaiming.noteDiscarded(result);
      if (result) this.record(position, step, result);
      if (at % BATCH === 0) await yieldIfDue();
    }
    await this.recorder.keepUp();
  }

  private record(position: number, step: RestoreStep, result: RestoreStep): void {
    this.openWork -= workOf(step);
    this.open.delete(position);
    if (result.error) this.dependencies.rights.failed(this.job, result.error, step.path);
    this.recorder.add(position, step, result);
  }
}

function unlessPassing(error: unknown): undefined {
  if (mayPassAfterMs(error) !== undefined) throw error;
  return undefined;
}
