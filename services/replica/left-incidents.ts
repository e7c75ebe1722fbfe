import type { Config } from "../config/config.js";
import { SCHEDULES, ScheduleFiles } from "../jobs/schedule-files.js";
import type { Incident } from "../monitoring/incidents/incident.js";
import { membersOf } from "../storage/journal/members.js";
import type { Components } from "./wiring/assembly.js";

/**
 * An incident stays open while its *condition* holds. This lists the conditions that a replica notices only now and
 * then: a full volume, a stuck wait for all replicas to compact ("barrier"), and other programs' files in `.safefile`
 * ("foreign"). Not noticing them proves nothing. So their incidents are resolved only after this replica has seen the
 * condition end.
 */
const UNTIL_CLOSED = ["VOLUME_FULL", "barrier", "foreign"];
/**
 * Most other conditions are checked periodically. If this replica has not detected such a condition within this many
 * check intervals, the condition counts as over.
 */
const ROUNDS = 3;

/** Resolves the open incidents of replicas that have stopped or died, once their conditions are over. */
export class LeftIncidents {
  /** For each condition in UNTIL_CLOSED, when this replica last saw that it was over. */
  private readonly closedMs = new Map<string, number>();
  /** When `check` first ran, by the monotonic clock. */
  private firstCheckMs: number | undefined;
  /**
   * Identifies the set of running replicas at the last check that found nothing to resolve. New work arises only when a
   * replica ends, so `check` returns early while this value is unchanged.
   */
  private settledWith: string | undefined;

  constructor(
    private readonly components: Components,
    private readonly config: Config,
  ) {
    components.notices.incidents.closed.subscribe((key) => {
      if (UNTIL_CLOSED.includes(key)) this.closedMs.set(key, Date.now());
    });
  }

  async check(): Promise<void> {
    const { engine, notices } = this.components;
    const { volume } = engine;
    const { incidents } = notices;
    this.firstCheckMs ??= performance.now();
    // A replica that starts and ends between two checks leaves the list of members unchanged. But each ended replica
    // gets an entry in the directory `closed/`, so compare that directory's ctime, too.
    const closedNs = (await volume.stat(volume.control("closed")))?.ctimeNs;
    const seen = `${closedNs} ${await membersOf(volume)}`;
    if (seen === this.settledWith) return;
    const all = (await incidents.ledger.all()).map(({ incident }) => incident);
    const members: string[] = [incidents.incarnation, ...(await membersOf(volume))];
    const { left = [], watched = [] } = Object.groupBy(
      all.filter(({ condition, resolveTimeMs }) => condition && resolveTimeMs === undefined),
      ({ incarnation }) => (members.includes(incarnation) ? "watched" : "left"),
    );
    this.settledWith = left.length === 0 ? seen : undefined;
    for (const incident of left) {
      const { id, condition = "" } = incident;
      const persists = incidents.isOpen(condition) || watched.some((each) => each.condition === condition);
      if (!persists && (await this.isOver(incident))) await incidents.end(id);
    }
  }

  private async isOver({ condition = "", kind, createTimeMs }: Incident): Promise<boolean> {
    const { engine, mirror, placement } = this.components;
    const { verdicts } = this.components.redis;
    const { heartbeatMs, reportMs, mirrorMs } = this.config;
    const [topic, name = ""] = condition.split(" ");
    if (UNTIL_CLOSED.includes(condition)) return (this.closedMs.get(condition) ?? 0) > createTimeMs;
    // No replica opens an incident with these topics, but a stored one may have them.
    if (topic === "lock" || topic === "index") return placement.isConnected;
    if (topic === "Redis" && verdicts.urls.some((url) => verdicts.of(url)?.failure?.server === name)) return false;
    if (topic === "capture") return await this.hasCaptured(name, createTimeMs);
    if (topic === "schedule")
      return !(await new ScheduleFiles(engine.volume).isLost(`${SCHEDULES}/${name}`, createTimeMs));
    if (topic === "mirror" && mirror) {
      const { problem, wholeMs = 0, lagMs } = await mirror.status();
      return !problem && wholeMs > createTimeMs && lagMs <= mirrorMs;
    }
    return performance.now() - (this.firstCheckMs ?? 0) > ROUNDS * (kind === "ACCESS" ? reportMs : heartbeatMs);
  }

  /** Whether a capture of that schedule has succeeded since, or the schedule is gone. */
  private async hasCaptured(name: string, sinceMs: number): Promise<boolean> {
    const { catalog, runs } = this.components.capturing.schedules;
    if (!(await catalog.refresh()).entries.has(name)) return true;
    // Check the last two runs, since the newest may not have ended.
    for (const run of (await runs.of(name)).slice(-2)) {
      const { status } = (await runs.capture(run)) ?? {};
      if (status?.progress.state === "SUCCEEDED" && (status.endTimeMs ?? 0) > sinceMs) return true;
    }
    return false;
  }
}
