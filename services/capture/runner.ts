import { setTimeout as sleep } from "node:timers/promises";
import { FRUITLESS_MAX, type JobState, SupersededError, takenOver } from "../jobs/job.js";
import { storedError } from "../jobs/stored-error.js";
import { orFromReserve } from "../volume/spending.js";
import type { CaptureJobDependencies } from "./dependencies.js";
import { PATH_BYTES } from "./engine/batch.js";
import type { CaptureProgress, Found } from "./engine/outcome.js";
import { type CaptureJob, CaptureJobError, type CaptureView } from "./job.js";
import { Problems, problemOf } from "./problems.js";
import { CaptureRecorder } from "./recorder.js";
import { roomFor } from "./room.js";

/** How often a runner looks for a cancellation and asks the policies. */
const TICK_MS = 250;
/** The time between two entries is at least this share of the job's age, so that a day makes about 1,000 files. */
const ENTRY_SHARE = 0.01;
/** How long a capture waits for a volume or an index that is unavailable, before it fails. */
const PATIENCE_MS = 30_000;
const RETRY_MS = 1_000;

/**
 * Runs one capture in this replica:
 *
 *     take over   an entry names this incarnation; only one replica can write it
 *     count       a walk that opens no file finds the totals, and the room that the capture may need
 *     capture     stores what differs. It walks again only if that is too much to remember
 *     end         an entry has the final state, and what was left out
 *
 * The history itself says what is done. So a later runner just walks again, and stores only what still differs.
 */
export class CaptureRunner {
  readonly job: CaptureJob;
  readonly recorder: CaptureRecorder;
  private readonly cancelled = new AbortController();
  private readonly broken = new AbortController();
  private readonly stop: AbortSignal;
  private problems = new Problems();

  constructor(
    private readonly dependencies: CaptureJobDependencies,
    { job, status }: CaptureView,
    private readonly isResumed: boolean,
    private readonly draining: AbortSignal,
  ) {
    this.job = job;
    this.recorder = new CaptureRecorder(dependencies.jobs, job, status);
    this.stop = AbortSignal.any([draining, this.cancelled.signal, this.broken.signal]);
  }

  cancel(): void {
    this.cancelled.abort(new CaptureJobError(this.job.id, "CANCELLED", "The capture was cancelled."));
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
    let state: JobState;
    let failure: unknown;
    try {
      await this.workPatiently();
      state = this.problems.failed > 0 ? "PARTIALLY_FAILED" : "SUCCEEDED";
    } catch (error) {
      failure = this.stop.aborted ? this.stop.reason : error;
      if (this.draining.aborted || failure instanceof SupersededError) throw failure;
      state = this.cancelled.signal.aborted ? "CANCELLED" : "FAILED";
    } finally {
      over.abort();
      await ticking;
    }
    const { failed: entriesFailed, skipped: entriesSkipped, first: problems } = this.problems;
    const progress = { state, counting: false, entriesFailed, entriesSkipped };
    const error = state === "FAILED" ? storedError(failure) : undefined;
    // Callers must hear of the end also on a full volume.
    await orFromReserve(() => recorder.flush({ endTimeMs: Date.now(), error, problems }, progress));
    if (error) dependencies.warn("a capture failed", job.id, failure);
    dependencies.onEnded({ job, status: recorder.status });
  }

  private async tick(over: AbortSignal): Promise<void> {
    const startMs = performance.now();
    try {
      for (let loggedMs = startMs; ; ) {
        await sleep(TICK_MS, undefined, { signal: over });
        await this.checkWanted();
        if (performance.now() - loggedMs < ENTRY_SHARE * (loggedMs - startMs)) continue;
        await this.recorder.flush();
        loggedMs = performance.now();
      }
    } catch (error) {
      if (!over.aborted) this.broken.abort(error);
    }
  }

  /** Stops the job when a caller has cancelled it, and throws when its own caller has lost the rights for it. */
  private async checkWanted(): Promise<void> {
    const { job, dependencies } = this;
    const { path, isScheduled } = job.request;
    if (!isScheduled)
      for (const action of ["read", "write"] as const) dependencies.rights.demand(job, action, path, true);
    if (await dependencies.jobs.isCancelled(job)) this.cancel();
  }

  private async workPatiently(): Promise<void> {
    const { recorder } = this;
    if (recorder.status.fruitless > FRUITLESS_MAX) {
      const sentence =
        "Two replicas in a row died before they got further with this capture, so it may be the cause. What was captured stays; see their logs, and capture smaller trees.";
      throw new CaptureJobError(this.job.id, "UNAVAILABLE", sentence);
    }
    if (this.isResumed) await this.checkWanted();
    for (let stuck = { done: -1, sinceMs: 0 }; ; ) {
      try {
        this.stop.throwIfAborted();
        return await this.capture(recorder.progress.counting ? await this.count() : undefined);
      } catch (error) {
        const done = recorder.progress.entriesDone;
        if (done > stuck.done) stuck = { done, sinceMs: performance.now() };
        const mayPass = !this.stop.aborted && storedError(error).status === "UNAVAILABLE";
        if (!mayPass || performance.now() - stuck.sinceMs > PATIENCE_MS) throw error;
        await sleep(RETRY_MS, undefined, { signal: this.stop });
      }
    }
  }

  private get scope() {
    const { path: tree, exclude } = this.job.request;
    return { tree, exclude, signal: this.stop };
  }

  private async count(): Promise<Found | undefined> {
    const { recorder, dependencies } = this;
    const { entries: entriesTotal, sizeBytes, found } = await dependencies.captures.estimate(this.scope);
    const bytesTotal = sizeBytes - entriesTotal * PATH_BYTES;
    const room = await roomFor(dependencies.volume, entriesTotal, bytesTotal);
    // Callers learn of the room before the first byte is stored.
    await recorder.flush({}, { counting: false, entriesTotal, bytesTotal, room });
    return found;
  }

  private async capture(found: Found | undefined): Promise<void> {
    const { recorder, job } = this;
    const { identity, labels } = job.request;
    const before = { ...recorder.progress };
    const problems = new Problems();
    this.problems = problems;
    const onProgress = ({ seen, added, changed, deleted, bytes }: CaptureProgress): void => {
      const entriesDone = before.entriesDone + added + changed + deleted;
      const bytesDone = before.bytesDone + bytes;
      recorder.raise({
        entriesExamined: seen,
        entriesNew: before.entriesNew + added,
        entriesChanged: before.entriesChanged + changed,
        entriesDeleted: before.entriesDeleted + deleted,
        entriesFailed: problems.failed,
        entriesSkipped: problems.skipped,
        // The tree may have grown since it was counted.
        ...{ entriesDone, entriesTotal: entriesDone, bytesDone, bytesTotal: bytesDone },
      });
    };
    const summary = await this.dependencies.captures.capture({
      ...this.scope,
      identity,
      labels,
      found,
      traceId: job.traceId,
      onProgress,
      onItem: (each) => each.state === "left out" && problems.add(problemOf(each)),
    });
    onProgress(summary);
    // Some entries only seemed to differ.
    recorder.raise({ entriesDone: recorder.progress.entriesTotal, bytesDone: recorder.progress.bytesTotal });
  }
}
