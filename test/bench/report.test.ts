import assert from "node:assert/strict";
import test from "node:test";
import type { Case } from "../../bench/cases.js";
import type { Findings } from "../../bench/load.js";
import { cellOf, type Found, tableOf } from "../../bench/report.js";
import { withSection } from "../../bench/results.js";

const load = { workload: "write", concurrency: 1, paths: 1, sizeBytes: 1 } as const;
const each: Case = {
  title: "A case",
  unit: "operations a second",
  columns: [
    { title: "few", load },
    { title: "many", load },
  ],
  contenders: ["hand loop", "Safefile", "MinIO"],
  isQuick: false,
};
const rounds = (...rates: number[]): Findings[] => rates.map((perSecond) => ({ perSecond, p50Ms: 1, p99Ms: 2 }));

test("a ratio is the median of the ratios of all rounds, not the ratio of two medians", () => {
  const found: Found = new Map([
    ["hand loop", [rounds(100, 10, 40), rounds(10, 10, 10)]],
    // The ratio of the medians would be 0.4 in the first column. Round by round the ratios are 1, 0.05 and 0.667.
    ["Safefile", [rounds(100, 200, 60), rounds(20, 10, 40)]],
  ]);
  const lines = tableOf(each, found).split("\n");
  const row = lines.find((line) => line.startsWith("| Safefile |"));
  assert.match(row ?? "", /\*\*0\.667 ×\*\* \(0\.0500–1\.00\)<br>100<br>1\.00 \/ 2\.00 ms/);
});

test("a contender that did not run has a dash, and no figure is read for it", () => {
  const found: Found = new Map([
    ["hand loop", [rounds(1), rounds(1)]],
    ["Safefile", [rounds(1), rounds(1)]],
  ]);
  const table = tableOf(each, found);
  assert(table.includes("| MinIO | – | – |"));
  assert.equal(cellOf(table, "MinIO", "few"), undefined);
});

test("a table is read as it was written", () => {
  const found: Found = new Map([
    ["hand loop", [rounds(12.34), rounds(500)]],
    ["Safefile", [rounds(7), rounds(1_234)]],
  ]);
  const table = tableOf(each, found);
  assert.deepEqual(cellOf(table, "hand loop", "few"), { rate: "12.3", latency: "1.00 / 2.00 ms", processor: "– µs" });
  assert.equal(cellOf(table, "Safefile", "many")?.rate, "1,234");
  assert.equal(cellOf(table, "Safefile", "no such column"), undefined);
});

test("a new section replaces the one with the same heading", () => {
  const text = "# Performance\n\n## A\n\nold a\n\n### inside\n\n## B\n\nold b\n";
  assert.equal(withSection(text, "## A\n\nnew\n"), "# Performance\n\n## A\n\nnew\n\n## B\n\nold b\n");
  assert.equal(withSection(text, "## C\n\nnew\n"), `${text}\n## C\n\nnew\n`);
});
