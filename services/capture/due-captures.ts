import { randomBytes } from "node:crypto";
import { OWN_WORK } from "../admission/shares.js";
import { hasEnded } from "../jobs/job.js";
import { storedError } from "../jobs/stored-error.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";
import type { CaptureJobs } from "./capture-jobs.js";
import { type CaptureJob, type CaptureView, scheduledPathOf } from "./job.js";
import { jobKeyOf, nameOf, type Schedule, type ScheduleStore, type StoredSchedule } from "./schedule-store.js";

/** The poll interval grows by this much per schedule, since each poll reads all schedule files. */
const POLL_MS = 100;
/** An incident is opened if a capture delays the next scheduled capture, and has logged no progress for this long. */
const STALLED_MS = 15 * 60_000;
/**
 * A long capture writes its progress less and less often. So it counts as stalled only if it has also been silent for
 * this fraction of its running time.
 */
const STALLED_SHARE = 0.05;

export interface DueCapturesDependencies {
  readonly schedules: ScheduleStore;
  readonly jobs: Pick<CaptureJobs, "takesScheduled" | "startAs">;
  readonly incidents: Pick<Incidents, "open" | "close">;
  /** The wall clock, and a monotonic one. */
  readonly clocks: { wallMs(): number; monotonicMs(): number };
  onStarted(job: CaptureJob): void;
  onNotStarted(error: unknown): void;
}

/** The newest capture of a schedule that this replica has seen, and when it began by the monotonic clock. */
interface Seen {
  readonly run: number;
  readonly startMs: number;
  /**
   * The id of the schedule that started this capture, or tried to. The id changes when a user replaces the schedule.
   */
  readonly scheduleId: string | undefined;
  /**
   * Set while this capture delays the next one: the number of its newest log entry, and when that entry was first seen.
   */
  silent?: { readonly entry: number; readonly sinceMs: number };
}

/**
 * Starts scheduled captures when they are due. Every replica runs this. The runs of a schedule are numbered. Only one
 * replica can create the job for a number, and only after the previous run has ended.
 *
 * Intervals are measured by the monotonic clock, from the poll that first sees a run. The wall clock is used only at
 * the first poll of a schedule. If the wall clock is wrong, one capture comes early, or at most one interval late.
 */
export class DueCaptures {
  private readonly seen = new Map<string, Seen>();
  /**
   * The schedules for which this replica has an open incident. The success of a run after `run` closes the incident.
   */
  private readonly failing = new Map<string, { readonly problem: string; readonly run: number }>();
  private nextPollMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly dependencies: DueCapturesDependencies) {}

  async poll(): Promise<void> {
    const { schedules, clocks } = this.dependencies;
    if (clocks.monotonicMs() < this.nextPollMs) return;
    const all = await schedules.all();
    this.nextPollMs = clocks.monotonicMs() + POLL_MS * all.length;
    const names = new Set(all.map(({ name }) => name));
    for (const name of this.seen.keys()) if (!names.has(name)) this.seen.delete(name);
    for (const name of this.failing.keys()) if (!names.has(name)) this.recovered(name);
    const due: { stored: StoredSchedule; schedule: Schedule; dueMs: number }[] = [];
    for (const stored of all) {
      const { name, schedule, runs } = stored;
      if (!schedule) {
        const problem = `The schedule ${schedules.fileOf(name)} is damaged, so its tree is not captured. Store the schedule again with --replace, or remove that file.`;
        this.failed(name, runs.at(-1) ?? 0, "", problem);
        continue;
      }
      await this.checkRecovery(stored);
      const { startMs, scheduleId } = await this.lastStart(stored);
      // A schedule that has replaced another one captures at once.
      const waitMs = scheduleId === schedule.request.scheduleId ? schedule.intervalMs : 0;
      due.push({ stored, schedule, dueMs: startMs + waitMs });
    }
    // The longest overdue comes first, so that none starves when the replica has too few capture slots.
    for (const { stored, schedule, dueMs } of due.sort((left, right) => left.dueMs - right.dueMs || 0))
      if (dueMs <= clocks.monotonicMs()) await this.start(stored, schedule);
  }

  /** Opens or closes the incident of a schedule when one of its captures has ended in this replica. */
  ended({ job, status }: CaptureView): void {
    const path = scheduledPathOf(job.request);
    const { state } = status.progress;
    const name = nameOf(path);
    if (state === "SUCCEEDED") this.recovered(name);
    if (state !== "FAILED" && state !== "PARTIALLY_FAILED") return;
    // Report only the reason code. The error's message may name a path that a reader of the incident must not see.
    const failure = status.error?.reason === "PATH_NOT_FOUND" ? "found it gone" : `failed with ${status.error?.reason}`;
    const what = status.error ? failure : "could not capture some entries";
    const problem = `The scheduled capture of ${path || "the volume"} ${what}.`;
    const run = Number(job.key?.split(".").at(-1));
    this.failed(name, run, path, problem, ` \`safefile jobs ${job.id}\` has the cause.`);
  }

  private async lastStart({ name, runs }: StoredSchedule): Promise<Seen> {
    const { schedules, clocks } = this.dependencies;
    const run = runs.at(-1) ?? 0;
    const seen = this.seen.get(name);
    // Never go back to a lower run number: a cached listing on a network volume may lack a run that was already seen.
    if (seen && seen.run >= run) return seen;
    const last = await schedules.capture(name, runs.at(-1));
    const agoMs = last ? Math.max(0, clocks.wallMs() - last.job.createTimeMs) : Number.POSITIVE_INFINITY;
    const now = { run, startMs: clocks.monotonicMs() - (seen ? 0 : agoMs), scheduleId: last?.job.request.scheduleId };
    this.seen.set(name, now);
    return now;
  }

  private async start(stored: StoredSchedule, { request }: Schedule): Promise<void> {
    const { schedules, jobs, clocks, onStarted, onNotStarted } = this.dependencies;
    const { name, runs } = stored;
    const run = runs.at(-1) ?? 0;
    const last = await schedules.capture(name, runs.at(-1));
    if (last && !hasEnded(last.status)) return this.checkStall(name, last);
    if (!jobs.takesScheduled) return;
    const startMs = clocks.monotonicMs();
    try {
      await schedules.prune(stored);
      // Give each capture its own trace id, because the log of a tree groups the operations of a capture by trace id.
      const order = {
        request: await schedules.resolve(request),
        asked: {},
        requestId: "",
        traceId: randomBytes(16).toString("hex"),
        groups: [],
      };
      const { job, isNew } = await jobs.startAs(jobKeyOf(name, run + 1), order, OWN_WORK);
      this.seen.set(name, { run: run + 1, startMs, scheduleId: job.request.scheduleId });
      if (isNew) onStarted(job);
    } catch (error) {
      const { reason } = storedError(error);
      if (reason === "LIMIT_EXCEEDED") return;
      this.seen.set(name, { run, startMs, scheduleId: request.scheduleId });
      const problem = `The scheduled capture of ${request.path || "the volume"} could not start because of ${reason}.`;
      this.failed(name, run, request.path, problem);
      onNotStarted(error);
    }
  }

  /** Opens an incident for a hung capture, which would otherwise block its schedule without ever failing. */
  private checkStall(name: string, { job, status: { entry } }: CaptureView): void {
    const seen = this.seen.get(name);
    const nowMs = this.dependencies.clocks.monotonicMs();
    if (!seen) return;
    if (seen.silent?.entry !== entry) seen.silent = { entry, sinceMs: nowMs };
    const { sinceMs } = seen.silent;
    if (nowMs - sinceMs < Math.max(STALLED_MS, STALLED_SHARE * (sinceMs - seen.startMs))) return;
    const { path } = job.request;
    const problem = `The scheduled capture of ${path || "the volume"} makes no progress, and no later one begins.`;
    const advice = ` Unless it is copying a huge file, end it with \`safefile jobs cancel ${job.id}\`, or restart its replica.`;
    // `checkRecovery` closes an incident when a run after the recorded one succeeds. Record the previous run's number,
    // so that the incident also closes if the stalled run succeeds after all.
    this.failed(name, seen.run - 1, path, problem, advice);
  }

  /** Closes a schedule's incident if a later capture has succeeded. That capture may have run in another replica. */
  private async checkRecovery({ name, runs }: StoredSchedule): Promise<void> {
    const failing = this.failing.get(name);
    if (!failing) return;
    // Check the last two runs: with a short interval, the newest may be running at every poll.
    for (const run of runs.slice(-2).filter((each) => each > failing.run)) {
      const view = await this.dependencies.schedules.capture(name, run);
      if (view?.status.progress.state === "SUCCEEDED") this.recovered(name);
    }
  }

  /**
   * Opens an incident for a schedule. While the problem stays the same, the open incident is reused. Only a limited
   * number of incidents is kept, so one per failed capture would evict the others.
   */
  private failed(name: string, run: number, path: string, problem: string, advice = ""): void {
    if (this.failing.get(name)?.problem !== problem) this.recovered(name);
    this.failing.set(name, { problem, run });
    this.dependencies.incidents.open(`capture ${name}`, { kind: "CAPTURE", path, message: problem + advice });
  }

  private recovered(name: string): void {
    this.failing.delete(name);
    this.dependencies.incidents.close(`capture ${name}`);
  }
}
