/**
 * `node dist/test/tour/main.js CELL [TIMES]` repeats the tour on one cell, each time on a new file system. ONLY is a
 * pattern for the titles of the steps to run.
 */

import { Cleanup } from "../support/cleanup.js";
import { CELLS, type CellName } from "./cell.js";
import { type Check, tour } from "./tour.js";

const [name = "", times = "1"] = process.argv.slice(2);
if (!Object.hasOwn(CELLS, name) || !/^[1-9]\d*$/.test(times)) {
  process.stderr.write(`usage: main.js ${Object.keys(CELLS).join("|")} [TIMES]\n`);
  process.exit(2);
}
const wanted = new RegExp(process.env.ONLY ?? "");
const say = (line: string): void => void process.stdout.write(`${line}\n`);
const secondsSince = (startMs: number): string => `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
let failedInAll = 0;

for (let round = 1; round <= Number(times); round++) {
  const cleanup = new Cleanup();
  const roundStartMs = performance.now();
  let passed = 0;
  let failed = 0;
  const check: Check = async (title, step) => {
    if (!wanted.test(title)) return;
    const startMs = performance.now();
    try {
      await step();
      passed += 1;
      say(`${secondsSince(startMs).padStart(8)}  passed: ${title}`);
    } catch (error) {
      failed += 1;
      say(`${secondsSince(startMs).padStart(8)}  FAILED: ${title}\n${(error as Error).message}\n`);
    }
  };
  try {
    await tour(cleanup, await CELLS[name as CellName](cleanup), check);
  } finally {
    await cleanup.end();
  }
  say(`${name}, tour ${round} of ${times}: ${passed} passed, ${failed} failed, in ${secondsSince(roundStartMs)}`);
  failedInAll += failed;
}
process.exit(failedInAll > 0 ? 1 : 0);
