import { oldestFirst, type SnapshotCatalog } from "../history/catalog/catalog.js";
import type { History } from "../history/history.js";
import type { SnapshotSteps } from "../history/snapshots/snapshots.js";
import { shownOf } from "../model/paths/release.js";
import { keptBy } from "../model/restore-points.js";
import { datedName, type Snapshot } from "../model/snapshot.js";
import { type CaptureJob, scheduledPathOf } from "./job.js";
import type { ScheduleStore } from "./schedule-store.js";

/**
 * The name prefix for the snapshots of a scheduled deployment (`safefile deploy`). Their path is the directory of the
 * current release, not the scheduled path. That directory may also be scheduled directly, so only the prefix shows
 * which schedule a snapshot belongs to.
 */
const OF_RELEASE = "auto-release";

const scheduleOf = ({ name, path }: Snapshot) => (name.startsWith(OF_RELEASE) ? shownOf(path)?.path : path);

/** The snapshots that may be restore points of the schedule at `scheduled`, which has now captured `path`. */
async function candidatesIn(catalog: SnapshotCatalog, scheduled: string, path: string): Promise<Snapshot[]> {
  const releases = /^.*?[^/]\.releases(?=\/)/s.exec(path === scheduled ? "" : path)?.[0] ?? `${scheduled}.releases`;
  const ofReleases = await Array.fromAsync(catalog.snapshotsWithin(releases));
  return [...(await catalog.snapshotsOf(scheduled)), ...ofReleases].sort(oldestFirst);
}

/** Takes a snapshot, called a restore point, after each scheduled capture. */
export class RestorePoints {
  constructor(
    private readonly history: Pick<History, "snapshotting">,
    private readonly schedules: Pick<ScheduleStore, "of">,
  ) {}

  /** Snapshots a scheduled capture. The same manifest update drops the restore points that `keep` no longer retains. */
  async add(
    job: CaptureJob,
    left: Pick<Snapshot, "uncaptured" | "leftOut" | "unsteady">,
    steps: SnapshotSteps,
  ): Promise<void> {
    const { path, exclude, keep: keptAtStart, deployed } = job.request;
    const scheduled = scheduledPathOf(job.request);
    // Read the retention rules again: since the job started, the schedule may have been changed to keep more snapshots.
    const keep = keptAtStart && (await this.schedules.of(scheduled))?.request.keep;
    if (!keep) return;
    const thin = (all: readonly Snapshot[]): readonly Snapshot[] => {
      const isPoint = (each: Snapshot): boolean => scheduleOf(each) === scheduled && each.role?.is === "restore point";
      const kept = keptBy(keep, all.filter(isPoint));
      return all.filter((each) => !isPoint(each) || kept.has(each));
    };
    // The name is derived from the job, so this is idempotent if another replica takes the job over.
    const name = datedName(deployed ? OF_RELEASE : "auto", job.createTimeMs, job.id);
    const point = { name, path, exclude, hasCapture: true, ...left, role: { is: "restore point" } as const };
    await this.history.snapshotting.createOwn(point, thin, steps, (catalog) => candidatesIn(catalog, scheduled, path));
  }
}
