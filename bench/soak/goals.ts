/** What a run must show besides right answers: bounded memory, quick snapshots, and little traffic to the mirror. */
import { loadConfig } from "../../services/config/config.js";
import { budgetBytesOf } from "../../services/memory/governor.js";
import { type Kill, type Usage, WARM_UP_MS, warmMsOf } from "./recording.js";

const GROWTH_MB_MAX = 10;
export const SNAPSHOT_MS_MAX = 5_000;
const SENT_FACTOR_MAX = 3;

const DEFAULTS = loadConfig({});
/** So long after a kill, the others still wait for the dead replica. They look for it with each heartbeat. */
const DYING_MS = DEFAULTS.incarnationDeadMs + 2 * DEFAULTS.heartbeatMs;

export interface Goal {
  readonly what: string;
  /** The title of `found` in the results, which have figures and no verdicts. */
  readonly subject: string;
  readonly found: string;
  /** Undefined if the run is too short to tell. */
  readonly isMet: boolean | undefined;
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** `highestMb` are the kernel's high-water marks, so no peak between two readings is missed. */
export function budgetGoal(highestMb: readonly number[]): Goal {
  const budgetMb = budgetBytesOf(DEFAULTS.memoryBytesMax) / 2 ** 20;
  return {
    subject: `memory of the replicas, with a budget of ${budgetMb.toFixed(0)} MiB`,
    what: `no replica above its budget of ${budgetMb.toFixed(0)} MiB`,
    found: `the high-water marks are ${highestMb.map((mb) => mb.toFixed(0)).join(", ")} MiB`,
    isMet: highestMb.every((mb) => mb <= budgetMb),
  };
}

/** Compares means, because a single reading depends on when the garbage was collected last. */
export function growthGoal(usages: readonly Pick<Usage, "atMs" | "residentMb">[]): Goal {
  const warmMs = warmMsOf(usages);
  const endMs = usages.at(-1)?.atMs ?? 0;
  const meanMb = (fromMs: number, toMs: number): number => {
    const mbs = usages.flatMap(({ atMs, residentMb }) =>
      atMs > fromMs && atMs <= toMs ? (residentMb.at(-1) ?? []) : [],
    );
    return mbs.reduce((sum, mb) => sum + mb, 0) / mbs.length;
  };
  const firstMb = meanMb(warmMs, endMs / 2);
  const secondMb = meanMb(endMs / 2, endMs);
  return {
    subject: "memory of the steady replica",
    what: `the steady replica grows by less than ${GROWTH_MB_MAX} MiB`,
    found: `its mean is ${firstMb.toFixed(1)} MiB in the first half after the warm-up, and ${secondMb.toFixed(1)} MiB in the second`,
    isMet: warmMs < WARM_UP_MS ? undefined : secondMb - firstMb < GROWTH_MB_MAX,
  };
}

export function snapshotGoal(calls: readonly Span[], kills: readonly Kill[]): Goal {
  // A kill does not excuse a snapshot that was late before it.
  const meetsKill = ({ fromMs, toMs }: Span): boolean =>
    kills.some(
      ({ atMs, downMs }) =>
        atMs <= Math.min(toMs, fromMs + SNAPSHOT_MS_MAX) && fromMs <= atMs + Math.max(downMs, DYING_MS),
    );
  const msOf = (some: readonly Span[]): number[] => some.map(({ fromMs, toMs }) => toMs - fromMs);
  const alone = msOf(calls.filter((call) => !meetsKill(call)));
  const met = msOf(calls.filter(meetsKill));
  const longest = (all: readonly number[]): string => `${Math.max(0, ...all).toLocaleString("en")} ms`;
  const slow = alone.filter((ms) => ms > SNAPSHOT_MS_MAX).length;
  return {
    subject: `snapshots over ${SNAPSHOT_MS_MAX / 1_000} s, outside a kill and the ${DYING_MS / 1_000} s after it`,
    what: `no snapshot over ${SNAPSHOT_MS_MAX / 1_000} s, unless it meets a kill or the ${DYING_MS / 1_000} s after one`,
    found: `${slow} of ${alone.length} took longer, and the longest ${longest(alone)}; ${met.length} met a kill, and took up to ${longest(met)}`,
    isMet: alone.length === 0 ? undefined : slow === 0,
  };
}

/** The load compresses well. test/mirror/traffic.ts has one that does not. */
export function mirrorGoal(sentBytes: number, writtenBytes: number): Goal {
  const mib = (sizeBytes: number): string => `${(sizeBytes / 2 ** 20).toFixed(1)} MiB`;
  return {
    subject: "traffic to the mirror",
    what: `the mirror gets at most ${SENT_FACTOR_MAX} times the bytes written`,
    found: `${mib(sentBytes)} sent for ${mib(writtenBytes)} written: ${(sentBytes / writtenBytes).toFixed(2)} times`,
    isMet: sentBytes <= SENT_FACTOR_MAX * writtenBytes,
  };
}

export const goalTable = (goals: readonly Goal[]): string[] => [
  "| | found |",
  "|---|---|",
  ...goals.map((goal) => `| ${goal.subject} | ${goal.found} |`),
];
