import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { Cleanup, endWithParent } from "../support/cleanup.js";
import { Copy } from "./copy.js";
import { PLANTS } from "./plants.js";
import { SUITES, type Suite } from "./suites.js";

/** Only ends what hangs. Beside other files, the longest suite takes about four minutes. */
const SUITE_MS_MAX = 600_000;
const OUTPUT_CHARS_MAX = 4 * 1024 * 1024;
/**
 * The kernel decides in which order the processes of a suite act. So a bug may, rarely, show in another way first, or
 * a fault may meet the call beside the one that it was aimed at. A suite within one process gets a single try.
 */
const TRIES_MAX = 3;
/** Chooses the bugs by the file that they change. */
const PLANTED_IN = new RegExp(process.env.SAFEFILE_TEST_PLANTED_IN ?? "");
const UNTRACKED_PROMISES = "scripts/test/untracked-promises.js";

/** Runs a suite against the copy. */
async function run(copy: Copy, { file, env, only }: Suite): Promise<{ code: number | null; output: string }> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(SAFEFILE_TEST_|NODE_TEST_CONTEXT$)/.test(name));
  const options = ["--import", copy.of(UNTRACKED_PROMISES), "--test-reporter=tap"];
  if (only) options.push(`--test-name-pattern=${only}`);
  const child = spawn(process.execPath, [...options, copy.of(file)], {
    cwd: copy.root,
    env: { ...Object.fromEntries(inherited), ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  endWithParent(child);
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk: Buffer) => {
      output = (output + chunk.toString()).slice(-OUTPUT_CHARS_MAX);
    });
  // SIGTERM lets the suite clean up, so that its replicas and mounts end with it.
  const timer = setTimeout(() => child.kill("SIGTERM"), SUITE_MS_MAX);
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  clearTimeout(timer);
  return { code, output };
}

const excerpt = (output: string): string => output.slice(-3_000);

/** Plants the bugs of these suites in a copy of the compiled code, one at a time. */
export function testPlants(isWanted: (suite: Suite) => boolean): void {
  const cleanup = new Cleanup();
  let copy: Copy;
  before(async () => {
    copy = await Copy.make(cleanup);
  });
  after(() => cleanup.end());

  for (const [name, suite] of Object.entries(SUITES) as [keyof typeof SUITES, Suite][]) {
    const plants = PLANTS.filter((plant) => plant.suite === name && PLANTED_IN.test(plant.file));
    if (!isWanted(suite) || plants.length === 0) continue;
    const skip = suite.needsDisk ? (whyNoDisk("ext4") ?? false) : false;
    describe(`bugs that ${suite.file} must find`, { skip, timeout: 3_600_000 }, () => {
      test("it passes without a planted bug", { timeout: SUITE_MS_MAX + 10_000 }, async () => {
        const { code, output } = await run(copy, suite);
        assert.equal(code, 0, `the suite fails without a planted bug:\n${excerpt(output)}`);
        assert.match(output, /^# pass [1-9]/m, `no test ran:\n${excerpt(output)}`);
        assert.match(output, /^# skipped 0/m, `a test was skipped:\n${excerpt(output)}`);
      });
      for (const each of plants) {
        test(each.name, { timeout: TRIES_MAX * SUITE_MS_MAX + 10_000 }, async (t) => {
          const undo = await copy.plant(each, !suite.isInProcess);
          try {
            let { code, output } = await run(copy, { ...suite, ...each.by });
            for (let tries = 1; tries < TRIES_MAX && !suite.isInProcess; tries++) {
              if (code !== 0 && each.says.test(output)) break;
              t.diagnostic(`try ${tries} has not found it:\n${excerpt(output)}`);
              ({ code, output } = await run(copy, { ...suite, ...each.by }));
            }
            assert.notEqual(code, 0, "the suite passes in spite of the planted bug: a test is missing");
            assert.match(output, each.says, `the suite fails for another reason:\n${excerpt(output)}`);
          } finally {
            await undo();
          }
        });
      }
    });
  }
}
