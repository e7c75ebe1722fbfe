import { ArgumentInvalidError } from "../errors/index.js";
import { JobQueue } from "../jobs/job-queue.js";
import { Jobs } from "../jobs/jobs.js";
import type { FilePath } from "../model/paths/path.js";
import type { OperationRecord } from "../model/record.js";
import type { ManagedPaths } from "../past/managed-paths.js";
import { checkPath, findRecord, isGone, isKnown } from "./admission.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { RestoreJob, RestoreLogEntry, RestoreStatus, RestoreView } from "./job.js";
import { type Remainder, remainderOf } from "./remainder.js";
import type { RestoreRequest } from "./request.js";
import { RestoreRunner } from "./run/runner.js";
import { RestoreStateError } from "./state-error.js";
import type { RestoreItem } from "./step.js";

/** The jobs that restore, undo and import. */
export class Restores extends Jobs<RestoreRequest, RestoreLogEntry> {
  readonly managed: ManagedPaths;

  constructor(private readonly dependencies: RestoreDependencies) {
    super(dependencies, new JobQueue("restores", dependencies.limits));
    this.managed = dependencies.managed;
  }

  /** The time right after `operation` committed. Throws INVALID_ARGUMENT when no journal holds that operation. */
  async timeOf(operation: string): Promise<number> {
    const record = await this.recordOf(operation);
    if (record) return await this.dependencies.timeline.timeOf(record, Date.now());
    throw new ArgumentInvalidError({ field: "as_of_operation", problem: "names an operation that no journal holds" });
  }

  recordOf(operation: string): Promise<OperationRecord | undefined> {
    return findRecord(this.dependencies, operation);
  }

  isKnown(path: FilePath): Promise<boolean> {
    return isKnown(this.dependencies, path);
  }

  isGone(path: FilePath): Promise<boolean> {
    return isGone(this.dependencies, path);
  }

  check(request: RestoreRequest): Promise<void> {
    return checkPath(this.dependencies, request);
  }

  failures({ job, status }: RestoreView): Promise<RestoreItem[]> {
    return this.dependencies.jobs.failures(job, status);
  }

  /** For a dry run: the latest job that carries out its plan. */
  async applierOf({ id, request }: RestoreJob): Promise<RestoreView | undefined> {
    return request.dryRun ? await this.dependencies.jobs.applierOf(id) : undefined;
  }

  remainderOf(view: RestoreView): Promise<Remainder | undefined> {
    return remainderOf(this.dependencies.jobs, view);
  }

  finisherOf(id: string): Promise<RestoreView | undefined> {
    return this.dependencies.jobs.finisherOf(id);
  }

  /** Refuses to finish a job twice, which would replace the work since. The job of `requestId` may be a retry. */
  async assertUnfinished(id: string, requestId: string): Promise<void> {
    const { job } = (await this.finisherOf(id)) ?? {};
    if (job && (requestId === "" || job.requestId !== requestId))
      throw new RestoreStateError(id, `was taken up by job ${job.id}`, "see what that job has left");
  }

  /** Refuses a plan with which a second job could do nothing. The job of `requestId` may be a retry at another replica. */
  async assertUnapplied(planId: string, requestId: string): Promise<void> {
    await this.dependencies.jobs.assertUnredacted(planId);
    const { job, status } = (await this.dependencies.jobs.applierOf(planId)) ?? {};
    const state = status?.progress.state;
    if (!job || (requestId !== "" && job.requestId === requestId)) return;
    if (state === "RUNNING") throw new RestoreStateError(planId, `is being applied by job ${job.id}`, "watch that job");
    if (state === "SUCCEEDED")
      throw new RestoreStateError(planId, `was applied already, by job ${job.id}`, "make a new dry run");
  }

  protected newRunner(view: RestoreView, isResumed: boolean): RestoreRunner {
    // All restores together use at most a quarter of the replica's concurrent operations.
    const share = () => Math.ceil(this.dependencies.limits.operationsMax / 4 / Math.max(1, this.active));
    return new RestoreRunner(this.dependencies, view, isResumed, this.draining.signal, share);
  }

  protected override admit(request: RestoreRequest): Promise<void> {
    return this.dependencies.checkLock(request);
  }

  /**
   * Whether a retried request gets this job as its answer. A job that failed before it had a plan, for example during a
   * rebuild of the index, has changed nothing. A retry then starts a new job.
   */
  protected override answersRetries({ error, plan }: RestoreStatus): boolean {
    return !error || plan !== undefined;
  }

  protected override canonicalFormOf({ archive }: RestoreRequest): unknown {
    return [archive?.sha256, archive?.keepOwners];
  }

  protected override async release({ id, request }: RestoreJob): Promise<void> {
    if (request.archive) await this.dependencies.archives?.remove(request);
    await this.dependencies.history.release(id);
  }
}
