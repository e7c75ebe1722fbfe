/**
 * `main.js LANGUAGE [PATTERN]` runs the cases whose names match, and the crowd if "crowd" does. It builds nothing.
 * `PLANTS=1` runs their plants instead, and `TASKS` is the size of the crowd.
 */
import assert from "node:assert/strict";
import { Cleanup } from "../support/cleanup.js";
import { readCases } from "./case.js";
import { runCrowd } from "./crowd.js";
import { Driver } from "./driver.js";
import { ALL, languages } from "./languages.js";
import { Failed, runCase } from "./run.js";
import { startService } from "./service.js";

const CONCURRENCY = 8;

const [name = "", pattern = ""] = process.argv.slice(2);
process.env.SAFEFILE_TEST_LANGUAGES = name;
const { driver: command, cwd } = languages()[0] ?? assert.fail(`Name one of ${ALL.join(", ")}.`);
const wanted = new RegExp(pattern);
const cleanup = new Cleanup();

async function report(title: string, run: Promise<void>): Promise<void> {
  const startMs = performance.now();
  try {
    await run;
    process.stdout.write(`ok ${title}, ${Math.round(performance.now() - startMs)} ms\n`);
  } catch (error) {
    process.stdout.write(`FAILED ${title}: ${error}\n`);
    process.exitCode = 1;
  }
}

try {
  const cases = readCases().filter((one) => wanted.test(one.name));
  if (cases.length > 0) {
    const service = await startService(cleanup);
    const driver = new Driver(command, cwd, cleanup);
    const work = async (): Promise<void> => {
      for (let one = cases.shift(); one; one = cases.shift()) {
        for (const [place, plant] of (process.env.PLANTS ? one.plants : [undefined]).entries()) {
          const run = runCase(one, driver, service, `${name}/${one.name}-${place}`, plant);
          await report(one.name, plant ? assert.rejects(run, Failed) : run);
        }
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
    process.stderr.write(driver.said);
  }
  if (wanted.test("crowd"))
    await report("crowd", runCrowd(cleanup, command, cwd, Number(process.env.TASKS) || undefined));
} finally {
  await cleanup.end();
}
