import { Cache } from "../../memory/cache.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import type { ExpendableFiles } from "../../volume/expendable.js";
import { Figures } from "../telemetry/figures.js";
import {
  HOUR_MS,
  MINUTE_MS,
  PAGE_MS,
  parsePageName,
  type ReplicaStatus,
  type ReportPage,
  readPage,
  startOf,
} from "./page.js";
import { PAGES_MAX } from "./recorder.js";

const READS_PARALLEL = 8;

/** The metrics of all replicas from `startMs` until now. */
export interface Window {
  readonly startMs: number;
  readonly stepMs: number;
  readonly total: Figures;
  readonly steps: readonly Figures[];
  /** The metrics and the last status of each incarnation (one run of a replica), by its id. */
  readonly replicas: ReadonlyMap<string, { readonly status: ReplicaStatus; readonly figures: Figures }>;
  readonly warnings: readonly string[];
}

/** Aggregates report pages (files with ten minutes of one replica's metrics) over a time window. */
export class Windows {
  /**
   * A cache of finished pages, by file name. Each value is the page as JSON, with its minutes merged into one total.
   */
  private readonly sums = new Cache<string, string>("reportPages", { unitsOf: (text) => text.length });

  constructor(private readonly files: ExpendableFiles) {}

  /**
   * Aggregates the last `lengthMs` before `nowMs`. `own` has this replica's in-memory pages, which override their
   * files.
   */
  async read(
    nowMs: number,
    lengthMs: number,
    own: ReadonlyMap<string, ReportPage>,
    signal: AbortSignal,
  ): Promise<Window> {
    const stepMs = lengthMs <= 6 * HOUR_MS ? MINUTE_MS : lengthMs <= 48 * HOUR_MS ? PAGE_MS : HOUR_MS;
    const startMs = startOf(nowMs - lengthMs, stepMs);
    const steps = Array.from({ length: Math.floor((nowMs - startMs) / stepMs) + 1 }, () => new Figures());
    const replicas = new Map<string, { status: ReplicaStatus; figures: Figures }>();
    const names = [...new Set([...(await this.files.list()), ...own.keys()])];
    const wanted = names
      .flatMap((name) => parsePageName(name) ?? [])
      .filter((each) => each.startMs + PAGE_MS > startMs)
      .sort((left, right) => left.startMs - right.startMs);
    // Do not cache a replica's last two pages. It still rewrites the current page, and the final version of the
    // previous page may not be visible yet.
    const byReplica = Map.groupBy(wanted, ({ incarnation }) => incarnation);
    const changing = new Set([...byReplica.values()].flatMap((pages) => pages.slice(-2)));
    const unreadable: string[] = [];
    for (let at = 0; at < wanted.length; at += READS_PARALLEL) {
      signal.throwIfAborted();
      const some = wanted.slice(at, at + READS_PARALLEL);
      const pages = await Promise.all(
        some.map(async (each) => {
          const needsMinutes = stepMs < PAGE_MS || changing.has(each);
          return (
            own.get(each.name) ?? (needsMinutes ? readPage(this.files, each.name) : this.sum(each.name, each.startMs))
          );
        }),
      );
      for (const [index, { name, incarnation }] of some.entries()) {
        const page = pages[index];
        if (!page) {
          unreadable.push(name);
          continue;
        }
        const figures = replicas.get(incarnation)?.figures ?? new Figures();
        replicas.set(incarnation, { status: page.status, figures });
        for (const [minuteMs, stored] of page.minutes) {
          if (minuteMs < startMs) continue;
          figures.merge(stored);
          // Count a minute that lies in the future towards the last step, since another host's clock may be ahead.
          steps[Math.min(steps.length - 1, Math.floor((minuteMs - startMs) / stepMs))]!.merge(stored);
        }
      }
      await yieldIfDue();
    }
    const warnings: string[] = [];
    if (unreadable.length > 0)
      warnings.push(
        `Figures are missing: ${unreadable.length} of the files in .safefile/reports cannot be read, such as ${unreadable[0]}.`,
      );
    if (names.length >= PAGES_MAX)
      warnings.push(`The oldest figures may be missing: .safefile/reports keeps only ${PAGES_MAX} files.`);
    const total = steps.reduce((sum, step) => sum.merge(step.toJSON()), new Figures());
    return { startMs, stepMs, total, steps, replicas, warnings };
  }

  private async sum(name: string, startMs: number): Promise<ReportPage | undefined> {
    const cached = this.sums.get(name);
    if (cached) return JSON.parse(cached) as ReportPage;
    const page = await readPage(this.files, name);
    if (!page) return undefined;
    const figures = page.minutes.reduce((sum, [, stored]) => sum.merge(stored), new Figures());
    const sum: ReportPage = { status: page.status, minutes: [[startMs, figures.toJSON()]] };
    this.sums.set(name, JSON.stringify(sum));
    return sum;
  }
}
