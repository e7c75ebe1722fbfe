/** The manual's tables of the cluster, its followers and the volume with latency. One that is not recorded is left out. */
import { CLUSTER, CLUSTER_COLUMNS, FLEET, LATENCY, LATENCY_COLUMNS, PATTERNS } from "../../bench/patterns/patterns.js";
import { cellOf } from "../../bench/report.js";
import { originOf, sectionsOf } from "../../bench/results.js";

export const recorded = (results: string, title: string): string =>
  sectionsOf(results).find((each) => each.startsWith(`## ${title}\n`)) ?? "";

function tableOf(section: string, columns: string[], isDelay: (row: string, column: string) => boolean): string {
  if (!section) return "";
  const rows = Object.values(PATTERNS).flatMap((row) => {
    const cells = columns.map((column) => {
      const cell = cellOf(section, row, column);
      return cell && (isDelay(row, column) ? cell.latency.replace(/ \/ \S+/, "") : cell.rate);
    });
    return cells.some(Boolean) ? [[row, ...cells.map((cell) => cell ?? "–")]] : [];
  });
  const head = [`a second, or median time; version ${originOf(section).version}`, ...columns];
  return [head, head.map(() => "---"), ...rows].map((cells) => `|${cells.join("|")}|`).join("\n");
}

export function clusterFiguresOf(results: string): string {
  const section = recorded(results, CLUSTER);
  const table = tableOf(section, Object.values(CLUSTER_COLUMNS), (row) => row === PATTERNS.watch);
  return [table, ...(/^Three replicas take .*/m.exec(section) ?? [])].join("\n\n");
}

export function fleetFiguresOf(results: string): string {
  const section = recorded(results, FLEET);
  const rows = section.split("\n").filter((line) => line.startsWith("|"));
  return section && rows.join("\n").replace("| time |", `| time; version ${originOf(section).version} |`);
}

export const latencyFiguresOf = (results: string): string =>
  tableOf(recorded(results, LATENCY), Object.values(LATENCY_COLUMNS), (_, column) =>
    column.endsWith(LATENCY_COLUMNS.one),
  );
