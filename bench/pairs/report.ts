import { loadavg } from "node:os";
import { machine } from "../results.js";
import { CALL_NAMES, type CallName } from "./calls.js";
import { type Placed, type Timed, WRITE_PAUSE_MS, WRITERS } from "./site.js";
import { FILE_BYTES, FILES } from "./tree.js";

/** How much longer than both calls alone a pair may take. */
export const SLACK_MS = 2_000;

export interface Pair extends Timed {
  readonly calls: readonly [Placed, Placed];
  /** The times of the two alone, added up. */
  readonly aloneMs: number;
}

export interface Findings {
  readonly title: string;
  /** The time of each call alone, at each replica. */
  readonly aloneMs: ReadonlyArray<ReadonlyMap<CallName, number>>;
  readonly pairs: readonly Pair[];
}

export const seconds = (ms: number): string => (ms / 1000).toFixed(1);

export const passes = ({ ms, aloneMs, failures }: Pair): boolean => failures.length === 0 && ms <= aloneMs + SLACK_MS;

function tableOf({ title, aloneMs, pairs }: Findings): string {
  const cell = (row: CallName, column: CallName): string => {
    const pair = pairs.find(({ calls }) => calls[0].name === row && calls[1].name === column);
    if (!pair) return "";
    return passes(pair) ? seconds(pair.ms) : `**${pair.failures.length > 0 ? "failed" : seconds(pair.ms)}**`;
  };
  const alone = (times: ReadonlyMap<CallName, number>, name: CallName) => seconds(times.get(name) ?? Number.NaN);
  const rows = [
    [title, "alone", ...CALL_NAMES],
    ["---", "---", ...CALL_NAMES.map(() => "---")],
    ...(aloneMs[1] ? [["alone", "", ...CALL_NAMES.map((name) => alone(aloneMs[1]!, name))]] : []),
    ...CALL_NAMES.map((row) => [row, alone(aloneMs[0]!, row), ...CALL_NAMES.map((column) => cell(row, column))]),
  ];
  return rows.map((row) => `| ${row.join(" | ")} |`).join("\n");
}

export function sectionOf(all: readonly Findings[]): string {
  const pairs = all.flatMap((findings) => findings.pairs);
  const worstMs = Math.max(...pairs.map(({ ms, aloneMs }) => ms - aloneMs));
  return `## Pairs of long calls

${machine()}, load ${loadavg()[0]?.toFixed(1)}.
\`make bench CASE=pairs\`

Seconds until both calls have ended. Each has a new tree of ${FILES} files of ${FILE_BYTES / 1024} KiB, and the shorter one begins while the longer one runs.
${WRITERS} callers write elsewhere, with pauses of ${WRITE_PAUSE_MS} ms. The volume has a mirror; all other settings are the defaults.
With two replicas, the call of the row goes to the older one, which does the background work, and that of the column to the younger one.

${all.map(tableOf).join("\n\n")}

${pairs.filter(passes).length} of ${pairs.length} pairs did their work within the time of both calls alone plus ${SLACK_MS / 1000} s.
The worst took ${seconds(Math.abs(worstMs))} s ${worstMs > 0 ? "more" : "less"} than both alone, and the slowest write ${Math.round(Math.max(...pairs.map((pair) => pair.slowestWriteMs)))} ms.
`;
}
