import { monitorEventLoopDelay } from "node:perf_hooks";
import { VERSION } from "../../model/version.js";
import type { TaskStatus } from "../../scheduler/scheduler.js";
import type { ExpendableFiles } from "../../volume/expendable.js";
import { type Family, Figures, takeFigures } from "../telemetry/figures.js";
import { HOUR_MS, MINUTE_MS, pageName, type ReplicaStatus, type ReportPage, startOf, WINDOW_MS_MAX } from "./page.js";

/** How many pages (files with ten minutes of metrics) are buffered while writes fail: one day's worth. */
const UNWRITTEN_MAX = 144;
/** How many pages the volume keeps: a week of 50 replicas. */
export const PAGES_MAX = 50_000;
/** The sampling interval of the event loop delay monitor. */
const RESOLUTION_MS = 20;

/** The current state of the replica's components. */
export interface Gauges {
  readonly state: ReplicaStatus["state"];
  readonly address?: string | undefined;
  readonly redisUnreachable?: string[];
  readonly redisRefusals?: Record<string, string>;
  readonly journalBytes: number;
  readonly replayBytes: number;
  readonly operations: number;
  readonly waiting: number;
  readonly streams: number;
  readonly restores: number;
  readonly tasks?: TaskStatus[];
}

/** Aggregates this replica's metrics per minute, and stores them on the volume, where all replicas read them. */
export class ReportRecorder {
  /** The current page, and earlier pages that are not written yet, by file name. */
  readonly pages = new Map<string, ReportPage>();
  /** The event loop delay, measured between the last two calls of `tick`. */
  delay = { p99Ms: 0, maxMs: 0 };
  private wroteInMs = 0;
  private writing: { readonly sinceMs: number; readonly done: Promise<void> } | undefined;
  private readonly loop = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
  private readonly startMs = Math.round(Date.now() - performance.now());
  private minuteMs = startOf(Date.now(), MINUTE_MS);
  private sampled = { uptimeMs: 0, processorMs: 0 };
  private sinceTick = new Figures();
  private rates = { callsPerSecond: 0, operationsPerSecond: 0, processorCores: 0 };
  private pruneDueMs = 0;

  constructor(
    private readonly files: ExpendableFiles,
    readonly incarnation: string,
    private readonly host: string,
    readonly gauges: () => Gauges,
    /** The clock for the expiry of pages. */
    private readonly nowMs = (): number => Date.now(),
  ) {
    this.loop.enable();
  }

  /** The volume's write latency: the duration of the last page write, or of the running write if that is longer. */
  get latencyMs(): number {
    return Math.max(this.wroteInMs, this.writing ? performance.now() - this.writing.sinceMs : 0);
  }

  /**
   * Adds the metrics collected since the last call to the in-memory page, and updates the replica's status there. The
   * metrics count towards `minuteMs`, the minute in which their collection began.
   */
  sample(): void {
    const memoryBytes = process.memoryUsage.rss();
    const { user, system } = process.cpuUsage();
    const now = { uptimeMs: Math.round(performance.now()), processorMs: Math.round((user + system) / 1000) };
    const taken = takeFigures();
    taken.add("uptimeMs", now.uptimeMs - this.sampled.uptimeMs);
    taken.add("processorMs", now.processorMs - this.sampled.processorMs);
    taken.raise("memoryBytes", memoryBytes);
    taken.raise("eventLoopDelayMs", lateMs(this.loop.max));
    this.sampled = now;
    this.sinceTick.merge(taken.toJSON());

    const name = pageName(this.minuteMs, this.incarnation);
    const minutes = new Map(this.pages.get(name)?.minutes);
    const before = minutes.get(this.minuteMs);
    minutes.set(this.minuteMs, (before ? taken.merge(before) : taken).toJSON());
    const { state, address, journalBytes, ...underWay } = this.gauges();
    const { host, startMs } = this;
    const load = { ...underWay, memoryBytes, ...this.rates };
    const status = { host, address, version: VERSION, state, startMs, timeMs: Date.now(), journalBytes, load };
    this.pages.set(name, { status, minutes: [...minutes] });
    if (this.pages.size > UNWRITTEN_MAX) this.pages.delete(this.pages.keys().next().value!);
    // Never move back to an earlier minute, even if the clock is set back. That minute's page may have been dropped
    // from memory, and a new, empty page would overwrite its file.
    this.minuteMs = Math.max(this.minuteMs, startOf(status.timeMs, MINUTE_MS));
  }

  /** Computes the rates and delays since the previous tick. Then writes the pages, unless a write is still running. */
  async tick(): Promise<void> {
    this.sample();
    const { sinceTick } = this;
    const ms = Math.max(1, sinceTick.sums.get("uptimeMs") ?? 0);
    const rateOf = (family: Family): number =>
      (1000 * sinceTick.members(family).reduce((sum, [, { count }]) => sum + count, 0)) / ms;
    const processorCores = (sinceTick.sums.get("processorMs") ?? 0) / ms;
    this.rates = { callsPerSecond: rateOf("call"), operationsPerSecond: rateOf("operation"), processorCores };
    this.delay = { p99Ms: lateMs(this.loop.percentile(99)), maxMs: lateMs(this.loop.max) };
    this.loop.reset();
    this.sinceTick = new Figures();
    if (this.writing) return;
    await this.publish();
    await this.prune();
  }

  /** Waits for any running write, then takes a sample and writes the pages. */
  async publish(): Promise<void> {
    while (this.writing) await this.writing.done.catch(() => undefined);
    this.sample();
    const sinceMs = performance.now();
    const done = this.write().finally(() => {
      this.wroteInMs = performance.now() - sinceMs;
      this.writing = undefined;
    });
    this.writing = { sinceMs, done };
    await done;
  }

  private async write(): Promise<void> {
    for (const [name, page] of [...this.pages]) {
      await this.files.replace(name, JSON.stringify(page));
      const isOver = name !== pageName(this.minuteMs, this.incarnation);
      if (isOver && this.pages.get(name) === page) this.pages.delete(name);
    }
  }

  /** Once an hour, removes the pages of all replicas that are older than the longest period that a report can cover. */
  private async prune(): Promise<void> {
    if (performance.now() < this.pruneDueMs) return;
    this.pruneDueMs = performance.now() + HOUR_MS;
    const oldestMs = startOf(this.nowMs() - WINDOW_MS_MAX, HOUR_MS) - HOUR_MS;
    const names = (await this.files.list()).sort().reverse();
    for (const [at, name] of names.entries())
      if (at >= PAGES_MAX || Number.parseInt(name, 10) < oldestMs) await this.files.remove(name);
  }
}

/** Converts a sample of Node's monitor to a delay in ms. The sample includes the timer's interval, so subtract that. */
const lateMs = (ns: number): number => Math.max(0, ns / 1e6 - RESOLUTION_MS);
