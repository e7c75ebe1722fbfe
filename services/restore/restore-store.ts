import { ignoreDamagedJob } from "../jobs/job-files.js";
import { JobStore } from "../jobs/job-store.js";
import { isFull, orFromReserve } from "../volume/reserve-use.js";
import type { Volume } from "../volume/volume.js";
import { FAILURES_MAX, RESTORES, type RestoreJob, type RestoreLogEntry, type RestoreStatus } from "./job.js";
import type { RestoreRequest } from "./request.js";
import { noSpaceForRestore } from "./space/refusal.js";
import type { Drop, RestoreItem, RestorePlan } from "./step.js";
import { StoredPlan } from "./stored-plan.js";

/** A job that makes room has to run on a full volume (I20). Any other would only use up the reserve. */
const withReserve = <T>({ request }: RestoreJob, write: () => Promise<T>): Promise<T> =>
  request.makeRoom ? orFromReserve(write) : write();

/** For a write without which the job changes nothing. */
const beforeChanges = <T>(job: RestoreJob, write: () => Promise<T>): Promise<T> =>
  withReserve(job, write).catch((error: unknown) =>
    Promise.reject(isFull(error) ? noSpaceForRestore(job.request, undefined, error) : error),
  );

/** The restore jobs on the volume, with their plans. */
export class RestoreStore extends JobStore<RestoreRequest, RestoreLogEntry> {
  constructor(
    volume: Volume,
    /** Audits drops before the log has them. After a kill in between, they are audited twice. */
    private readonly onDrops: (job: RestoreJob, drops: readonly Drop[]) => Promise<void> = async () => undefined,
  ) {
    super(volume, RESTORES);
  }

  override create(job: RestoreJob): Promise<void> {
    return beforeChanges(job, () => super.create(job));
  }

  override claimKey(job: RestoreJob): Promise<RestoreJob> {
    return beforeChanges(job, () => super.claimKey(job));
  }

  override async append(job: RestoreJob, entry: RestoreLogEntry): Promise<boolean> {
    if (entry.drops && !job.request.dryRun) await this.onDrops(job, entry.drops);
    return await (entry.status.plan ? withReserve : beforeChanges)(job, () => super.append(job, entry));
  }

  async failures(job: RestoreJob, { failedIn }: RestoreStatus): Promise<RestoreItem[]> {
    const found: RestoreItem[] = [];
    for (const number of failedIn) {
      const entry = await this.entry(job, number).catch(ignoreDamagedJob);
      found.push(...(entry?.items ?? []).filter(({ action }) => action === "FAILED"));
    }
    return found.slice(0, FAILURES_MAX);
  }

  /** The plan counts once an entry names it. */
  writePlan(job: RestoreJob, plan: RestorePlan, stop: AbortSignal): Promise<StoredPlan> {
    return beforeChanges(job, () => StoredPlan.write(this.files, job.id, plan, stop));
  }

  async statusOf(id: string): Promise<RestoreStatus> {
    const job = await this.files.read<RestoreJob>(`jobs/${id}/job`);
    return (await this.entry(job, await this.length(job))).status;
  }

  /** The plan of a job; an empty one when it has made none. */
  async readPlan(id: string): Promise<StoredPlan> {
    return new StoredPlan(this.files, id, (await this.statusOf(id)).plan);
  }
}
