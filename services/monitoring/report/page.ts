/** The format of a report "page": a file in `.safefile/reports/` with ten minutes of one replica's metrics. */
import { z } from "zod";
import type { ExpendableFiles } from "../../volume/expendable.js";

export const MINUTE_MS = 60_000;
/**
 * The period that one page covers. The whole page is rewritten repeatedly during that period, so it must stay small.
 */
export const PAGE_MS = 10 * MINUTE_MS;
export const HOUR_MS = 60 * MINUTE_MS;
export const WINDOW_MS_MAX = 7 * 24 * HOUR_MS;

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);
const count = z.int().min(0);
/**
 * The counts of a histogram, by bucket. `z.record` is avoided: it would take seconds for a week's millions of buckets.
 */
const buckets = z.custom<Record<string, number>>(
  (value) => typeof value === "object" && value !== null && Object.values(value).every(Number.isSafeInteger),
);

/** The status of a replica at one moment. */
const ReplicaStatus = z.object({
  host: z.string(),
  /** The replica's listening address. Missing until the replica listens. */
  address: z.string().optional(),
  version: z.string(),
  state: z.enum(["RECOVERING", "SERVING", "DRAINING", "STOPPED", "DEAD"]),
  startMs: count,
  timeMs: count,
  journalBytes: count,
  /** The replica's current workload. Missing for a replica that has ended. Old pages lack the optional fields. */
  load: z
    .object({
      operations: count,
      waiting: count,
      streams: count,
      restores: count,
      memoryBytes: count,
      replayBytes: count,
      callsPerSecond: amount,
      operationsPerSecond: amount,
      processorCores: amount,
      /** The Redis servers that did not take the replica's last write. */
      redisUnreachable: z.array(z.string()).optional(),
      /** For those of them that have answered, what they said. */
      redisRefusals: z.record(z.string(), z.string()).optional(),
      /** The running background tasks. */
      tasks: z
        .array(
          z.object({ name: z.string(), ageMs: count, awaited: z.object({ what: z.string(), ms: count }).optional() }),
        )
        .optional(),
    })
    .optional(),
});
export type ReplicaStatus = z.infer<typeof ReplicaStatus>;

/** One page: the replica's metrics for each minute, and its status when the page was last written. */
export const ReportPage = z.object({
  status: ReplicaStatus,
  minutes: z.array(
    z.tuple([
      count,
      z.object({
        sums: z.record(z.string(), count),
        peaks: z.record(z.string(), amount),
        durations: z.record(z.string(), z.object({ sumMs: amount, maxMs: amount, buckets })),
        callers: z
          .array(z.tuple([z.string(), z.object({ work: amount, refusals: z.record(z.string(), count) })]).readonly())
          .optional(),
      }),
    ]),
  ),
});
export type ReportPage = z.infer<typeof ReportPage>;

/** Undefined when the file cannot be read, as after a power cut. */
export async function readPage(files: ExpendableFiles, name: string): Promise<ReportPage | undefined> {
  try {
    return ReportPage.parse(JSON.parse(await files.read(name)));
  } catch {
    return undefined;
  }
}

/** Rounds `timeMs` down to a multiple of `stepMs`. */
export const startOf = (timeMs: number, stepMs: number): number => timeMs - (timeMs % stepMs);

export const pageName = (timeMs: number, incarnation: string): string => `${startOf(timeMs, PAGE_MS)}.${incarnation}`;

/** Undefined for a temporary or unrelated file. */
export function parsePageName(name: string): { name: string; startMs: number; incarnation: string } | undefined {
  const [, startMs, incarnation] = /^(\d{1,15})\.([0-9A-Z]{26})$/.exec(name) ?? [];
  return incarnation === undefined ? undefined : { name, startMs: Number(startMs), incarnation };
}
