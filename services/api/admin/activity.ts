/** Converts collected metrics (`Figures`: counters, peaks and latency histograms) into the messages of GetReport. */
import { create } from "@bufbuild/protobuf";
import * as v1 from "#gen/admin_service_pb.js";
import { type NamedCaller, refusalsOf } from "../../monitoring/telemetry/caller-figures.js";
import { Durations, type Family, type Figures } from "../../monitoring/telemetry/figures.js";

const CALLERS_MAX = 10;

const shareOf = (part: number, whole: number): number | undefined => (whole > 0 ? part / whole : undefined);

export function toActivity(figures: Figures): v1.Activity {
  const { sums, peaks } = figures;
  const waits = figures.durationsOf("lockWait");
  const contended = sums.get("locksContended") ?? 0;
  const recoveries = sums.get("recoveries") ?? 0;
  return create(v1.ActivitySchema, {
    calls: toResults(figures, "call"),
    operations: toResults(figures, "operation"),
    lockWait: toDurations(waits),
    lockHold: toDurations(figures.durationsOf("lockHold")),
    locksContended: BigInt(contended),
    contentionRate: shareOf(contended, waits.count),
    recoveries: BigInt(recoveries),
    recoveryRate: shareOf(recoveries - (sums.get("recoveriesInDoubt") ?? 0), recoveries),
    writtenBytes: BigInt(sums.get("writtenBytes") ?? 0),
    processorSeconds: (sums.get("processorMs") ?? 0) / 1000,
    memoryBytesMax: BigInt(Math.round(peaks.get("memoryBytes") ?? 0)),
    eventLoopDelayMsMax: peaks.get("eventLoopDelayMs") ?? 0,
    uptimeSeconds: (sums.get("uptimeMs") ?? 0) / 1000,
  });
}

/** The callers with the most work, and those with the most refusals. */
export function toCallers({ callers, sums }: Figures): Pick<v1.GetReportResponse, "busiestCallers" | "refusedCallers"> {
  const toCaller = ([caller, figure]: NamedCaller): v1.CallerReport =>
    create(v1.CallerReportSchema, {
      caller,
      workSeconds: figure.work / 1e6,
      workShare: Math.min(1, shareOf(figure.work, sums.get("work") ?? 0) ?? 0),
      refusals: BigInt(refusalsOf(figure)),
      reasons: Object.fromEntries(Object.entries(figure.refusals).map(([reason, count]) => [reason, BigInt(count)])),
    });
  return {
    busiestCallers: callers.busiest(CALLERS_MAX).map(toCaller),
    refusedCallers: callers.mostRefused(CALLERS_MAX).map(toCaller),
  };
}

/** One summary for each RPC or kind of operation, the most frequent first. */
export const toMembers = (figures: Figures, family: Family): v1.ResultSummary[] =>
  figures
    .members(family)
    .sort(([, left], [, right]) => right.count - left.count)
    .map(([name]) => toResults(figures, family, name));

/** Summarizes the results of the RPC or operation kind `name`, or of all in `family` if `name` is empty. */
function toResults(figures: Figures, family: Family, name = ""): v1.ResultSummary {
  const durations = new Durations();
  let total = 0;
  for (const [member, each] of figures.members(family)) {
    if (name !== "" && member !== name) continue;
    total += each.count;
    // AcquireLock takes as long as another caller holds the lock, which says nothing about the service.
    if (name !== "" || member !== "AcquireLock") durations.merge(each.toJSON());
  }
  const counts = { rejected: 0, failed: 0 };
  const reasons: Record<string, bigint> = {};
  for (const [key, count] of figures.sums) {
    const [ofFamily, member, result, reason = ""] = key.split(" ");
    if (ofFamily !== family || (name !== "" && member !== name)) continue;
    counts[result === "rejected" ? "rejected" : "failed"] += count;
    reasons[reason] = (reasons[reason] ?? 0n) + BigInt(count);
  }
  const succeeded = total - counts.rejected - counts.failed;
  return create(v1.ResultSummarySchema, {
    name,
    succeeded: BigInt(succeeded),
    rejected: BigInt(counts.rejected),
    failed: BigInt(counts.failed),
    successRate: shareOf(succeeded, succeeded + counts.failed),
    duration: toDurations(durations),
    reasons,
  });
}

const toDurations = (durations: Durations): v1.DurationSummary =>
  create(v1.DurationSummarySchema, {
    count: BigInt(durations.count),
    meanMs: shareOf(durations.sumMs, durations.count) ?? 0,
    p50Ms: durations.quantileMs(0.5),
    p95Ms: durations.quantileMs(0.95),
    p99Ms: durations.quantileMs(0.99),
    maxMs: durations.maxMs,
  });
