import type { Permit } from "../admission/shares.js";
import type { JobOrder } from "../jobs/job.js";
import { JobQueue } from "../jobs/job-queue.js";
import { Jobs, type MayFollow } from "../jobs/jobs.js";
import { Cache } from "../memory/cache.js";
import { isFull } from "../volume/reserve/reserve-use.js";
import type { CaptureJobDependencies } from "./dependencies.js";
import type { CaptureEntry, CaptureJob, CaptureJobRequest, CaptureView } from "./job.js";
import { CaptureRunner } from "./runner.js";

/** The lane of all scheduled captures. No identity has this name. */
const SCHEDULES = "\0schedules";

/** The jobs that capture trees, for callers and for schedules. */
export class CaptureJobs extends Jobs<CaptureJobRequest, CaptureEntry> {
  /** The trees that `judge` is checking for mass deletion or damage because their capture job could not be stored. */
  private readonly judging = new Set<string>();
  /** What decides who may see each job. Schedules keep thousands of jobs, of which most callers may see few. */
  private readonly owners = new Cache<string, CaptureJobRequest>("captureOwners");

  constructor(private readonly dependencies: CaptureJobDependencies) {
    super(dependencies, new JobQueue("captures", dependencies.limits));
  }

  /**
   * Starts a capture job. If the volume is too full to store the job, the tree is still checked for mass deletion or
   * damage, since an attack may be what has filled the volume.
   */
  override async startAs(key: string | undefined, order: JobOrder<CaptureJobRequest>, permit: Permit) {
    try {
      return await super.startAs(key, order, permit);
    } catch (error) {
      if (isFull(error)) await this.judge(order.request);
      throw error;
    }
  }

  private async judge({ path: tree, exclude }: CaptureJobRequest): Promise<void> {
    const { captureGuard, warn } = this.dependencies;
    if (this.judging.has(tree) || this.judging.size >= this.queue.slots.limit) return;
    this.judging.add(tree);
    await captureGuard
      .judge({ tree, exclude, signal: this.draining.signal })
      .catch((error: unknown) => warn("a tree on a full volume cannot be judged", "", error));
    this.judging.delete(tree);
  }

  /** All schedules together run as many captures as one caller may. One that is due beyond that stays due. */
  get takesScheduled(): boolean {
    return this.queue.sizeOf(SCHEDULES) < this.queue.slots.share;
  }

  protected override laneOf({ identity, isScheduled }: CaptureJobRequest): string {
    return isScheduled ? SCHEDULES : identity;
  }

  protected override isHidden(id: string, mayFollow: MayFollow<CaptureJobRequest>): boolean {
    const request = this.owners.get(id);
    return request !== undefined && !mayFollow(request);
  }

  protected override noteListed({ id, request: { path, identity, isScheduled = false } }: CaptureJob): void {
    this.owners.set(id, { path, identity, isScheduled, exclude: [], labels: {} });
  }

  protected newRunner(view: CaptureView): CaptureRunner {
    return new CaptureRunner(this.dependencies, view, this.draining.signal);
  }
}
