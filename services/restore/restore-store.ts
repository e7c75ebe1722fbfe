import { ignoreDamagedJob } from "../jobs/job-files.js";
import { JobStore } from "../jobs/job-store.js";
import { isFull, orFromReserve } from "../volume/spending.js";
import type { Volume } from "../volume/volume.js";
import { FAILURES_MAX, type Job, type JobLogEntry, type JobStatus, RESTORES } from "./job.js";
import type { RestoreRequest } from "./request.js";
import { noRoomFor } from "./room/refusal.js";
import type { Drop, RestoreItem, RestorePlan } from "./step.js";
import { StoredPlan } from "./stored-plan.js";

/** A job that makes room has to run on a full volume (I20). Any other would only use up the reserve. */
const withReserve = <T>({ request }: Job, write: () => Promise<T>): Promise<T> =>
  request.makeRoom ? orFromReserve(write) : write();

/** For a write without which the job changes nothing. */
const beforeChanges = <T>(job: Job, write: () => Promise<T>): Promise<T> =>
  withReserve(job, write).catch((error: unknown) =>
    Promise.reject(isFull(error) ? noRoomFor(job.request, undefined, error) : error),
  );

/** The restore jobs on the volume, with their plans. */
export class RestoreStore extends JobStore<RestoreRequest, JobLogEntry> {
  constructor(
    volume: Volume,
    /** Audits drops before the log has them. After a kill in between, they are audited twice. */
    private readonly onDrops: (job: Job, drops: readonly Drop[]) => Promise<void> = async () => undefined,
  ) {
    super(volume, RESTORES);
  }

  override create(job: Job): Promise<void> {
    return beforeChanges(job, () => super.create(job));
  }

  override claimKey(job: Job): Promise<Job> {
    return beforeChanges(job, () => super.claimKey(job));
  }

  override async append(job: Job, entry: JobLogEntry): Promise<boolean> {
    if (entry.drops && !job.request.dryRun) await this.onDrops(job, entry.drops);
    return await (entry.status.plan ? withReserve : beforeChanges)(job, () => super.append(job, entry));
  }

  async failures(job: Job, { failedIn }: JobStatus): Promise<RestoreItem[]> {
    const found: RestoreItem[] = [];
    for (const number of failedIn) {
      const entry = await this.entry(job, number).catch(ignoreDamagedJob);
      found.push(...(entry?.items ?? []).filter(({ action }) => action === "FAILED"));
    }
    return found.slice(0, FAILURES_MAX);
  }

  /** The plan counts once an entry names it. */
  writePlan(job: Job, plan: RestorePlan, stop: AbortSignal): Promise<StoredPlan> {
    return beforeChanges(job, () => StoredPlan.write(this.files, job.id, plan, stop));
  }

  async statusOf(id: string): Promise<JobStatus> {
    const job = await this.files.read<Job>(`jobs/${id}/job`);
    return (await this.entry(job, await this.length(job))).status;
  }

  /** The plan of a job; an empty one when it has made none. */
  async readPlan(id: string): Promise<StoredPlan> {
    return new StoredPlan(this.files, id, (await this.statusOf(id)).plan);
  }
}
