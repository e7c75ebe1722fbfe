import { incompleteOf } from "../jobs/job.js";
import { ignoreDamagedJob } from "../jobs/job-files.js";
import { JobStore } from "../jobs/job-store.js";
import { asHint } from "../model/async/hint.js";
import type { FilePath } from "../model/paths/path.js";
import { isFull, orFromReserve } from "../volume/reserve/reserve-use.js";
import type { Volume } from "../volume/volume.js";
import {
  FAILURES_MAX,
  hasChanges,
  hasEnded,
  RESTORES,
  type RestoreJob,
  type RestoreLogEntry,
  type RestoreStatus,
  type RestoreView,
} from "./job.js";
import type { RestoreRequest } from "./request.js";
import { noSpaceForRestore } from "./space/refusal.js";
import { RestoreStateError } from "./state-error.js";
import type { Drop, RestoreItem, RestorePlan } from "./step.js";
import { StoredPlan } from "./stored-plan.js";

/** Begins the name of a mark in the directory of a dry run. The id of a job that applies its plan follows. */
const APPLIED = "applied.";
/** Likewise in the directory of a job that has left work. The id of a job that takes it up follows. */
const FINISHED = "finished.";

/**
 * Runs `write`, which stores one of the job's files. If the volume is full and the job has `makeRoom`, it may use the
 * disk space reserved for emergencies. Such a job frees space, and so must be able to run on a full volume (I20).
 */
const withReserve = <T>({ request }: RestoreJob, write: () => Promise<T>): Promise<T> =>
  request.makeRoom ? orFromReserve(write) : write();

/** Wraps a write that precedes the job's first change, and reports a full volume as a refusal of the restore. */
const beforeChanges = <T>(job: RestoreJob, write: () => Promise<T>): Promise<T> =>
  withReserve(job, write).catch((error: unknown) =>
    Promise.reject(isFull(error) ? noSpaceForRestore(job.request, undefined, error) : error),
  );

const hasBegun = ({ status }: RestoreView): boolean => status.plan !== undefined || !hasEnded(status);

/** The restore jobs on the volume, with their plans. */
export class RestoreStore extends JobStore<RestoreRequest, RestoreLogEntry> {
  constructor(
    volume: Volume,
    /**
     * Writes audit entries for the contents that `--make-room` has discarded. It is called before they go into the
     * job's log, so a crash in between duplicates audit entries and loses none.
     */
    private readonly onDrops: (job: RestoreJob, drops: readonly Drop[]) => Promise<void> = async () => undefined,
  ) {
    super(volume, RESTORES);
  }

  override async create(job: RestoreJob): Promise<void> {
    await beforeChanges(job, () => super.create(job));
    // Without the mark, a second job can start with the plan. That job leaves alone what this one has changed.
    if (job.request.planId) await asHint(this.files.mark(`jobs/${job.request.planId}/${APPLIED}${job.id}`));
    // Without this one, the earlier job goes on offering to be finished.
    if (job.request.finishes) await asHint(this.files.mark(`jobs/${job.request.finishes}/${FINISHED}${job.id}`));
  }

  /** The latest job that carries out the plan of the dry run `id`. A job that ended before its first step is ignored. */
  applierOf(id: string): Promise<RestoreView | undefined> {
    return this.latestMarked(id, APPLIED, hasBegun);
  }

  /** The latest job that has taken up what the job `id` has left. A dry run counts if it has found nothing to do. */
  finisherOf(id: string): Promise<RestoreView | undefined> {
    return this.latestMarked(id, FINISHED, (view) =>
      view.job.request.dryRun
        ? hasEnded(view.status) && !hasChanges(view.status) && !incompleteOf(RESTORES, view)
        : hasBegun(view),
    );
  }

  private async latestMarked(id: string, prefix: string, counts: (view: RestoreView) => boolean) {
    const marks = (await this.files.list(`jobs/${id}`)).filter((name) => name.startsWith(prefix));
    for (const mark of marks.sort().reverse()) {
      const job = await this.find(mark.slice(prefix.length)).catch(ignoreDamagedJob);
      const view = job && { job, status: await this.status(job) };
      if (view && counts(view)) return view;
    }
    return undefined;
  }

  /** Refuses the plan of a dry run that has lost steps, on which the others may depend. */
  async assertUnredacted(id: string): Promise<void> {
    if (await this.isRedacted(id))
      throw new RestoreStateError(id, "named paths that were purged since", "make a new dry run");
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

  /** Stores a plan. It takes effect only when a log entry references it. */
  writePlan(job: RestoreJob, plan: RestorePlan, stop: AbortSignal): Promise<StoredPlan> {
    return beforeChanges(job, () => StoredPlan.write(this.files, job.id, plan, stop));
  }

  /** The entries whose mode a job has narrowed. Only its log has those that it has not brought. */
  async *narrowedBy(id: string): AsyncGenerator<FilePath> {
    const { entry: last, progress } = await this.statusOf(id);
    if (!progress.entriesNarrowed) return;
    const job = await this.files.read<RestoreJob>(`jobs/${id}/job`);
    for (let number = 1; number <= last; number++)
      for (const { path, isNarrowed } of (await this.entry(job, number)).items) if (isNarrowed) yield path;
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
