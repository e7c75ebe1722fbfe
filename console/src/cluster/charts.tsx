import { durationMs } from "@bufbuild/protobuf/wkt";
import type { Activity, DurationSummary, GetReportResponse } from "#gen/admin_service_pb.js";
import { bytes, duration, msOf, rounded } from "../parts/format.js";
import { Chart, type ChartProps } from "./chart.js";

const MiB = 1024 * 1024;

const timeOf = (summary: DurationSummary | undefined, field: "p50Ms" | "p99Ms") =>
  summary?.count ? summary[field] : null;

export function Charts({ report: { series, step, snapshotTime } }: { report: GetReportResponse }) {
  const timesMs = series.map(({ startTime }) => msOf(startTime));
  /** A step in which no replica ran is a gap. The last step is shorter than the others. */
  const line = (value: (activity: Activity, seconds: number) => number | null) =>
    series.map(({ activity, startTime }) => {
      const lengthMs = Math.min(step ? durationMs(step) : 0, msOf(snapshotTime) - msOf(startTime));
      return activity?.uptimeSeconds ? value(activity, Math.max(1, lengthMs / 1_000)) : null;
    });
  const rate = (field: "succeeded" | "rejected" | "failed") =>
    line(({ calls }, seconds) => (60 * Number(calls?.[field] ?? 0)) / seconds);
  const charts: Omit<ChartProps, "timesMs">[] = [
    {
      title: "Calls a minute",
      lines: { Succeeded: rate("succeeded"), Rejected: rate("rejected"), Failed: rate("failed") },
      format: rounded,
    },
    {
      title: "Response time of calls",
      lines: {
        Median: line(({ calls }) => timeOf(calls?.duration, "p50Ms")),
        p99: line(({ calls }) => timeOf(calls?.duration, "p99Ms")),
      },
      format: duration,
    },
    {
      title: "Leases, p99",
      lines: {
        Waited: line(({ lockWait }) => timeOf(lockWait, "p99Ms")),
        Held: line(({ lockHold }) => timeOf(lockHold, "p99Ms")),
      },
      format: duration,
    },
    {
      title: "Written a minute",
      lines: { Contents: line(({ writtenBytes }, seconds) => (60 * Number(writtenBytes)) / seconds / MiB) },
      format: mebibytes,
    },
    {
      title: "Processor cores",
      lines: { "All replicas": line(({ processorSeconds }, seconds) => processorSeconds / seconds) },
      format: rounded,
    },
    {
      title: "Memory",
      lines: { "Largest replica": line(({ memoryBytesMax }) => Number(memoryBytesMax) / MiB) },
      format: mebibytes,
    },
  ];
  return (
    <div class="charts">
      {charts.map((chart) => (
        <Chart key={chart.title} timesMs={timesMs} {...chart} />
      ))}
    </div>
  );
}

const mebibytes = (value: number): string => (value < 1 ? bytes(Math.round(value * MiB)) : `${rounded(value)} MiB`);
