import { Recorder } from "../jobs/recorder.js";
import { Runner, type Summary } from "../jobs/runner.js";
import { storedError } from "../jobs/stored-error.js";
import type { CaptureJobDependencies } from "./dependencies.js";
import { PATH_BYTES } from "./engine/batch.js";
import type { CaptureDifference } from "./engine/difference.js";
import type { CaptureEstimate, CaptureProgress } from "./engine/outcome.js";
import { spaceFor } from "./engine/space.js";
import { refuseGone } from "./gone.js";
import type { CaptureEntry, CaptureJobRequest, CaptureView, NO_COUNTS } from "./job.js";
import { Problems, problemOf } from "./problems.js";

/** How long a capture waits for a volume or an index that is unavailable, before it fails. */
const PATIENCE_MS = 30_000;
const RETRY_MS = 1_000;

/**
 * Runs a capture job:
 *
 *     count       walks the tree without opening files, to find the totals and the space needed
 *     judge       `CaptureGuard` opens an alarm if the walk has found mass deletion or damage
 *     capture     stores what differs. It walks again only if the first walk's result was too large to keep
 *     keep        a scheduled capture takes a snapshot as a restore point, and first repeats while the tree changes
 *
 * A capture is idempotent and needs no checkpoint: a runner that takes over walks again, and stores what still differs.
 */
export class CaptureRunner extends Runner<CaptureJobRequest, CaptureEntry> {
  private problems = new Problems();
  private unsteadyPaths: readonly string[] = [];

  constructor(
    private readonly dependencies: CaptureJobDependencies,
    { job, status }: CaptureView,
    draining: AbortSignal,
  ) {
    super(dependencies, new Recorder(dependencies.jobs, job, status), draining);
  }

  protected async attempt() {
    this.stop.throwIfAborted();
    await this.capture();
    return this.problems.failed > 0 ? "PARTIALLY_FAILED" : "SUCCEEDED";
  }

  protected override retryAfterMs(error: unknown, stuckMs: number): number | undefined {
    return storedError(error).status === "UNAVAILABLE" && stuckMs <= PATIENCE_MS ? RETRY_MS : undefined;
  }

  protected override needs() {
    const { path, isScheduled } = this.job.request;
    return isScheduled ? [] : (["read", "write"] as const).map((action) => [action, path] as const);
  }

  protected summary(): Summary<CaptureEntry> {
    const { failed, skipped, first } = this.problems;
    return {
      status: { problems: first, unsteadyPaths: this.unsteadyPaths },
      progress: { entriesFailed: failed, entriesSkipped: skipped },
    };
  }

  private get scope() {
    const { path: tree, exclude } = this.job.request;
    return { tree, exclude, signal: this.stop };
  }

  private async count({ entries: entriesTotal, sizeBytes }: CaptureEstimate): Promise<void> {
    const { recorder, dependencies } = this;
    const bytesTotal = sizeBytes - entriesTotal * PATH_BYTES;
    const room = await spaceFor(dependencies.volume, entriesTotal, bytesTotal);
    // Report the space estimate before the first byte is stored.
    await recorder.flush({}, { counting: false, entriesTotal, bytesTotal, room });
  }

  private async capture(): Promise<void> {
    const { recorder, job } = this;
    const { identity, labels } = job.request;
    const before = { ...recorder.progress };
    this.problems = new Problems();
    const onProgress = ({ seen, added, changed, deleted, bytes }: CaptureProgress): void => {
      const entriesDone = before.entriesDone + added + changed + deleted;
      const bytesDone = before.bytesDone + bytes;
      this.raise({
        entriesExamined: seen,
        entriesNew: before.entriesNew + added,
        entriesChanged: before.entriesChanged + changed,
        entriesDeleted: before.entriesDeleted + deleted,
        entriesFailed: this.problems.failed,
        entriesSkipped: this.problems.skipped,
        // Raise the totals to at least the work done, because the tree may have grown since it was counted.
        ...{ entriesDone, entriesTotal: entriesDone, bytesDone, bytesTotal: bytesDone },
      });
    };
    const onItem = (each: CaptureDifference) => each.state === "left out" && this.problems.add(problemOf(each));
    // In a deployment, a symlink points to the served release. Capture the symlink too, so that the history shows which
    // release was served even if another program has switched the link.
    const tree = job.request.deployed?.link;
    if (tree) await this.dependencies.captureGuard.capture({ tree, identity, labels, onItem, signal: this.stop });
    const ofLink = [...this.problems.first];
    const onRepeat = (): void => {
      this.problems = new Problems();
      for (const each of ofLink) this.problems.add(each);
    };
    const makesPoint = job.request.isScheduled && job.request.keep !== undefined;
    using steadiness = makesPoint ? this.dependencies.captureGuard.steadinessOf(this.scope) : undefined;
    const summary = await this.dependencies.captureGuard.capture({
      ...this.scope,
      steadiness,
      onRepeat,
      identity,
      labels,
      onEstimate: recorder.progress.counting ? (estimate) => this.count(estimate) : undefined,
      id: job.id,
      traceId: job.traceId,
      onProgress,
      onItem,
    });
    onProgress(summary);
    const { unsteady, left } = summary;
    this.unsteadyPaths = unsteady.first;
    recorder.progress.entriesUnsteady = unsteady.count;
    // Raise the progress to 100 %. The totals were an estimate, and may include entries that turned out to be unchanged
    // and so were never counted as done.
    this.raise({ entriesDone: recorder.progress.entriesTotal, bytesDone: recorder.progress.bytesTotal });
    if (!job.request.isScheduled) return;
    // The deletions are recorded by now. If the whole tree is gone, fail instead of adding a restore point, because
    // empty restore points would push the useful ones out of retention.
    await refuseGone(this.dependencies.volume, job.request.path);
    const steps = { signal: this.stop, unsteadyDirectories: steadiness?.directories };
    await this.dependencies.restorePoints.add(job, { ...left, unsteady: unsteady.count || undefined }, steps);
  }

  /**
   * Updates the progress counts, but never lowers them. So progress does not go backwards when the walk is restarted.
   */
  private raise(counts: Partial<typeof NO_COUNTS>): void {
    const { progress } = this.recorder;
    for (const [name, count] of Object.entries(counts) as [keyof typeof counts, number][])
      progress[name] = Math.max(progress[name], count);
  }
}
