/**
 * Runs the cases of the matrix that match the argument, or all. The test runner's hooks on promises would slow them
 * down.
 */
import { Cleanup } from "../../support/cleanup.js";
import { casesOf, runCase, titleOf } from "./matrix.js";
import { Template } from "./template.js";

const cleanup = new Cleanup();
const counts = { passed: 0, failed: 0, impossible: 0 };
try {
  const template = await Template.make(cleanup);
  for (const each of casesOf(template, process.argv[2] ?? ".")) {
    const startMs = performance.now();
    const result = await runCase(template, each).catch((error: Error) => error);
    const outcome = result === true ? "passed" : result ? "failed" : "impossible";
    counts[outcome] += 1;
    process.stdout.write(`${outcome}: ${titleOf(each)} (${Math.round(performance.now() - startMs)} ms)\n`);
    if (result instanceof Error) process.stdout.write(`${result.stack}\n`);
  }
} finally {
  await cleanup.end();
}
process.stdout.write(`${JSON.stringify(counts)}\n`);
process.exit(counts.failed > 0 ? 1 : 0);
