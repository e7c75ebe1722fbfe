/** The parts of a report as lines for people. */
import { type Duration, durationMs } from "@bufbuild/protobuf/wkt";
import {
  type CallerReport,
  type DurationSummary,
  type GetReportResponse,
  type Outage,
  type ReplicaReport,
  ReplicaState,
  type ResultSummary,
} from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { count } from "../command-context.js";
import { shownName } from "../names.js";
import { nameOf, timeText } from "../shown.js";

type Row = readonly string[];

const BARS = "▁▂▃▄▅▆▇█";
const CHART_COLUMNS = 61;

const size = (bytes = 0n): string => sizeText(Number(bytes));
/** Rounds down, so that one failure among many calls does not show as 100 %. */
const percent = (share: number | undefined): string =>
  share === undefined ? "-" : `${Math.floor(share * 10_000 + 1e-9) / 100}%`;
const time = (ms: number): string =>
  ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms < 1 ? 2 : ms < 100 ? 1 : 0)} ms`;
const latency = (of: { seconds: bigint; nanos: number } | undefined): string =>
  of ? time(Number(of.seconds) * 1000 + of.nanos / 1e6) : "-";
const times = (of: DurationSummary | undefined): Row =>
  of?.count ? [of.p50Ms, of.p99Ms, of.maxMs].map(time) : ["-", "-", "-"];
const counts = (of: Readonly<Record<string, bigint>> = {}): string =>
  Object.entries(of)
    .sort(([, left], [, right]) => Number(right - left))
    .map(([name, number]) => `${number} ${shownName(name)}`)
    .join(", ") || "none";

const replicaState = ({ state, silent }: ReplicaReport): string => (silent ? "silent" : nameOf(ReplicaState, state));

const outageText = ({ message, lastSeenTime }: Outage): string =>
  shownName(message) + (lastSeenTime ? ` Last seen: ${timeText(lastSeenTime)}` : "");

/** Aligns the first `textColumns` to the left, and the others to the right. */
function table(rows: readonly Row[], textColumns: number): string[] {
  const widths = rows[0]!.map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const padded = (cell: string, at: number) =>
    at < textColumns ? cell.padEnd(widths[at]!) : cell.padStart(widths[at]!);
  return rows.map((row) => row.map(padded).join("  ").trimEnd());
}

/** The current state of the cluster. */
export function stateLines(report: GetReportResponse): string[] {
  const { volume, redis, locksHeld, locksWaiting, restoresActive, incidentsUnresolved } = report;
  const space = volume?.reachable
    ? `${shownName(volume.fileSystem)}${volume.readOnly ? ", READ-ONLY" : ""}, ${size(volume.bytesFree)} of ${size(volume.bytesTotal)} free, ${latency(volume.latency)}`
    : "NO ANSWER";
  const history = volume?.countTime
    ? `${count(Number(volume.revisions), "revision")}, ${count(Number(volume.paths), "path")}: ${size(volume.logicalBytes)} stored in ${size(volume.storeBytes)}`
    : "-";
  const historySpace = volume?.historyBytesTotal
    ? `; its disk has ${size(volume.historyBytesFree)} of ${size(volume.historyBytesTotal)} free`
    : "";
  const servers = redis.map((each) => {
    const vote = each.role.includes("lock") && !each.voting ? ", NO VOTE" : "";
    const state = each.reachable ? latency(each.latency) + vote : "TAKES NO WRITES";
    return ["Redis", `${shownName(each.address)} (${shownName(each.role)}): ${state}`];
  });
  const now = `${count(Number(locksHeld), "lock")} held, ${locksWaiting} waiting, ${count(Number(restoresActive), "restore")}, ${count(Number(incidentsUnresolved), "open incident")}`;
  const warnings = report.warnings.map((warning) => ["WARNING", shownName(warning)]);
  const outages = (report.availability?.outages ?? []).map((outage) => ["OUTAGE", outageText(outage)]);
  const name = shownName(volume?.volume ?? "");
  return table(
    [
      ["Volume", `${name}: ${space}`],
      ["History", history + historySpace],
      ...servers,
      ["Now", now],
      ...outages,
      ...warnings,
    ],
    2,
  );
}

/**
 * The cluster's activity in the report's time window: bytes written, lock contention, recoveries, errors and CPU time.
 */
export function activityLines(report: GetReportResponse): string[] {
  const { activity, windowStartTime, snapshotTime } = report;
  if (!activity) return [];
  const { lockWait, lockHold, recoveries } = activity;
  const deaths = report.incidents.REPLICA_DEAD ?? 0n;
  const certain = recoveries ? ` (${percent(activity.recoveryRate)} with a certain outcome)` : "";
  const recovered = `${count(Number(deaths), "dead replica")}, ${count(Number(recoveries), "operation")}${certain}`;
  const spread = (of: DurationSummary | undefined): string =>
    times(of)
      .map((text, at) => `${["p50", "p99", "max"][at]} ${text}`)
      .join(", ");
  const rows = [
    ["Window", `${timeText(windowStartTime)} to ${timeText(snapshotTime)}`],
    ["Written", size(activity.writtenBytes)],
    [
      "Contention",
      `${activity.locksContended} of ${lockWait?.count} operations waited (${percent(activity.contentionRate)})`,
    ],
    ["Lock wait", spread(lockWait)],
    ["Lock hold", spread(lockHold)],
    ["Recoveries", deaths || recoveries ? recovered : "none"],
    ["Errors", counts(activity.calls?.reasons)],
    ["Incidents", counts(report.incidents)],
    [
      "Processor",
      `${activity.processorSeconds.toFixed(1)} s; event loop up to ${time(activity.eventLoopDelayMsMax)} late`,
    ],
  ];
  return table([...rows, ...chartRows(report)], 2);
}

/** A bar chart of the number of calls over the time window. A dot marks an interval without calls. */
function chartRows({ series }: GetReportResponse): Row[] {
  if (series.length === 0) return [];
  const stepsPerBar = Math.ceil(series.length / CHART_COLUMNS);
  const bars = new Array<number>(Math.ceil(series.length / stepsPerBar)).fill(0);
  for (const [at, { activity }] of series.entries())
    bars[Math.floor(at / stepsPerBar)]! += Number(activity?.calls?.duration?.count ?? 0);
  const highest = Math.max(...bars);
  return [["Calls", bars.map((calls) => BARS[Math.ceil((calls / highest) * BARS.length) - 1] ?? "·").join("")]];
}

/** Calls by RPC and operations by kind. */
export function resultLines({ activity, methods, kinds }: GetReportResponse): string[] {
  const row = (name: string, of: ResultSummary | undefined): Row => [
    name,
    ...[of?.succeeded, of?.rejected, of?.failed].map((number) => String(number ?? 0)),
    percent(of?.successRate),
    ...times(of?.duration),
  ];
  const member = (of: ResultSummary): Row => row(`  ${shownName(of.name)}`, of);
  const head = ["", "OK", "REJECTED", "FAILED", "SUCCESS", "P50", "P99", "MAX"];
  const calls = [row("Calls", activity?.calls), ...methods.map(member)];
  return table([head, ...calls, row("Operations", activity?.operations), ...kinds.map(member)], 1);
}

/** The callers with the most work and the most refusals. */
export function callerLines({ busiestCallers, refusedCallers }: GetReportResponse): string[] {
  const name = ({ caller }: CallerReport): string => shownName(caller) || "(no identity)";
  const busiest = busiestCallers.map((each) => [name(each), time(each.workSeconds * 1000), percent(each.workShare)]);
  const refused = refusedCallers.map((each) => [name(each), counts(each.reasons)]);
  return [
    ...(busiest.length > 0 ? ["", ...table([["MOST WORK", "TIME", "SHARE"], ...busiest], 1)] : []),
    ...(refused.length > 0 ? ["", ...table([["MOST REFUSALS", "REASONS"], ...refused], 2)] : []),
  ].slice(1);
}

/** What each replica did within the window. */
export function replicaLines({ replicas }: GetReportResponse): string[] {
  const rows = replicas.map((each) => [
    ...[each.address, each.incarnation, each.host, each.version, replicaState(each)].map((text) => shownName(text)),
    String(each.activity?.calls?.duration?.count ?? 0),
    percent(each.activity?.calls?.successRate),
    times(each.activity?.calls?.duration)[1]!,
    `${(each.activity?.processorSeconds ?? 0).toFixed(1)} s`,
    size(each.activity?.memoryBytesMax),
  ]);
  const head = ["REPLICA", "INCARNATION", "HOST", "VERSION", "STATE", "CALLS", "SUCCESS", "P99", "CPU", "MEMORY"];
  return table([head, ...rows], 5);
}

/** The long calls and background work under way, as of each replica's last report. */
export function taskLines({ replicas }: GetReportResponse): string[] {
  const seconds = (duration: Duration | undefined): string =>
    `${(duration ? durationMs(duration) / 1_000 : 0).toFixed(1)} s`;
  const rows = replicas.flatMap((each) =>
    each.tasks.map(({ name, age, waitsFor, wait }) =>
      [each.address, name, seconds(age), waitsFor ? `has waited ${seconds(wait)} for ${waitsFor}` : "runs"].map(
        (text) => shownName(text),
      ),
    ),
  );
  return rows.length > 0
    ? table([["REPLICA", "TASK", "AGE", "STATE"], ...rows], 4)
    : ["No long call or background work is under way."];
}

/** What each replica does now. */
export function loadLines({ replicas }: GetReportResponse): string[] {
  const rows = replicas.map((each) => [
    shownName(each.address),
    replicaState(each),
    ...[each.callsPerSecond, each.operationsPerSecond].map((rate) => rate.toFixed(1)),
    ...[each.operationsActive, each.operationsWaiting].map(String),
    `${Math.round(each.processorCores * 100)}%`,
    size(each.memoryBytes),
  ]);
  return table([["REPLICA", "STATE", "CALLS/S", "OPS/S", "ACTIVE", "WAITING", "CPU", "MEMORY"], ...rows], 2);
}
