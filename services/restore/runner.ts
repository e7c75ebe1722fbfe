import { setTimeout as sleep } from "node:timers/promises";
import { RestoreError, SnapshotNotFoundError } from "../errors/index.js";
import { FRUITLESS_MAX, takenOver } from "../jobs/job.js";
import { JobDamagedError } from "../jobs/job-files.js";
import type { TreeLease } from "../locks/leases/tree-lease.js";
import { BATCH } from "../model/batches.js";
import { allOf, eachOf } from "../model/each.js";
import type { LeaseId } from "../model/operation.js";
import type { FilePath } from "../model/path.js";
import type { RestoreDependencies } from "./dependencies.js";
import { dateDirectories } from "./directory-states.js";
import { Grouping, revisionsBy } from "./grouping.js";
import { GROUP_STEPS_MAX, type Placed } from "./groups.js";
import { groupIdOf, type Job, type JobView, type RestoreState, requestIdOf } from "./job.js";
import { Planner } from "./plan.js";
import { Recorder, UNLOGGED_MAX } from "./recorder.js";
import { doneBy, isLockOver, mayPassAfterMs, Restoring } from "./restoring.js";
import { type RestorePlan, type Step, storedError } from "./step.js";
import { SMALL_BYTES_MAX, waveOf } from "./waves.js";

/** The time between two entries. It grows by a millisecond with each, so that a long job does not make too many files. */
const TICK_MS = 200;
const TICK_MS_MAX = 2_000;
/** How many small files count as one for `restoreParallel`. */
const SMALL_FILES = 32;
const PARALLEL_MAX = 512;

/**
 * Runs one job in this replica, from its start or from where its log ends:
 *
 *     take over   an entry names this incarnation; only one replica can write it
 *     plan        the plan is stored, and an entry names it; or it is read, and what the last runner did is logged
 *     carry out   group by group and wave by wave; entries log the steps that are done
 *     end         an entry has the final state
 *
 * A run that ends earlier leaves the job to `Restores.look`, in this replica or another one.
 */
export class Runner {
  readonly job: Job;
  readonly recorder: Recorder;
  private readonly cancelled = new AbortController();
  /** Aborted when no further step may begin. */
  private readonly stop: AbortSignal;
  private readonly broken = new AbortController();
  private readonly planner: Planner;
  private plan: RestorePlan | undefined;
  /** The steps that are not done, by their place in the plan and in its order. */
  private open = new Map<number, Step>();

  constructor(
    private readonly dependencies: RestoreDependencies,
    { job, status }: JobView,
    private readonly isResumed: boolean,
    private readonly draining: AbortSignal,
    /** How many operations the job may have under way now. */
    private readonly share: () => number,
  ) {
    this.job = job;
    this.recorder = new Recorder(dependencies.jobs, job, status);
    this.stop = AbortSignal.any([draining, this.cancelled.signal, this.broken.signal]);
    this.planner = new Planner(dependencies, job, this.stop);
  }

  cancel(): void {
    this.cancelled.abort(new RestoreError({ problem: "The restore was cancelled." }, "CANCELLED"));
  }

  /** Resolves when the job has ended, and rejects when it has to be taken up again. */
  async run(): Promise<void> {
    const { recorder } = this;
    if (this.isResumed) await this.takeOver();
    const over = new AbortController();
    const ticking = this.tick(over.signal);
    // At once, since the changes under way may outlast the drain. A failure shows with the next entry.
    const handOver = () => void recorder.flush({ isHandedOver: true }).catch(() => undefined);
    if (this.draining.aborted) handOver();
    else this.draining.addEventListener("abort", handOver, { signal: over.signal });
    let state: RestoreState;
    let failure: unknown;
    try {
      await this.work();
      state = recorder.progress.filesFailed > 0 ? "PARTIALLY_FAILED" : "SUCCEEDED";
    } catch (error) {
      failure = error;
      state = await this.stateAfter(error);
    } finally {
      over.abort();
      await ticking;
    }
    // Before callers see the end. `Restores` repeats it until it works.
    await this.dependencies.history.release(this.job.id).catch(() => undefined);
    const error = state === "FAILED" ? storedError(failure) : undefined;
    await recorder.flush(
      { endTimeMs: Date.now(), error },
      { state, counting: false, currentPath: "", remainingMs: undefined },
    );
    if (error) this.dependencies.warn("a restore failed", this.job.id, failure);
  }

  private async takeOver(): Promise<void> {
    const { status } = this.recorder;
    const { id } = this.dependencies.incarnation;
    if (status.runner !== id) await this.recorder.flush(takenOver(status, id));
    if (await this.dependencies.jobs.isCancelled(this.job)) this.cancel();
  }

  /** The state in which `error` ends the job. Throws it when the job can go on later. */
  private async stateAfter(error: unknown): Promise<RestoreState> {
    const { plan, fruitless } = this.recorder.status;
    if (error instanceof JobDamagedError || fruitless > FRUITLESS_MAX) return "FAILED";
    if (this.cancelled.signal.aborted && (this.plan || !plan)) {
      await this.reconcile();
      await this.fillCleared(this.job.request.lockId).catch((cause: unknown) =>
        isLockOver(cause) ? this.fillCleared(undefined) : Promise.reject(cause),
      );
      return "CANCELLED";
    }
    if (isLockOver(error)) {
      await this.reconcile();
      await this.fillCleared(undefined);
      return "FAILED";
    }
    // The caller of a job that has just begun hears of an obstacle at once. A job that was under way outlasts it.
    const mayPass = plan !== undefined || (this.isResumed && mayPassAfterMs(error) !== undefined);
    if (!mayPass && !this.stop.aborted) return "FAILED";
    await this.recorder.flush();
    throw error;
  }

  private async tick(over: AbortSignal): Promise<void> {
    const { recorder } = this;
    try {
      for (;;) {
        await sleep(Math.min(TICK_MS + recorder.status.entry, TICK_MS_MAX), undefined, { signal: over });
        if (await this.dependencies.jobs.isCancelled(this.job)) this.cancel();
        recorder.progress.filesExamined = this.examined;
        await recorder.flush();
      }
    } catch (error) {
      if (!over.aborted) this.broken.abort(error);
    }
  }

  private get examined(): number {
    return Math.max(this.recorder.progress.filesExamined, this.planner.examined);
  }

  private async work(): Promise<void> {
    const { dependencies, job, recorder } = this;
    if (recorder.status.fruitless > FRUITLESS_MAX) {
      const problem =
        "Two replicas in a row died before they got further with this restore, so it may be the cause. Restored files stay restored; see their logs, and restore smaller trees.";
      throw new RestoreError({ problem, restoreId: job.id }, "UNAVAILABLE");
    }
    if (recorder.status.plan) await this.readPlan();
    this.stop.throwIfAborted();
    await this.hold();
    using lease = await this.claim();
    const { after } = this.plan ?? (await this.makePlan());
    if (job.request.dryRun) {
      for (const [place, step] of this.open) await this.note(place, step, step);
      return;
    }
    await this.carryOut(new Restoring(dependencies, job, lease, this.isResumed));
    await dateDirectories(dependencies, after);
  }

  /** Without the hold, a file fails if retention removes its revision meanwhile. That is no reason to restore none. */
  private async hold(): Promise<void> {
    const { id, request } = this.job;
    const { history, warn } = this.dependencies;
    if (request.dryRun || request.archive) return;
    await history.hold(id, request.path, request.snapshot ?? request.asOfMs).catch((error: unknown) => {
      // Its deleted paths may be forgotten by now, and would be left out unnoticed. A plan has them already.
      if (error instanceof SnapshotNotFoundError && !this.plan && !request.planId) throw error;
      warn("a restore goes on without a hold on its revisions", id, error);
    });
  }

  /** With a lease on the tree, other changes in it come before the whole restore or after it. */
  private async claim(): Promise<TreeLease | undefined> {
    const { tree, dryRun, undo, allowWriters, path, target = path } = this.job.request;
    return tree && !dryRun && !undo && !allowWriters
      ? await this.dependencies.claim(this.job, target, this.stop)
      : undefined;
  }

  private async makePlan(): Promise<RestorePlan> {
    const plan = await this.planner.run();
    const items = plan.steps.filter(({ serves }) => !serves);
    const bytesTotal = items.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const totals = { counting: false, filesTotal: items.length, bytesTotal, filesExamined: this.examined };
    await this.recorder.flush({ plan: await this.dependencies.jobs.writePlan(this.job, plan) }, totals);
    this.open = new Map(plan.steps.entries());
    this.plan = plan;
    return plan;
  }

  private async readPlan(): Promise<void> {
    const { jobs } = this.dependencies;
    const plan = await jobs.readPlan(this.job.id);
    this.open = new Map(plan.steps.entries());
    for (let entry = this.recorder.status.entry; entry > 0; entry--)
      for (const place of (await jobs.entry(this.job, entry)).done) this.open.delete(place);
    this.plan = plan;
    await this.reconcile();
  }

  /**
   * Logs the steps that committed without reaching the log. Steps begin in order, except within a group, so they are among
   * the first open ones.
   */
  private async reconcile(): Promise<void> {
    const { dependencies, job } = this;
    const { identity } = job.request;
    const first = [...this.open].slice(0, UNLOGGED_MAX + PARALLEL_MAX + GROUP_STEPS_MAX);
    const byGroups = new Map<number | undefined, Map<FilePath, number> | undefined>();
    for (const [, { group, path }] of first) {
      if (group === undefined || byGroups.has(group)) continue;
      const request = { identity, requestId: groupIdOf(job, group), isRepeatable: true };
      const find = async () => {
        // The groups of version 0.2.0 are ordinary transactions, of which the index may not have heard.
        const record = (await dependencies.large.earlier(request)) ?? (await dependencies.outcomes.find(request, path));
        return record && (await revisionsBy(dependencies, record));
      };
      byGroups.set(group, await find().catch(unlessPassing));
    }
    await eachOf(first, BATCH, async ([place, step]) => {
      if (!step.change) return;
      const revision = byGroups.get(step.group)?.get(step.path);
      if (revision !== undefined) return await this.note(place, step, { ...step, revision });
      // A step with a damaged record stays open, and fails by itself.
      const request = { identity, requestId: requestIdOf(job, place) };
      const record = await dependencies.outcomes.find(request, step.path).catch(unlessPassing);
      if (record) await this.note(place, step, doneBy(step, record));
    });
  }

  private async carryOut(restoring: Restoring): Promise<void> {
    // A drain lets the changes under way finish.
    const signal = AbortSignal.any([this.dependencies.aborting, this.cancelled.signal]);
    const grouping = new Grouping(this.dependencies, this.job, restoring);
    this.recorder.begin([...this.open.values()]);
    const partOf = ([, step]: Placed) => (step.group === undefined ? waveOf(step) : `group ${step.group}`);
    for (const part of Map.groupBy(this.open, partOf).values()) {
      await this.carryOutGroup(grouping, part, signal);
      const singles = part.filter(([place]) => this.open.has(place));
      const waves = Map.groupBy(singles, ([, step]) => waveOf(step));
      for (const [, wave] of [...waves].sort(([one], [other]) => one - other))
        await this.carryOutWave(restoring, wave, signal);
    }
  }

  private async carryOutGroup(grouping: Grouping, part: readonly Placed[], signal: AbortSignal): Promise<void> {
    const [, { group, path }] = part[0] as Placed;
    if (group === undefined) return;
    this.stop.throwIfAborted();
    this.recorder.progress.currentPath = path;
    const steps = part.map(([, step]) => step);
    const results = await grouping.carryOut(group, steps, signal);
    await allOf(part.map(([place, step]) => results.has(step) && this.note(place, step, results.get(step) as Step)));
  }

  private async carryOutWave(restoring: Restoring, wave: readonly Placed[], signal: AbortSignal): Promise<void> {
    const { restoreParallel } = this.dependencies.limits;
    const isSmall = wave.every(([, { change, sizeBytes }]) => !change || sizeBytes <= SMALL_BYTES_MAX);
    const parallel = Math.min(restoreParallel * (isSmall ? SMALL_FILES : 1), this.share(), PARALLEL_MAX);
    await eachOf(wave, parallel, async ([place, step]) => {
      this.stop.throwIfAborted();
      this.recorder.progress.currentPath = step.path;
      await this.note(place, step, await restoring.carryOut(step, place, signal));
    });
  }

  /** A job that ends early still fills the paths that it has cleared for an entry of another type (I16). */
  private async fillCleared(lockId: LeaseId | undefined): Promise<void> {
    const steps = this.job.request.dryRun ? [] : (this.plan?.steps ?? []);
    const cleared = new Set(
      steps.flatMap(({ path, serves }, place) => (serves === path && !this.open.has(place) ? path : [])),
    );
    const restoring = new Restoring(
      this.dependencies,
      { ...this.job, request: { ...this.job.request, lockId } },
      undefined,
      true,
    );
    for (const [place, step] of this.open)
      if (cleared.has(step.path)) await this.note(place, step, await restoring.carryOut(step, place, this.draining));
  }

  private note(place: number, step: Step, result: Step): Promise<void> {
    this.open.delete(place);
    return this.recorder.add(place, step, result);
  }
}

function unlessPassing(error: unknown): undefined {
  if (mayPassAfterMs(error) !== undefined) throw error;
  return undefined;
}
