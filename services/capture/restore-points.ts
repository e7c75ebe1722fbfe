import type { History } from "../history/history.js";
import { shownOf } from "../model/release.js";
import { keptBy } from "../model/restore-points.js";
import { datedName, type Snapshot } from "../model/snapshot.js";
import { type CaptureJob, scheduledPathOf } from "./job.js";
import type { ScheduleStore } from "./schedule-store.js";

/** Tells the restore points of a deployed path from those of a schedule that names a release. */
const OF_RELEASE = "auto-release";

const scheduleOf = ({ name, path }: Snapshot) => (name.startsWith(OF_RELEASE) ? shownOf(path)?.path : path);

/** Keeps the captures of schedules as snapshots. */
export class RestorePoints {
  constructor(
    private readonly history: Pick<History, "snapshotting">,
    private readonly schedules: Pick<ScheduleStore, "of">,
  ) {}

  /** Makes the snapshot of a scheduled capture. The same swap drops those that the rules no longer keep. */
  async add(
    job: CaptureJob,
    left: Pick<Snapshot, "uncaptured" | "leftOut" | "unsteady">,
    signal: AbortSignal,
  ): Promise<void> {
    const { path, exclude, keep: keptAtStart, deployed } = job.request;
    const scheduled = scheduledPathOf(job.request);
    // A schedule that has replaced the job's own may keep more.
    const keep = keptAtStart && (await this.schedules.of(scheduled))?.request.keep;
    if (!keep) return;
    const thin = (all: readonly Snapshot[]): readonly Snapshot[] => {
      const isPoint = (each: Snapshot): boolean => scheduleOf(each) === scheduled && each.role?.is === "restore point";
      const kept = keptBy(keep, all.filter(isPoint));
      return all.filter((each) => !isPoint(each) || kept.has(each));
    };
    // The name follows from the job, so a runner that takes it over makes no second one.
    const name = datedName(deployed ? OF_RELEASE : "auto", job.createTimeMs, job.id);
    const point = { name, path, exclude, hasCapture: true, ...left, role: { is: "restore point" } as const };
    await this.history.snapshotting.createOwn(point, thin, signal);
  }
}
