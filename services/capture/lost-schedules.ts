import { ignoreDamagedJob } from "../jobs/job-files.js";
import type { JobStore } from "../jobs/job-store.js";
import { SCHEDULES, ScheduleFiles } from "../jobs/schedule-files.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";
import { shownName } from "../volume/store/history-root.js";
import { type CaptureEntry, type CaptureJobRequest, scheduledPathOf } from "./job.js";
import type { Schedule } from "./schedule-store.js";

const SCHEDULE_OR_RUN = /^([0-9a-f]{64})(?:\.(\d+))?$/;

/**
 * Keeps an incident open for each capture schedule whose file has vanished without being removed through the API. A
 * schedule is known to have existed if this replica has listed it before, or if one of its capture jobs remains.
 */
export class LostSchedules {
  /** For each schedule name: the path of the scheduled tree, and a time at which the schedule existed. */
  private readonly known = new Map<string, { readonly path: string; readonly timeMs: number }>();
  /** The schedule names that appeared in the previous listing of the schedules directory. */
  private listed = new Set<string>();

  constructor(
    private readonly jobs: JobStore<CaptureJobRequest, CaptureEntry>,
    private readonly incidents: Pick<Incidents, "open" | "close">,
  ) {}

  async check(): Promise<void> {
    const { known, incidents } = this;
    const present = await this.list();
    const files = new ScheduleFiles(this.jobs.files.volume);
    for (const [name, { path, timeMs }] of known) {
      if (!present.has(name) && (await files.isLost(`${SCHEDULES}/${name}`, timeMs))) {
        const file = shownName(this.jobs.files.volume, `${SCHEDULES}/${name}`);
        const message =
          `The schedule of ${path || "the volume"} is lost, so that tree is no longer captured: another program has ` +
          `deleted ${file}. A mirror puts it back. Otherwise store it again with ` +
          "`safefile capture PATH --every INTERVAL`.";
        incidents.open(`schedule ${name}`, { kind: "CAPTURE", path, message });
        continue;
      }
      incidents.close(`schedule ${name}`);
      if (!present.has(name)) known.delete(name);
    }
  }

  /** Brings `known` up to date, and returns the names of the schedules whose file exists. */
  private async list(): Promise<Set<string>> {
    const { jobs, known } = this;
    const timeMs = Date.now();
    const leaves = (await jobs.files.list("schedules")).map((leaf) => SCHEDULE_OR_RUN.exec(leaf));
    const byName = Map.groupBy(
      leaves.filter((each) => each !== null),
      ([, name = ""]) => name,
    );
    const present = new Set<string>();
    for (const [name, own] of byName) {
      const runs = own.map(([, , run]) => Number(run ?? 0));
      if (runs.includes(0)) {
        present.add(name);
        const read = () => jobs.files.find<Schedule>(`schedules/${name}`).catch(ignoreDamagedJob);
        const path = known.get(name)?.path ?? (await read())?.request.path;
        if (path !== undefined) known.set(name, { path, timeMs });
      } else if (!this.listed.has(name)) {
        const job = await jobs.byKey(`schedules/${name}.${Math.max(...runs)}`).catch(ignoreDamagedJob);
        if (job) known.set(name, { path: scheduledPathOf(job.request), timeMs: job.createTimeMs });
      }
    }
    this.listed = new Set(byName.keys());
    return present;
  }
}
