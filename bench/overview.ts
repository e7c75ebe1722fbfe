import type { Case } from "./cases.js";
import { lineChart } from "./chart.js";
import type { ContenderName } from "./contenders/index.js";
import { cellOf } from "./report.js";

/** Only the most telling contenders. A chart with all of them could not be read. */
const SHOWN: readonly ContenderName[] = ["Safefile", "Safefile, WriteFiles", "hand loop", "MinIO", "write-file-atomic"];

/** Draws the README's chart from a case's table in RESULTS.md. The numbers of callers lie on a logarithmic axis. */
export function overviewOf({ title, columns }: Case, table: string): string {
  const xTicks = columns.map(({ title, load }) => [Math.log2(load.concurrency), title] as const);
  const series = SHOWN.map((name) => ({
    name,
    points: xTicks.flatMap(([x, column]) => {
      const cell = cellOf(table, name, column);
      return cell ? [[x, Number(cell.rate.replaceAll(",", ""))] as const] : [];
    }),
  })).filter(({ points }) => points.length > 0);
  return lineChart({ title, xLabel: "callers at once", xTicks, yLabel: "a second", series });
}
