import { randomBytes } from "node:crypto";
import { OWN_WORK } from "../admission/shares.js";
import { hasEnded } from "../jobs/job.js";
import { nameOf, STEP_SCHEDULES } from "../jobs/schedule-catalog.js";
import type { ScheduleOutline } from "../jobs/schedule-outline.js";
import { storedError } from "../jobs/stored-error.js";
import { waitFor } from "../model/async/waiting.js";
import type { Incidents } from "../monitoring/incidents/incidents.js";
import type { CaptureJobs } from "./capture-jobs.js";
import { type CaptureJob, type CaptureView, scheduledPathOf } from "./job.js";
import { OWN_INCIDENTS_MAX, ScheduleIncidents } from "./schedule-incidents.js";
import { jobKeyOf, type Run, runNumberOf } from "./schedule-runs.js";
import type { ScheduleStore } from "./schedule-store.js";

/** The pause after a review, for each schedule that it has read. */
const REVIEW_MS = 100;
/** While due schedules wait for a slot, a poll goes on as long as one becomes free within this time. */
const SLOT_WAIT_MS = 1_000;
/** An incident is opened if a capture delays the next scheduled capture, and has logged no progress for this long. */
const STALLED_MS = 15 * 60_000;
/**
 * A long capture writes its progress less and less often. So it counts as stalled only if it has also been silent for
 * this fraction of its running time.
 */
const STALLED_SHARE = 0.05;

/** Stands for the id of the schedule that started the last capture, if there is no such capture. */
const NO_RUN = "none";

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
  /** When this replica last found no newer run. */
  lookedMs: number;
  /**
   * The id of the schedule that started this capture, or tried to. The id changes when a user replaces the schedule.
   */
  readonly scheduleId: string | undefined;
  /**
   * Set while this capture delays the next one: its job, its newest log entry, and when that entry was first seen.
   */
  silent?: { readonly id: string; readonly entry: number; readonly sinceMs: number };
}

interface Due {
  readonly name: string;
  readonly overdueMs: number;
  readonly intervalMs: number;
}

/**
 * The orders in which due schedules get a slot, in turns. The first lets none starve. The second keeps a schedule with
 * a short interval from waiting behind thousands of daily ones.
 */
const URGENCIES = [({ overdueMs }: Due) => overdueMs, ({ overdueMs, intervalMs }: Due) => overdueMs / intervalMs];

/**
 * Starts scheduled captures when they are due. Every replica runs this. The runs of a schedule are numbered. Only one
 * replica can create the job for a number, and only after the previous run has ended.
 *
 * A poll finds the due schedules in memory, and reads only their files. So a replica learns of another one's run when
 * it takes the schedule for due. Intervals are measured by the monotonic clock. The wall clock only dates a run that is
 * new to this replica. If it is wrong, one capture comes early, or at most one interval late.
 */
export class DueCaptures {
  private readonly seen = new Map<string, Seen>();
  /**
   * The schedules for which this replica has an open incident, in the order of their next review. The success of a run
   * after `run` closes the incident.
   */
  private readonly failing = new Map<string, { readonly problem: string; readonly run: number }>();
  private readonly incidents: ScheduleIncidents;
  private nextEnd = Promise.withResolvers<void>();
  private nextReviewMs = Number.NEGATIVE_INFINITY;
  private turns = 0;

  constructor(private readonly dependencies: DueCapturesDependencies) {
    const many = `The captures of more than ${OWN_INCIDENTS_MAX} schedules fail. \`safefile schedules\` has the last result of each.`;
    this.incidents = new ScheduleIncidents(dependencies.incidents, "capture", many);
    dependencies.schedules.catalog.vanished.subscribe((name) => this.seen.delete(name));
  }

  async poll(signal?: AbortSignal): Promise<void> {
    for (let isBehind = true; isBehind && !signal?.aborted; ) {
      await this.dependencies.schedules.catalog.refresh();
      this.nextEnd = Promise.withResolvers();
      try {
        await this.review();
        await this.lookAtUnseen();
      } finally {
        // A file that cannot be read must not stop the other schedules.
        isBehind = await this.startDue(signal);
      }
      isBehind &&= await waitFor(this.nextEnd.promise, SLOT_WAIT_MS, signal);
    }
  }

  /** Opens or closes the incident of a schedule when one of its captures has ended in this replica. */
  ended({ job, status }: CaptureView): void {
    const path = scheduledPathOf(job.request);
    const { state } = status.progress;
    const name = nameOf(path);
    this.nextEnd.resolve();
    if (state === "SUCCEEDED") this.recovered(name);
    if (state !== "FAILED" && state !== "PARTIALLY_FAILED") return;
    // Report only the reason code. The error's message may name a path that a reader of the incident must not see.
    const failure = status.error?.reason === "PATH_NOT_FOUND" ? "found it gone" : `failed with ${status.error?.reason}`;
    const what = status.error ? failure : "could not capture some entries";
    const problem = `The scheduled capture of ${path || "the volume"} ${what}.`;
    this.failed(name, runNumberOf(job), path, problem, ` \`safefile jobs ${job.id}\` has the cause.`);
  }

  /** Looks for damaged schedules, hung captures, and failures that are over. */
  private async review(): Promise<void> {
    const { schedules, clocks } = this.dependencies;
    const { catalog, runs } = schedules;
    if (clocks.monotonicMs() < this.nextReviewMs) return;
    this.nextReviewMs = clocks.monotonicMs() + REVIEW_MS * Math.min(STEP_SCHEDULES, catalog.entries.size);
    if (catalog.entries.size > 0) for (const view of await runs.running()) this.checkStall(view);
    await catalog.sweep();
    for (const name of this.failing.keys()) if (!catalog.entries.has(name)) this.recovered(name);
    for (const [name, { outline }] of catalog.entries) {
      if (outline) continue;
      const problem = `The schedule ${schedules.fileOf(name)} is damaged, so its tree is not captured. Store the schedule again with --replace, or remove that file.`;
      if (this.failing.get(name)?.problem !== problem)
        this.failed(name, (await runs.of(name)).at(-1)?.number ?? 0, "", problem);
    }
    const names = [...this.failing.keys()].slice(0, STEP_SCHEDULES);
    const found = await runs.ofAll(names);
    for (const name of names) await this.checkRecovery(name, found.get(name) ?? []);
    await catalog.save();
  }

  /** Finds the last runs of some schedules that are new to this replica, first of those that may be due soonest. */
  private async lookAtUnseen(): Promise<void> {
    const { schedules, clocks } = this.dependencies;
    const nowMs = clocks.wallMs();
    const rankOf = ({ intervalMs, updateTimeMs }: ScheduleOutline) => Math.min(intervalMs, nowMs - updateTimeMs);
    const unseen = schedules.catalog.outlines.filter(({ name }) => !this.seen.has(name));
    const names = unseen
      .sort((left, right) => rankOf(left) - rankOf(right))
      .slice(0, STEP_SCHEDULES)
      .map(({ name }) => name);
    const found = await schedules.runs.ofAll(names);
    for (const name of names) await this.look(name, found.get(name)?.at(-1));
  }

  /** Notes that `last` is the newest run of a schedule. */
  private async look(name: string, last: Run | undefined): Promise<void> {
    const { schedules, clocks } = this.dependencies;
    const run = last?.number ?? 0;
    const seen = this.seen.get(name);
    // Never go back to a lower run number: a cached listing on a network volume may lack a run that was already seen.
    if (seen && seen.run >= run) {
      seen.lookedMs = clocks.monotonicMs();
      return;
    }
    const job = await schedules.runs.job(last);
    const lookedMs = clocks.monotonicMs();
    const datedMs = lookedMs - (job ? Math.max(0, clocks.wallMs() - job.createTimeMs) : 0);
    // The run began after the last look. A wall clock that says otherwise is wrong.
    const startMs = seen && datedMs < seen.lookedMs ? lookedMs : datedMs;
    this.seen.set(name, { run, startMs, lookedMs, scheduleId: job ? job.request.scheduleId : NO_RUN });
  }

  /** Negative if the schedule is not due, or not looked at yet. */
  private overdueMs({ name, scheduleId, intervalMs }: ScheduleOutline, nowMs: number): number {
    const seen = this.seen.get(name);
    // A new schedule captures at once, also if it has replaced another one.
    return seen ? nowMs - seen.startMs - (seen.scheduleId === scheduleId ? intervalMs : 0) : -1;
  }

  /** Returns whether due schedules are left. */
  private async startDue(signal: AbortSignal | undefined): Promise<boolean> {
    const { schedules, jobs, clocks } = this.dependencies;
    const nowMs = clocks.monotonicMs();
    const due: Due[] = [];
    for (const outline of schedules.catalog.outlines) {
      const overdueMs = this.overdueMs(outline, nowMs);
      if (overdueMs >= 0) due.push({ name: outline.name, overdueMs, intervalMs: outline.intervalMs });
    }
    const errors: unknown[] = [];
    for (let left = STEP_SCHEDULES; left > 0 && due.length > 0 && jobs.takesScheduled && !signal?.aborted; left--) {
      const urgencyOf = URGENCIES[this.turns % URGENCIES.length]!;
      const at = due.reduce((best, each, index) => (urgencyOf(each) > urgencyOf(due[best]!) ? index : best), 0);
      const outcome = await this.start(due[at]!.name).catch((error: unknown) => void errors.push(error));
      if (outcome === "no slot") break;
      due.splice(at, 1);
      if (outcome === "started") this.turns += 1;
    }
    if (errors.length > 0) throw errors[0];
    return due.length > 0;
  }

  private async start(name: string): Promise<"started" | "passed over" | "no slot"> {
    const { schedules, jobs, clocks, onStarted, onNotStarted } = this.dependencies;
    const schedule = await schedules.named(name);
    if (!schedule) return "passed over";
    const runs = await schedules.runs.of(name);
    await this.look(name, runs.at(-1));
    const outline = schedules.catalog.entries.get(name)?.outline;
    if (!outline || this.overdueMs(outline, clocks.monotonicMs()) < 0) return "passed over";
    const last = await schedules.runs.capture(runs.at(-1));
    if (last && !hasEnded(last.status)) return "passed over";
    const run = runs.at(-1)?.number ?? 0;
    const startMs = clocks.monotonicMs();
    try {
      await schedules.runs.prune(runs);
      // Give each capture its own trace id, because the log of a tree groups the operations of a capture by trace id.
      const order = {
        request: await schedules.resolve(schedule.request),
        asked: {},
        requestId: "",
        traceId: randomBytes(16).toString("hex"),
        groups: [],
      };
      const { job, isNew } = await jobs.startAs(jobKeyOf(name, run + 1), order, OWN_WORK);
      this.seen.set(name, { run: run + 1, startMs, lookedMs: startMs, scheduleId: job.request.scheduleId });
      if (!isNew) return "passed over";
      onStarted(job);
      return "started";
    } catch (error) {
      const { reason } = storedError(error);
      if (reason === "LIMIT_EXCEEDED") return "no slot";
      const { path, scheduleId } = schedule.request;
      this.seen.set(name, { run, startMs, lookedMs: startMs, scheduleId });
      this.failed(
        name,
        run,
        path,
        `The scheduled capture of ${path || "the volume"} could not start because of ${reason}.`,
      );
      onNotStarted(error);
      return "passed over";
    }
  }

  /** Opens an incident for a hung capture, which would otherwise block its schedule without ever failing. */
  private checkStall({ job, status: { entry } }: CaptureView): void {
    const { schedules, clocks } = this.dependencies;
    const name = nameOf(scheduledPathOf(job.request));
    const outline = schedules.catalog.entries.get(name)?.outline;
    const seen = this.seen.get(name);
    const nowMs = clocks.monotonicMs();
    if (!seen || !outline || this.overdueMs(outline, nowMs) < 0) return;
    if (seen.silent?.id !== job.id || seen.silent.entry !== entry) seen.silent = { id: job.id, entry, sinceMs: nowMs };
    const { sinceMs } = seen.silent;
    if (nowMs - sinceMs < Math.max(STALLED_MS, STALLED_SHARE * (sinceMs - seen.startMs))) return;
    const { path } = job.request;
    const problem = `The scheduled capture of ${path || "the volume"} makes no progress, and no later one begins.`;
    const advice = ` Unless it is copying a huge file, end it with \`safefile jobs cancel ${job.id}\`, or restart its replica.`;
    // `checkRecovery` closes an incident when a run after the recorded one succeeds. Record the previous run's number,
    // so that the incident also closes if the stalled run succeeds after all.
    this.failed(name, runNumberOf(job) - 1, path, problem, advice);
  }

  /** Closes a schedule's incident if a later capture has succeeded. That capture may have run in another replica. */
  private async checkRecovery(name: string, runs: readonly Run[]): Promise<void> {
    const failing = this.failing.get(name);
    if (!failing) return;
    this.failing.delete(name);
    this.failing.set(name, failing);
    if (!this.dependencies.schedules.catalog.entries.get(name)?.outline) return;
    // Check the last two runs: with a short interval, the newest may be running at every poll.
    for (const run of runs.slice(-2).filter(({ number }) => number > failing.run)) {
      const view = await this.dependencies.schedules.runs.capture(run);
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
    this.incidents.open(name, path, problem + advice);
  }

  private recovered(name: string): void {
    this.failing.delete(name);
    this.incidents.close(name);
  }
}
