import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { CASES } from "../../bench/cases.js";
import { type Found, tableOf } from "../../bench/report.js";
import { machine, withSection } from "../../bench/results.js";
import { figurePages } from "../../scripts/docs/figures.js";
import { VERSION } from "../../services/model/version.js";

const read = (file: string): string => readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");

test("a new measurement reaches the README, its chart and the performance page, without the peers that did not run", () => {
  const overwrite = CASES[0]!;
  const rates = (...all: number[]) => all.map((perSecond) => [{ perSecond, p50Ms: 3, p99Ms: 4 }]);
  const found: Found = new Map([
    ["SeaweedFS filer", rates(101, 102, 103, 104)],
    ["Safefile with Redis", rates(201, 202, 7_203, 204)],
    ["etcd", rates(301, 302, 303, 304)],
  ]);
  const section = `## ${overwrite.title}\n\n${machine()}.\n\n${tableOf(overwrite, found)}\n- etcd: Version: 9.8.7`;
  const pages = figurePages((file) => (file === "bench/RESULTS.md" ? withSection(read(file), section) : read(file)));
  const [readme = "", performance = "", chart = ""] = pages.map(({ text }) => text);

  assert.match(readme, /\| 201 \| 7,203 \| 3\.00 \/ 4\.00 ms \|/);
  assert.ok(readme.includes(`measured with version ${VERSION} `));
  assert.doesNotMatch(readme, /\| MinIO/);
  assert.ok(performance.includes(`| 7,203 | 3.00 / 4.00 ms | etcd 9.8.7: 303; SeaweedFS filer: 103 | ${VERSION} |`));
  assert.match(readme, /\| etcd 9\.8\.7: /);
  assert.doesNotMatch(performance + read("bench/RESULTS.md"), /goal/);
  const ticks = [...chart.matchAll(/"middle" class="quiet">([^<]*)</g)].map(([, text]) => text);
  assert.deepEqual(ticks, ["1", "16", "64"]);
  assert.match(chart, />8,000</);
  assert.equal(chart.match(/<path /g)?.length, 3);
});
