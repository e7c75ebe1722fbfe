import { ulid } from "ulid";
import { ignoreDamagedJob } from "../jobs/job-files.js";
import { JobStore } from "../jobs/job-store.js";
import { isFull, orFromReserve } from "../volume/spending.js";
import type { Volume } from "../volume/volume.js";
import { FAILURES_MAX, type Job, type JobLogEntry, type JobStatus, RESTORES } from "./job.js";
import type { RestoreRequest } from "./request.js";
import { noRoomFor } from "./room/refusal.js";
import type { Drop, RestoreItem, RestorePlan, Step } from "./step.js";

/** Steps in one file of a plan, so that reading it does not hold up other calls. */
const PAGE = 5_000;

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
  writePlan(job: Job, plan: RestorePlan): Promise<NonNullable<JobStatus["plan"]>> {
    return beforeChanges(job, () => this.writePages(job, plan));
  }

  private async writePages({ id }: Job, { steps, before, after, drops = [] }: RestorePlan) {
    const name = `plan.${ulid()}`;
    const pages = Math.ceil(Math.max(steps.length, before.length, after.length, drops.length) / PAGE);
    try {
      for (let page = 0; page < pages; page++) {
        const part = <Each>(all: readonly Each[]) => all.slice(page * PAGE, (page + 1) * PAGE);
        await this.files.write(`jobs/${id}`, `${name}.${page}`, {
          steps: part(steps),
          before: part(before),
          after: part(after),
          drops: part(drops),
        });
      }
    } catch (error) {
      // A full volume needs the room, also for the entry that ends the job.
      for (let page = 0; page < pages; page++) await this.files.remove(`jobs/${id}/${name}.${page}`);
      throw error;
    }
    return { name, pages };
  }

  async statusOf(id: string): Promise<JobStatus> {
    const job = await this.files.read<Job>(`jobs/${id}/job`);
    return (await this.entry(job, await this.length(job))).status;
  }

  /** The plan of a job; an empty one when it has made none. */
  async readPlan(id: string): Promise<RestorePlan> {
    const { plan } = await this.statusOf(id);
    const pages: RestorePlan[] = [];
    while (plan && pages.length < plan.pages)
      pages.push(await this.files.read(`jobs/${id}/${plan.name}.${pages.length}`));
    return {
      steps: ([] as Step[]).concat(...pages.map(({ steps }) => steps)),
      before: pages.flatMap(({ before }) => before),
      after: pages.flatMap(({ after }) => after),
      drops: pages.flatMap(({ drops = [] }) => drops),
    };
  }
}
