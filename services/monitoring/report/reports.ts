/**
 * Builds the health report of the cluster. Each incarnation (one run of a replica) periodically writes its status and
 * metrics to files on the volume, called pages. An incarnation is "closed" once it has stopped or was declared dead.
 */
import type { FileSystem } from "../../volume/file-system.js";
import { type Incident, isRetirement } from "../incidents/incident.js";
import type { Figures } from "../telemetry/figures.js";
import {
  type AvailabilityReport,
  availabilityOf,
  hasReplicaEnded,
  type JudgedReplica,
  nameOf,
} from "./availability.js";
import type { ReplicaStatus } from "./page.js";
import type { Probe } from "./probe.js";
import type { ReportRecorder } from "./recorder.js";
import type { Roster } from "./roster.js";
import type { Window, Windows } from "./windows.js";

const REPLICAS_MAX = 200;
const NAME_MS_MAX = 2_000;
/**
 * The status of an ended replica is cached for good once it is this old. A younger status may not be the final one,
 * because a network volume can return stale file contents.
 */
const FINAL_MS = 600_000;

export interface RedisState {
  readonly address: string;
  readonly role: string;
  readonly isVoting: boolean;
  /** Undefined when the server takes no writes. */
  readonly latencyMs: number | undefined;
}

export interface BackupSize {
  readonly paths: number;
  readonly revisions: number;
  readonly logicalBytes: number;
  readonly storedBytes: number;
}

/** Where reports and metrics get the present state from. */
export interface ReportSources {
  readonly recorder: ReportRecorder;
  readonly fileSystem: Probe<FileSystem>;
  readonly backup: Probe<BackupSize>;
  /** A cheaper `backup` that reads no packs, for frequent metric scrapes. */
  readonly backupBytes: Probe<Pick<BackupSize, "logicalBytes" | "storedBytes">>;
  readonly locks: Probe<{ readonly held: number; readonly waiting: number }>;
  readonly incidents: Probe<readonly Incident[]>;
  /** Judges the Redis servers anew. */
  redis(): Promise<readonly RedisState[]>;
  format(): Promise<{ readonly volumeId: string; readonly version: number }>;
  /** The incarnations that are not closed. */
  incarnations(): Promise<readonly string[]>;
}

export interface ReportedReplica {
  readonly incarnation: string;
  readonly status: ReplicaStatus;
  readonly isSilent: boolean;
  readonly figures: Figures;
}

type ReplicaJudge = (incarnation: string, status: ReplicaStatus) => JudgedReplica;

/** Builds reports. If a source does not answer in time, the report omits its data and has a warning instead. */
export class Reports {
  constructor(
    private readonly sources: ReportSources,
    private readonly windows: Windows,
    private readonly roster: Roster,
    /** A replica that has not reported for this long is overdue. */
    private readonly overdueMs: number,
  ) {}

  /**
   * Returns only the serving count and the outages, as needed by `safefile status` and the web console's start page.
   */
  async availability(signal: AbortSignal): Promise<AvailabilityReport> {
    const [recorded] = await Promise.all([this.sources.incidents.read(), this.sources.redis()]);
    return (await this.survey(recorded?.value ?? [], signal)).availability;
  }

  /** The incarnations that have died, and that no replica has replaced and no administrator has given up. */
  async missingReplicas(incidents: readonly Incident[], signal: AbortSignal): Promise<string[]> {
    if (!incidents.some((each) => each.kind === "REPLICA_DEAD" && !isRetirement(each))) return [];
    const { outages } = (await this.survey(incidents, signal)).availability;
    return outages.flatMap(({ kind, incarnation }) => (kind === "REPLICA_DEAD" && incarnation ? incarnation : []));
  }

  /** Names a replica by its address. Undefined if it has left no status. */
  async nameOf(incarnation: string): Promise<string | undefined> {
    const { recorder } = this.sources;
    recorder.sample();
    const reading = this.roster.read(new Map(recorder.pages), AbortSignal.timeout(NAME_MS_MAX));
    const status = (await reading.catch(() => undefined))?.get(incarnation);
    return status && nameOf({ incarnation, status });
  }

  async make(windowMs: number, signal: AbortSignal) {
    const { sources } = this;
    const { recorder } = sources;
    recorder.sample();
    const timeMs = Date.now();
    const [window, format, fileSystem, backup, locks, recorded, redis] = await Promise.all([
      this.windows.read(timeMs, windowMs, new Map(recorder.pages), signal),
      sources.format(),
      sources.fileSystem.read(),
      sources.backup.read(),
      sources.locks.read(),
      sources.incidents.read(),
      sources.redis(),
    ]);
    const incidents = recorded?.value ?? [];
    const { availability, open, judge } = await this.survey(incidents, signal, timeMs);
    const replicas = this.replicasOf(window, judge);
    const silent = [...open]
      .filter((id) => timeMs - (window.replicas.get(id)?.status.timeMs ?? 0) > this.overdueMs)
      .map((id) => window.replicas.get(id)?.status.address ?? id);
    const warnings = [
      ...window.warnings,
      ...silent.map(
        (id) => `Recent figures of replica ${id} are missing: it starts, hangs, or cannot write to the volume.`,
      ),
      !fileSystem && "The volume did not tell its size in time.",
      !backup && "The size of the history is missing: it is still being counted, or cannot be read.",
      !locks && "The locks are not counted: no majority of the lock servers answered in time.",
      !recorded && "The incidents are not counted: they could not be read in time.",
      replicas.length > REPLICAS_MAX &&
        `Only ${REPLICAS_MAX} of ${replicas.length} replicas are listed; sums have all.`,
    ].filter((warning) => warning !== false);
    return {
      ...{ timeMs, window, format, backup, incidents, redis, warnings, availability },
      fileSystem: fileSystem?.value,
      locks: locks?.value,
      volumeLatencyMs: recorder.latencyMs,
      replicas: replicas.slice(0, REPLICAS_MAX),
    };
  }

  /**
   * Determines the state of each replica from its last status. The age of a status is measured at `timeMs`, which is
   * taken before the pages are read. Otherwise a slow read would make healthy replicas look overdue.
   */
  private async survey(incidents: readonly Incident[], signal: AbortSignal, timeMs = Date.now()) {
    const { recorder } = this.sources;
    recorder.sample();
    const statuses = await this.roster.read(new Map(recorder.pages), signal);
    // List the open incarnations after reading the pages. In the other order, a replica that starts in between would
    // have a page without being listed, and would seem to have ended.
    const open = new Set([recorder.incarnation, ...(await this.sources.incarnations())]);
    const deaths = incidents.filter(({ kind }) => kind === "REPLICA_DEAD");
    const diedMs = new Map(deaths.map(({ subject, createTimeMs }) => [subject, createTimeMs]));
    const judge: ReplicaJudge = (incarnation, status) => {
      const isOverdue = timeMs - status.timeMs > this.overdueMs;
      // Cap the time at the recorded death: a paused replica that was declared dead may write one more status.
      const seenMs = Math.min(status.timeMs, diedMs.get(incarnation) ?? status.timeMs);
      const reported = { incarnation, status, seenMs, state: status.state, isSilent: false };
      if (status.state === "STOPPED") return reported;
      // A death is recorded before its incarnation is closed.
      if (open.has(incarnation) && !diedMs.has(incarnation)) return { ...reported, isSilent: isOverdue };
      // The incarnation is closed, but its status is not STOPPED. Either it died, or it is shutting down cleanly and
      // has yet to write its final status. Assume the latter, unless a death was recorded or the status is overdue.
      return { ...reported, state: diedMs.has(incarnation) || isOverdue ? "DEAD" : "DRAINING" };
    };
    const judged = [...statuses].map(([incarnation, status]) => judge(incarnation, status));
    this.roster.cache(judged.filter((each) => hasReplicaEnded(each) && timeMs - each.status.timeMs > FINAL_MS));
    const retired = deaths.filter(isRetirement).map(({ subject }) => subject);
    return { availability: availabilityOf(judged, retired), open, judge };
  }

  /**
   * The replicas to list: this replica, then the other running replicas, then those that ended within the report's time
   * window. Within each group, the most recently started comes first.
   */
  private replicasOf(window: Window, judge: ReplicaJudge) {
    const rank = ({ incarnation, status }: ReportedReplica): number =>
      incarnation === this.sources.recorder.incarnation ? 0 : status.load ? 1 : 2;
    return [...window.replicas]
      .map(([incarnation, { status, figures }]): ReportedReplica => {
        const judged = judge(incarnation, status);
        const load = hasReplicaEnded(judged) ? undefined : status.load;
        return { incarnation, status: { ...status, state: judged.state, load }, isSilent: judged.isSilent, figures };
      })
      .filter(({ status }) => status.load || status.timeMs >= window.startMs)
      .sort((left, right) => rank(left) - rank(right) || right.status.startMs - left.status.startMs);
  }
}
