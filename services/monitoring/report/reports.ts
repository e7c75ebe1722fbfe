import type { FileSystem } from "../../volume/file-system.js";
import type { Incident } from "../incidents/incident.js";
import type { Figures } from "../telemetry/figures.js";
import type { ReplicaStatus } from "./page.js";
import type { Probe } from "./probe.js";
import type { ReportRecorder } from "./recorder.js";
import type { Window, Windows } from "./windows.js";

const REPLICAS_MAX = 200;

export interface RedisState {
  readonly address: string;
  readonly role: string;
  readonly isVoting: boolean;
  /** Undefined when the server does not answer. */
  readonly latencyMs: number | undefined;
}

export interface BackupSize {
  readonly paths: number;
  readonly revisions: number;
  readonly logicalBytes: number;
  readonly storedBytes: number;
}

/** Where reports and metrics get the present state from. */
export interface Sources {
  readonly recorder: ReportRecorder;
  readonly fileSystem: Probe<FileSystem>;
  readonly backup: Probe<BackupSize>;
  /** For metrics, which are asked for all the time: this reads no pack. */
  readonly backupBytes: Probe<Pick<BackupSize, "logicalBytes" | "storedBytes">>;
  readonly locks: Probe<{ readonly held: number; readonly waiting: number }>;
  readonly incidents: Probe<readonly Incident[]>;
  redis(): Promise<readonly RedisState[]>;
  format(): Promise<{ readonly volumeId: string; readonly version: number }>;
  /** The incarnations that are not closed. */
  incarnations(): Promise<readonly string[]>;
}

export interface ReportedReplica {
  readonly incarnation: string;
  readonly status: ReplicaStatus;
  readonly figures: Figures;
}

/** Makes the report of the cluster. A part that does not answer is left out, with a warning. */
export class Reports {
  constructor(
    private readonly sources: Sources,
    private readonly windows: Windows,
    /** A replica that has not reported for this long is overdue. */
    private readonly overdueMs: number,
  ) {}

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
    // Listed after the pages, so that a replica which has just begun does not pass for one that has ended.
    const open = new Set([recorder.incarnation, ...(await sources.incarnations())]);
    const replicas = this.replicasOf(window, open, incidents, timeMs);
    const silent = [...open].filter((id) => timeMs - (window.replicas.get(id)?.status.timeMs ?? 0) > this.overdueMs);
    const warnings = [
      ...window.warnings,
      ...silent.map(
        (id) =>
          `Recent figures of replica ${id} are missing: it starts, hangs, cannot write to the volume, or is of an older version.`,
      ),
      !fileSystem && "The volume did not tell its size in time.",
      !backup && "The size of the history is missing: it is still being counted, or cannot be read.",
      !locks && "The locks are not counted: no majority of the lock servers answered in time.",
      !recorded && "The incidents are not counted: they could not be read in time.",
      replicas.length > REPLICAS_MAX &&
        `Only ${REPLICAS_MAX} of ${replicas.length} replicas are listed; sums have all.`,
    ].filter((warning) => warning !== false);
    return {
      ...{ timeMs, window, format, backup, incidents, redis, warnings },
      fileSystem: fileSystem?.value,
      locks: locks?.value,
      volumeLatencyMs: recorder.latencyMs,
      replicas: replicas.slice(0, REPLICAS_MAX),
    };
  }

  /** This replica, the others that run, then those that ended within the window; newest first. */
  private replicasOf(window: Window, open: ReadonlySet<string>, incidents: readonly Incident[], timeMs: number) {
    const died = new Set(incidents.filter(({ kind }) => kind === "REPLICA_DEAD").map(({ subject }) => subject));
    const stateOf = (incarnation: string, status: ReplicaStatus): ReplicaStatus["state"] => {
      if (status.state === "STOPPED" || open.has(incarnation)) return status.state;
      // A replica closes its incarnation a little before it ends.
      return died.has(incarnation) || timeMs - status.timeMs > this.overdueMs ? "DEAD" : "DRAINING";
    };
    const rank = ({ incarnation, status }: ReportedReplica): number =>
      incarnation === this.sources.recorder.incarnation ? 0 : status.load ? 1 : 2;
    return [...window.replicas]
      .map(([incarnation, { status, figures }]): ReportedReplica => {
        const state = stateOf(incarnation, status);
        const load = state === "STOPPED" || state === "DEAD" ? undefined : status.load;
        return { incarnation, status: { ...status, state, load }, figures };
      })
      .filter(({ status }) => status.load || status.timeMs >= window.startMs)
      .sort((left, right) => rank(left) - rank(right) || right.status.startMs - left.status.startMs);
  }
}
