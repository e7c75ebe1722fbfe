import type { Case, RowName } from "./cases.js";
import { type Findings, median } from "./load.js";
import { isServer } from "./servers.js";

/** The findings of each contender, per column and round. */
export type Found = ReadonlyMap<RowName, readonly (readonly Findings[])[]>;

export const digits = (value: number): string => {
  if (Number.isNaN(value)) return "–";
  return value >= 100 ? Math.round(value).toLocaleString("en") : value.toPrecision(3);
};

/** The median of the ratios of all rounds, with the lowest and the highest. */
export const ratioOf = (ratios: readonly number[]): string =>
  `**${digits(median(ratios))} ×** (${digits(Math.min(...ratios))}–${digits(Math.max(...ratios))})`;

const MB = 1e6;
const value = (each: Case, column: number, { perSecond }: Findings): number =>
  each.unit === "MB a second" ? (perSecond * (each.columns[column]?.load.sizeBytes ?? 0)) / MB : perSecond;

/** The time that `of` takes for the same work, in that of `to`, for each round. */
function ratios(found: Found, of: RowName, to: RowName, column: number): number[] {
  const [ours = [], theirs = []] = [found.get(of)?.[column], found.get(to)?.[column]];
  return ours.flatMap(({ perSecond }, round) => {
    const other = theirs[round];
    return other ? [other.perSecond / perSecond] : [];
  });
}

/** The medians of some rounds, below their ratios if there are any. */
export function cellText(
  runs: readonly Findings[],
  compared: readonly number[],
  rateOf = ({ perSecond }: Findings): number => perSecond,
): string {
  if (runs.length === 0) return "–";
  const p50 = median(runs.map(({ p50Ms }) => p50Ms));
  const p99 = median(runs.map(({ p99Ms }) => p99Ms));
  const ratio = compared.length > 0 ? `${ratioOf(compared)}<br>` : "";
  const us = median(runs.map(({ processorUs = Number.NaN }) => processorUs));
  return `${ratio}${digits(median(runs.map(rateOf)))}<br>${digits(p50)} / ${digits(p99)} ms<br>${digits(us)} µs`;
}

export function tableOf(each: Case, found: Found): string {
  const [first] = each.contenders as [RowName];
  const cell = (contender: RowName, column: number): string => {
    const runs = found.get(contender)?.[column] ?? [];
    const compared = contender === first ? [] : ratios(found, contender, first, column);
    return cellText(runs, compared, (run) => value(each, column, run));
  };
  const rows = each.contenders.map(
    (contender) => `| ${contender} | ${each.columns.map((_, column) => cell(contender, column)).join(" | ")} |`,
  );
  const heads = ["", ...each.columns.map(({ title }) => title)];
  return [
    `Time for the same work, in that of ${first} in the same round (lowest–highest), ${each.unit},`,
    `latency p50 / p99, processor time of ${isServer(first) ? "the server" : "all processes"} for one operation.`,
    "",
    `| ${heads.join(" | ")} |`,
    `|${heads.map(() => "---|").join("")}`,
    ...rows,
    "",
  ].join("\n");
}

/** A cell of a table that `tableOf` has written, in the digits that stand there. */
export interface Cell {
  readonly rate: string;
  readonly latency: string;
  readonly processor: string;
}

/** Reads a cell of `cellText`. A row or a column that was not measured has no cell. */
export function cellOf(table: string, row: string, column: string): Cell | undefined {
  const rows = table
    .split("\n")
    .flatMap((line) => (line.startsWith("|") ? [line.split("|").map((cell) => cell.trim())] : []));
  const text = rows.find(([, name]) => name === row)?.[rows[0]?.indexOf(column) ?? -1] ?? "";
  const [, rate, latency, processor = ""] = /(?:^|<br>)([\d,.]+)<br>([\d,.]+ \/ [\d,.]+ ms)<br>(.*)/.exec(text) ?? [];
  return rate && latency ? { rate, latency, processor } : undefined;
}
