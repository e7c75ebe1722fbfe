// Runs the compiled tests. The last line of the output is `N passed, N failed, N skipped`.
//
//   node scripts/test.mjs [words]     only files whose path contains one of the words
//
// Fails if a test fails, if no test ran, or if a test's source is not compiled. Otherwise a test could silently stop
// running.
import { execFileSync } from "node:child_process";
import { existsSync, globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import path from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";

/** The tests start their own servers, so more of them at once would only disturb each other's timing. */
const CONCURRENCY = Math.min(2, availableParallelism());
/** The limit for one test. A test that needs longer sets its own. */
const TEST_MS_MAX = 120_000;
/** These need clients in other languages, which CI builds while the others run. */
const LAST = /\/dist\/test\/(conformance\/|install\/|telemetry\/go-trace)/;
/** How many of the slowest files are listed at the end. */
const SLOWEST = 10;
/** The limit for the whole run, in case a test file does not exit. */
const RUN_MS_MAX = Number(process.env.SAFEFILE_TEST_MINUTES ?? 75) * 60_000;

const root = path.resolve(import.meta.dirname, "..");
const words = process.argv.slice(2);

/** The test files, found by their sources. The output of a deleted test does not run. */
function compiledTests() {
  const projects = [
    { from: "", into: "dist", patterns: ["test/**/*.test.ts", "services/**/*.test.ts"] },
    ...["typescript", "cli"].map((name) => ({
      from: `clients/${name}/src`,
      into: `clients/${name}/dist`,
      patterns: ["**/*.test.ts"],
    })),
  ];
  return projects.flatMap(({ from, into, patterns }) =>
    globSync(patterns, { cwd: path.join(root, from) })
      .filter((source) => words.length === 0 || words.some((word) => path.join(from, source).includes(word)))
      .map((source) => path.join(root, into, source.replace(/\.ts$/, ".js")))
      .sort(),
  );
}

function finish({ passed, failed, skipped }) {
  process.stdout.write(`${passed} passed, ${failed} failed, ${skipped} skipped\n`);
  process.exitCode = failed > 0 || passed === 0 ? 1 : 0;
}

const files = compiledTests().sort((left, right) => LAST.test(left) - LAST.test(right));
const missing = files.filter((file) => !existsSync(file));
if (files.length === 0 || missing.length > 0) {
  for (const file of missing) console.error(`Not compiled: ${path.relative(root, file)}. Run \`make build\`.`);
  if (files.length === 0) console.error("No test was found.");
  finish({ passed: 0, failed: Math.max(1, missing.length), skipped: 0 });
} else {
  process.env.REDIS_SERVER_BIN ??= execFileSync(path.join(root, "scripts/ensure-redis.sh"), {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  }).trim();

  // The tests start thousands of processes, which would each compile the same modules.
  const compiled = mkdtempSync(path.join(tmpdir(), "safefile-compiled-"));
  process.env.NODE_COMPILE_CACHE ??= compiled;
  process.on("exit", () => rmSync(compiled, { recursive: true, force: true }));

  let totals = { passed: 0, failed: 1, skipped: 0 };
  const events = run({
    files,
    cwd: root,
    execArgv: ["--enable-source-maps"],
    concurrency: CONCURRENCY,
    timeout: TEST_MS_MAX,
    signal: AbortSignal.timeout(RUN_MS_MAX),
  });
  // A file without a test is reported as one passing test with the file's name.
  const empty = new Set();
  events.on("test:pass", ({ name, nesting }) => {
    if (nesting === 0 && files.includes(name)) empty.add(name);
  });
  const times = [];
  events.on("test:summary", ({ file, counts, duration_ms: durationMs }) => {
    // There is one summary for each file, and one for the whole run, which names no file.
    if (file !== undefined) {
      times.push({ file: path.relative(root, file), seconds: Math.round(durationMs / 100) / 10 });
      return;
    }
    totals = {
      passed: counts.passed,
      failed: counts.failed + counts.cancelled,
      skipped: counts.skipped + counts.todo,
    };
  });
  const report = events.compose(spec);
  report.on("end", () => {
    times.sort((left, right) => right.seconds - left.seconds);
    writeFileSync(path.join(root, "dist/test-times.json"), JSON.stringify(times, null, 1));
    if (times.length > SLOWEST) console.log("Slowest files, in seconds (all are in dist/test-times.json):");
    if (times.length > SLOWEST) console.table(times.slice(0, SLOWEST));
    for (const file of empty) console.error(`This file contains no test: ${path.relative(root, file)}`);
    finish({ ...totals, passed: totals.passed - empty.size, failed: totals.failed + empty.size });
  });
  report.pipe(process.stdout);
}
