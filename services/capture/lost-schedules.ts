import { STEP_SCHEDULES } from "../jobs/schedule-catalog.js";
import { SCHEDULES, ScheduleFiles, tombstoneOf } from "../jobs/schedule-files.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";
import type { Volume } from "../volume/volume.js";
import { scheduledPathOf } from "./job.js";
import { OWN_INCIDENTS_MAX, ScheduleIncidents } from "./schedule-incidents.js";
import type { ScheduleStore } from "./schedule-store.js";

/** How many shards of runs one check searches. */
const STEP_SHARDS = 64;

/**
 * Keeps an incident open for each capture schedule whose file has vanished without being removed through the API. A
 * schedule is known to have existed if the catalog has had it, or if one of its capture jobs remains.
 */
export class LostSchedules {
  /**
   * The schedules whose files are gone, in the order of their next check. Each has its tree and a time at which it
   * existed, or else its last run tells those.
   */
  private readonly missing = new Map<string, { readonly path: string; readonly timeMs: number } | undefined>();
  /** The shards whose runs this replica has yet to search, once, for schedules that were lost before its start. */
  private unsearched: string[] | undefined;
  private readonly incidents: ScheduleIncidents;

  constructor(
    private readonly volume: Volume,
    private readonly schedules: ScheduleStore,
    incidents: Pick<Incidents, "open" | "close">,
  ) {
    const many = `More than ${OWN_INCIDENTS_MAX} schedules are lost, so their trees are no longer captured: another program has deleted their files. A mirror puts them back. \`safefile schedules\` lists those that are left.`;
    this.incidents = new ScheduleIncidents(incidents, "schedule", many);
    schedules.catalog.vanished.subscribe((name, outline) =>
      this.missing.set(name, outline && { path: outline.path, timeMs: Date.now() }),
    );
  }

  async check(): Promise<void> {
    const { missing, schedules } = this;
    const { entries } = await schedules.catalog.refresh();
    await this.search();
    const files = new ScheduleFiles(this.volume);
    for (const [name, before] of [...missing].slice(0, STEP_SCHEDULES)) {
      const known = entries.has(name) ? undefined : (before ?? (await this.byLastRun(name)));
      const isLost = known && (await files.isLost(`${SCHEDULES}/${name}`, known.timeMs));
      // Otherwise it has come back and vanished again meanwhile.
      if (missing.get(name) === before) missing.delete(name);
      if (!isLost) {
        this.incidents.close(name);
        continue;
      }
      missing.set(name, known);
      const message =
        `The schedule of ${known.path || "the volume"} is lost, so that tree is no longer captured: another program ` +
        `has deleted ${schedules.fileOf(name)}. A mirror puts it back. Otherwise store it again with ` +
        "`safefile capture PATH --every INTERVAL`.";
      this.incidents.open(name, known.path, message);
    }
  }

  private async search(): Promise<void> {
    const { catalog, runs } = this.schedules;
    this.unsearched ??= await runs.shards();
    if (this.unsearched.length === 0) return;
    const others = new Set(catalog.otherNames);
    for (const shard of this.unsearched.slice(0, STEP_SHARDS)) {
      for (const name of (await runs.inShard(shard)).keys())
        if (!catalog.entries.has(name) && !others.has(tombstoneOf(name)) && !this.missing.has(name))
          this.missing.set(name, undefined);
      this.unsearched.shift();
    }
  }

  private async byLastRun(name: string) {
    const { runs } = this.schedules;
    const job = await runs.job((await runs.of(name)).at(-1));
    return job && { path: scheduledPathOf(job.request), timeMs: job.createTimeMs };
  }
}
