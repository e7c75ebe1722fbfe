import { isDeepStrictEqual } from "node:util";
import { IndexUnavailableError, LockUnavailableError } from "../errors/index.js";
import { inQueue } from "../model/async/queue-waits.js";
import { pause, retry } from "../model/async/waiting.js";
import { annotateStage, nextStage, tracedStage } from "../monitoring/telemetry/stage-span.js";
import { waitInTask } from "../scheduler/waits.js";
import { cancellingLeaseWaits } from "../volume/kernel-lease.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import type { JobsDependencies } from "./dependencies.js";
import { type Job, JobError, type JobLogEntry, type JobRequest, type JobState } from "./job.js";
import type { JobTurn } from "./job-queue.js";
import type { JobAction } from "./job-rights.js";
import { type ProgressOf, type Recorder, SupersededError } from "./recorder.js";
import { storedError } from "./stored-error.js";

/** How often a running job checks for a cancellation, rechecks its caller's permissions, and may log its progress. */
const TICK_MS = 200;
/** The same checks for a job that waits for its turn. They are rarer, since many jobs may wait. */
export const QUEUED_TICK_MS = 1_000;
/**
 * The interval between log entries, as a fraction of the time that the job has run. Each entry is a file, and a job
 * that runs for a day writes about 1,000.
 */
const ENTRY_SHARE = 0.01;
/**
 * Every job retries for this long when Redis fails. By then the index has failed over to another server, or the replica
 * has handed the job over.
 */
const REDIS_MS_MAX = 6_000;
const END_ATTEMPTS_MAX = 3;
/**
 * A job fails once more replicas than this have died running it without progress. The job may be the cause, for example
 * by exhausting memory, and must not crash every replica in turn.
 */
export const CRASHES_WITHOUT_PROGRESS_MAX = 1;

/** The fields that a kind of job adds to its final log entry. */
export interface Summary<Entry extends JobLogEntry> {
  readonly status?: Partial<Entry["status"]>;
  readonly progress?: Partial<ProgressOf<Entry>>;
}

/**
 * Runs one job in this replica, from its start or from the end of its log.
 *
 * Invariant: at most one runner commits changes for a job. Log entries are numbered files that are created by link(2),
 * so an append is a compare-and-swap. A replica takes a job over by writing the next entry, and a runner that finds its
 * number taken stops.
 *
 * A takeover needs one of two things: the runner has released the job, or it was declared dead and its recovery is
 * complete. Recovery commits or aborts the runner's operations, and removes the directory in which it stages files. So
 * a frozen runner that wakes up after a takeover can commit nothing.
 *
 * - Take over: append an entry that names this incarnation.
 * - Wait: without a free slot, wait for the job's turn. Entries say when the wait begins and ends.
 * - Work: call `attempt`, and retry as `retryAfterMs` says. A timer logs the progress, and halts the job if it is
 *   cancelled or its caller loses permission.
 * - Hand over: when the replica drains or loses Redis, an entry says so. The change in flight finishes, and a last
 *   entry releases the job.
 * - Wind down: after a cancellation or a failure, `windDown` determines the final state.
 * - End: append an entry with the final state.
 *
 * If a run stops before the end, `Jobs.poll` in some replica resumes the job. Each kind of job supplies the protected
 * methods.
 */
export abstract class Runner<Request extends JobRequest, Entry extends JobLogEntry> {
  readonly job: Job<Request>;
  private readonly halting = new AbortController();
  /**
   * Aborted when the job is cancelled, its caller loses permission, or its log cannot be written. This also aborts the
   * change in flight.
   */
  protected readonly halt: AbortSignal = this.halting.signal;
  /** Aborted when no further change may begin: by `halt`, or by a drain. */
  protected readonly stop: AbortSignal;
  /** The longest interval between two log entries while the job makes progress. */
  protected readonly entryMsMax: number = Number.POSITIVE_INFINITY;
  private isCancelled = false;

  constructor(
    private readonly parts: JobsDependencies<Request, Entry>,
    readonly recorder: Recorder<Request, Entry>,
    protected readonly draining: AbortSignal,
  ) {
    this.job = recorder.job;
    this.stop = AbortSignal.any([draining, this.halt]);
  }

  /** Does the job's remaining work. It must give up when the signal `stop` is aborted. */
  protected abstract attempt(): Promise<"SUCCEEDED" | "PARTIALLY_FAILED">;

  protected abstract summary(state: JobState): Summary<Entry> | Promise<Summary<Entry>>;

  /** The delay before the next attempt, or undefined to give up. The job has made no progress for `stuckMs`. */
  protected retryAfterMs(_error: unknown, _stuckMs: number): number | undefined {
    return undefined;
  }

  /**
   * Logs changes that have committed but are missing from the log, as after a crash. True if the job is then complete.
   */
  protected async settle(): Promise<boolean> {
    return false;
  }

  /**
   * Decides the job's final state after its last attempt has failed. Returning RUNNING leaves it to be resumed later.
   */
  protected async windDown(state: "CANCELLED" | "FAILED", _error: unknown): Promise<JobState> {
    // The last change may have committed although it reported an error. If that completed the job, it has succeeded.
    return (await this.settle().catch(() => false)) ? "SUCCEEDED" : state;
  }

  /** Protects what the job will need, before it waits for its turn. An error fails the job. */
  protected async beforeWaiting(): Promise<void> {}

  /** The permissions, as pairs of action and tree, that the job's caller must keep while the job runs. */
  protected needs(): readonly (readonly [JobAction, tree: string])[] {
    return [];
  }

  cancel(): void {
    const { kind } = this.parts.jobs;
    this.isCancelled = true;
    this.halting.abort(new JobError(kind, this.job.id, "CANCELLED", `The ${kind.noun} was cancelled.`));
  }

  /** Resolves when the job has ended, and rejects when it has to be taken up again. Only with `turn` may it wait. */
  async run(turn?: JobTurn): Promise<void> {
    await this.takeOver();
    const over = new AbortController();
    const beside: Promise<void>[] = [];
    // When the replica starts draining, log the handover at once. The replica may exit before the change in flight
    // finishes, and without this entry the next runner would count that exit as a crash.
    const handOver = () => beside.push(this.announce({ isHandedOver: true }).catch(() => undefined));
    if (this.draining.aborted) handOver();
    else this.draining.addEventListener("abort", handOver, { signal: over.signal });
    let state: JobState;
    let failure: unknown;
    try {
      if (turn) await this.awaitTurn(turn);
      beside.push(this.tick(over.signal));
      state = await this.work();
    } catch (error) {
      failure = this.halt.aborted && !this.isCancelled ? this.halt.reason : error;
      const isLeft = this.draining.aborted || failure instanceof SupersededError;
      state = isLeft ? "RUNNING" : await this.windDown(this.isCancelled ? "CANCELLED" : "FAILED", failure);
    } finally {
      over.abort();
      await Promise.all(beside);
    }
    if (state !== "RUNNING") return await tracedStage("job.end", () => this.end(state, failure, turn));
    await (this.draining.aborted ? this.announce({ releasedBy: this.parts.incarnation.id }) : this.recorder.flush());
    throw failure;
  }

  /** Logs a takeover, a handover or the end. These must work on a full volume, so they may use reserved space (I20). */
  private announce(change: Partial<JobLogEntry["status"]>, ofProgress?: Partial<ProgressOf<Entry>>): Promise<void> {
    return orFromReserve(() => this.recorder.flush(change as Partial<Entry["status"]>, ofProgress));
  }

  private async takeOver(): Promise<void> {
    const { runner, takeovers, fruitless, isHandedOver, isQueued } = this.recorder.status;
    const { id } = this.parts.incarnation;
    if (runner === id && !isHandedOver) return;
    const died = isHandedOver || isQueued ? 0 : 1;
    await nextStage("job.takeover", () => {
      annotateStage({
        "safefile.job.id": this.job.id,
        "safefile.job.previous_runner": runner,
        "safefile.job.runner": id,
      });
      return this.announce({
        runner: id,
        takeovers: takeovers + 1,
        fruitless: fruitless + died,
        isHandedOver: false,
        releasedBy: undefined,
      });
    });
  }

  /** A job that is halted goes on without a slot, since its work then only finds out how to end. */
  private async awaitTurn({ granted }: JobTurn): Promise<void> {
    if (!granted.aborted) {
      await this.beforeWaiting();
      if (!this.recorder.status.isQueued) await this.announce({ isQueued: true });
      const over = AbortSignal.any([granted, this.stop]);
      await waitInTask("turn", async () => {
        do await this.checkWanted();
        while (await pause(QUEUED_TICK_MS, over));
      });
    }
    if (!this.recorder.status.isQueued) return;
    this.draining.throwIfAborted();
    // From here on the job may be what kills its replica, so the log must say so before any work.
    await this.announce({ isQueued: undefined });
  }

  private async tick(over: AbortSignal): Promise<void> {
    const startMs = performance.now();
    for (let loggedMs = startMs; await pause(TICK_MS, over); ) {
      await this.checkWanted();
      if (performance.now() - loggedMs < Math.min(ENTRY_SHARE * (loggedMs - startMs), this.entryMsMax)) continue;
      await this.recorder.flush().catch((error: unknown) => this.halting.abort(error));
      loggedMs = performance.now();
    }
  }

  /** Halts the job if it was cancelled, or if the caller who started it has lost a permission listed by `needs`. */
  protected async checkWanted(): Promise<void> {
    const { jobs, rights } = this.parts;
    if (this.halt.aborted) return;
    try {
      for (const [action, tree] of this.needs()) rights.demand(this.job, action, tree, true);
    } catch (error) {
      return this.halting.abort(error);
    }
    // Ignore errors here: if the volume fails, the job's own work reports that.
    if (await jobs.isCancelled(this.job).catch(() => false)) this.cancel();
  }

  private async work(): Promise<JobState> {
    const { recorder } = this;
    for (let stuck: { progress: unknown; sinceMs: number } | undefined; ; ) {
      try {
        if (await this.settle()) return "SUCCEEDED";
        this.refuseKiller();
        await tracedStage("job.check", () => this.checkWanted(), stuck === undefined);
        return await cancellingLeaseWaits({ signal: this.halt }, () => this.attempt());
      } catch (error) {
        if (
          this.stop.aborted ||
          error instanceof SupersededError ||
          recorder.status.fruitless > CRASHES_WITHOUT_PROGRESS_MAX
        )
          throw error;
        if (!stuck || !isDeepStrictEqual(stuck.progress, recorder.progress))
          stuck = { progress: { ...recorder.progress }, sinceMs: performance.now() };
        const stuckMs = performance.now() - stuck.sinceMs;
        const isOfRedis = error instanceof IndexUnavailableError || error instanceof LockUnavailableError;
        const afterMs =
          this.retryAfterMs(error, stuckMs) ?? (isOfRedis && stuckMs < REDIS_MS_MAX ? TICK_MS : undefined);
        if (afterMs === undefined) throw error;
        if (!(await inQueue("its next attempt", pause(afterMs, this.stop)))) throw error;
      }
    }
  }

  private refuseKiller(): void {
    const { kind } = this.parts.jobs;
    if (this.recorder.status.fruitless <= CRASHES_WITHOUT_PROGRESS_MAX) return;
    const sentence = `Two replicas in a row died before they got further with this ${kind.noun}, so it may be the cause. ${kind.kept}; see their logs, and ${kind.smaller}.`;
    throw new JobError(kind, this.job.id, "UNAVAILABLE", sentence);
  }

  private async end(state: JobState, failure: unknown, turn: JobTurn | undefined): Promise<void> {
    const { job, parts } = this;
    const { status, progress } = await this.summary(state);
    const error = state === "FAILED" ? storedError(failure) : undefined;
    const last = { ...progress, state, counting: false } as Partial<ProgressOf<Entry>>;
    // The slot is free before the final entry, so that a caller who sees the end can start its next job at once.
    turn?.leave();
    if (error) parts.rights.failed(job, error);
    // A runner that takes over would not know the progress since the last entry, so one error does not end this one.
    await retry(
      { pauseMs: TICK_MS },
      (cause, attempt) => {
        if (cause instanceof SupersededError || attempt === END_ATTEMPTS_MAX) return false;
        parts.warn(`the end of a ${parts.jobs.kind.noun} could not be logged, and is tried again`, job.id, cause);
        return true;
      },
      () => this.announce({ ...status, endTimeMs: Date.now(), error }, last),
    );
    if (error) parts.warn(`a ${parts.jobs.kind.noun} failed`, job.id, failure);
    parts.onEnded?.({ job, status: this.recorder.status });
  }
}
