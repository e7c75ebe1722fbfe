import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { median } from "../load.js";
import { machine } from "../results.js";
import { MEMBERS } from "./cluster.js";
import { CANDIDATES } from "./election.js";
import { FOLLOWERS } from "./followers.js";
import { type Goal, goalTable } from "./goals.js";
import { TOKEN_SECONDS } from "./guards.js";
import { KINDS } from "./meter.js";
import type { Programs } from "./programs.js";
import type { Protection } from "./protection.js";
import { READING_MS, type Recording, type Usage, WINDOW_CALLS_MIN, warmMsOf } from "./recording.js";
import { environmentOf, hasProtection, type Settings, showsGrowth, workersOf } from "./settings.js";
import { growthOf, growthTable } from "./store-size.js";
import type { Judged } from "./verdict.js";
import type { Watcher } from "./watcher.js";

const WINDOW_SECONDS = READING_MS / 1_000;
const MINUTE_MS = 60_000;

const number = (value: number): string => Math.round(value).toLocaleString("en");
const ms = (value: number): string => (value < 10 ? value.toFixed(1) : number(value));
const mb = (value: number | undefined): string => (value === undefined ? "–" : value.toFixed(0));

/** The slope of a resource's use after the warm-up, in MiB an hour, by the method of least squares. */
export function slopeOf(usages: readonly Usage[], read: (usage: Usage) => number | undefined): number {
  const fromMs = warmMsOf(usages);
  const points = usages.flatMap((usage) => {
    const used = read(usage);
    return usage.atMs < fromMs || used === undefined ? [] : [[usage.atMs / (60 * MINUTE_MS), used] as const];
  });
  const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;
  const hours = mean(points.map(([hour]) => hour));
  const useds = mean(points.map(([, used]) => used));
  const over = points.reduce((sum, [hour, used]) => sum + (hour - hours) * (used - useds), 0);
  return over / points.reduce((sum, [hour]) => sum + (hour - hours) ** 2, 0);
}

/** Each kind of run has its own section and figure. */
function kindOf(settings: Settings): { readonly title: string; readonly figure: string } {
  if (settings.isProduction)
    return { title: "A soak with programs and all guards (`make soak PRODUCTION=1`)", figure: "soak-production.svg" };
  if (hasProtection(settings))
    return { title: "A soak with captures, snapshots or a mirror", figure: "soak-protection.svg" };
  if (!Number.isFinite(settings.retentionMs)) return { title: "A soak (`make soak`)", figure: "soak.svg" };
  return { title: "A soak with retention (`make soak RETENTION_MINUTES=…`)", figure: "soak-retention.svg" };
}

export const figureNameOf = (settings: Settings): string => kindOf(settings).figure;

/** The run's section for RESULTS.md. */
export async function sectionOf(
  settings: Settings,
  recording: Recording,
  judged: Judged,
  watcher: Watcher,
  protection: Protection,
  programs: Programs | undefined,
  volume: string,
  goals: readonly Goal[],
): Promise<string> {
  const { minutes, killSeconds, seed, retentionMs, callsPerSecond } = settings;
  const hasRetention = Number.isFinite(retentionMs);
  const rate = Number.isFinite(callsPerSecond) ? `, RATE=${callsPerSecond}` : "";
  const changed = Object.entries(environmentOf(settings)).map((each) => each.join("="));
  const { windows, usages, kills, outcomes, errors, calls, all } = recording;
  const rates = windows
    .slice(0, -1)
    .map((window) => KINDS.reduce((sum, kind) => sum + window[kind].count, 0) / WINDOW_SECONDS);
  const { stdout } = await promisify(execFile)("du", ["-sm", volume]);
  const downs = kills.map(({ downMs }) => downMs);
  return [
    `## ${kindOf(settings).title}`,
    "",
    `${machine()}. Directory: ${process.env.SAFEFILE_BENCH_WHERE ?? "the system's own"}.`,
    `${minutes} minutes, SEED=${seed}${rate}. ${workersOf(settings)} workers in two processes call three replicas with ${changed.join(", ") || "default settings"} and one Redis`,
    "(append-only, fsync), all on the same processors. Each worker makes one call after the other, with pauses. Every",
    `${killSeconds} s one of two replicas is killed with SIGKILL at a random moment and started again at once. The third replica is`,
    "never killed, so it shows the memory over the whole run. It gets as many calls, and resolves what the killed ones leave.",
    "",
    `**No violation** in ${number(calls)} calls and ${kills.length} kills. In the end, ${number(judged.revisions)} revisions of ` +
      `${number(judged.paths)} paths were compared with the answers,`,
    `${number(judged.contents)} of them were read completely, and ${number(judged.liveFiles)} live files were compared on disk. ` +
      `Of the changes of shared paths`,
    `with an unknown outcome, ${judged.openFound} were committed. The watch reported ${number(watcher.changes)} changes in order, ` +
      `${watcher.repeats} of them twice,`,
    `and had ${watcher.gaps} gaps.`,
    downs.length > 0
      ? `After a kill, a replica was ready again in ${number(median(downs))} ms (at most ${number(Math.max(...downs))}).`
      : "",
    `The volume takes ${number(Number.parseInt(stdout, 10))} MiB.`,
    ...(hasRetention
      ? [
          `With RETENTION_MINUTES=${retentionMs / MINUTE_MS}, ${number(judged.removed)} of the revisions were removed, none too early; the watch had reported them.`,
          ...(showsGrowth(settings) ? ["", ...growthTable(growthOf(usages, retentionMs))] : []),
        ]
      : []),
    ...(hasProtection(settings) ? ["", ...protectionLines(settings, protection, judged)] : []),
    ...(programs ? ["", ...programLines(programs)] : []),
    "",
    ...goalTable(goals),
    "",
    "| latency, ms | calls | p50 | p99 | worst 10 s, p99 | longest |",
    "|---|---|---|---|---|---|",
    ...KINDS.map((kind) => {
      const worst = windows.filter((window) => window[kind].count >= WINDOW_CALLS_MIN);
      const worstMs = Math.max(...worst.map((window) => window[kind].percentileMs(99)));
      const [p50, p99] = [50, 99].map((percent) => ms(all[kind].percentileMs(percent)));
      const cells = [number(all[kind].count), p50, p99, worst.length > 0 ? ms(worstMs) : "–", ms(all[kind].longestMs)];
      return `| ${kind} | ${cells.join(" | ")} |`;
    }),
    "",
    `Calls a second, over ${WINDOW_SECONDS} s: median ${number(median(rates))}, lowest ${number(Math.min(...rates))}, highest ` +
      `${number(Math.max(...rates))}.`,
    "",
    "| | start | warmed up | middle | end | slope an hour |",
    "|---|---|---|---|---|---|",
    ...MEMBERS.map((name, at) => used(`${name}, resident MiB`, usages, ({ residentMb }) => residentMb[at], at === 2)),
    used("Redis, used MiB", usages, ({ redisMb }) => redisMb, true),
    used("steady, open descriptors", usages, ({ descriptors }) => descriptors[2], true),
    "",
    "The warm-up takes ten minutes, or a sixth of a shorter run. The slope is fitted to the time after it.",
    "",
    `Operations: ${listed(outcomes)}.`,
    "",
    "Errors that callers got, without those that the client library retried. Reads of deleted files and races for shared paths",
    `are part of the load: ${listed(errors) || "none"}.`,
    `Incidents: ${listed(judged.incidents) || "none"}.`,
    "",
    `![Latency, memory and store over time](${figureNameOf(settings)})`,
    "",
  ].join("\n");
}

function protectionLines(settings: Settings, protection: Protection, judged: Judged): string[] {
  const { outsider, snapshotter, drill, retrier } = protection;
  const lines = [
    outsider &&
      `- CAPTURE_SECONDS=${settings.captureMs / 1_000}: each of ${number(outsider.changes)} changes from outside became one revision, in ` +
        `${number(outsider.captures)} captures of the whole volume. ${outsider.takeovers} were taken over, and they left out ${outsider.leftOut} busy entries.`,
    snapshotter &&
      `- SNAPSHOT_SECONDS=${settings.snapshotMs / 1_000}: ${snapshotter.pictures.length} snapshots had all that was acknowledged before them, and no part ` +
        `of a change. ${number(snapshotter.contents)} of their files were read completely, and ${snapshotter.deleted} snapshots were deleted.`,
    drill &&
      `- MIRROR_SECONDS=${settings.mirrorMs / 1_000}: the longest lag was ${number(drill.lagMsMax / 1_000)} s. In the end, ${drill.states} states with ` +
        `${number(drill.sizeBytes / 2 ** 20)} MiB were verified, and a rebuilt volume had the same heads of ${number(judged.heads.size)} paths.`,
    `- Errors after which these calls were repeated: ${listed(retrier.errors) || "none"}.`,
  ];
  return lines.filter((line) => line !== undefined);
}

function programLines({ election, followers, log, drill, contested, erasure, probe, errors }: Programs): string[] {
  return [
    `With PRODUCTION=1, the replicas had TLS, tokens of ${TOKEN_SECONDS} s, policies, limits for each caller, content rules, and an audit trail with reads.`,
    "",
    `- Guards: ${probe.refusals} calls that broke one were refused. The trail was intact, with ${number(probe.auditEvents)} events.`,
    `- Leader: ${CANDIDATES} candidates had ${number(election.terms)} terms with rising tokens, whose ${number(election.acknowledged.length)} writes never interleaved. ` +
      `${election.fenced} writes of deposed leaders were refused. The longest time without a write was ${number(election.pauseMsMax)} ms.`,
    `- Followers: ${FOLLOWERS} got ${number(followers.states)} whole states of ${number(followers.publishedMs.length)} transactions in order, and each got the last. ` +
      `The longest lag was ${number(followers.lagMsMax)} ms.`,
    `- Log: all ${number(log.acknowledged.size)} acknowledged lines were in the files after ${number(log.rotations)} rotations. ` +
      `${log.repeats} were repeated, and none without an incident that said so.`,
    `- Restores: ${drill.restores} brought a damaged tree back exactly, in turn from a snapshot and as of a time.`,
    `- Contested file: each of ${number(contested.rounds)} writes was a revision, and so was another program's write before it.`,
    `- Erasures: ${erasure.erasures} left none of their bytes in the store.`,
    `- Errors after which the programs repeated a call: ${listed(errors) || "none"}.`,
  ];
}

function used(name: string, usages: readonly Usage[], read: (usage: Usage) => number | undefined, hasSlope: boolean) {
  const warm = usages.find(({ atMs }) => atMs >= warmMsOf(usages));
  const cells = [usages[0], warm, usages[Math.floor(usages.length / 2)], usages.at(-1)].map((usage) =>
    mb(usage && read(usage)),
  );
  const slope = hasSlope ? slopeOf(usages, read).toFixed(1) : "restarted";
  return `| ${name} | ${cells.join(" | ")} | ${slope} |`;
}

const listed = (counts: ReadonlyMap<string, number>): string =>
  [...counts]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, count]) => `${name} ${number(count)}`)
    .join("; ");
