// Prints the configuration of a mutation run for the given compiled files. scripts/mutate.sh uses it.
import { readFileSync } from "node:fs";
import path from "node:path";

/**
 * The tests that cover each folder, the fastest first, because the first failure ends the run of a mutant. The
 * simulation comes last.
 */
const TESTS = {
  journal: [
    "storage/journal/record",
    "storage/journal/open-operations",
    "storage/recovery/past",
    "storage/journal/writer",
    "regress/013-journal-tail",
    "storage/journal/odd.slow",
    "storage/journal/journals",
    "storage/journal/followed.slow",
    "storage/journal/journal",
  ],
  feed: ["index/feed/announcer"],
  pipeline: ["write/pipeline/commit-stage", "write/pipeline/commit.slow"],
};
const SEEDS = 30;
const CONCURRENCY = 2;

/** All files are from the same folder. */
const files = process.argv.slice(2);
const folder = path.basename(path.dirname(files[0]));
const mutate = files.map((file) => {
  if (file.includes(":")) return file;
  const lines = readFileSync(path.join(process.env.WORK, file), "utf8").split("\n");
  // The compiler's helper functions come before the first import or export.
  const first = lines.findIndex((line) => /^(import|export) /.test(line)) + 1;
  return `${file}:${first}-${lines.length}`;
});
// Each test file runs directly, because the test runner's own process would take longer than most of them.
const steps = [
  ...TESTS[folder].map((name) => `node dist/test/${name}.test.js`),
  `SEEDS=${SEEDS} VIOLATIONS=1 node dist/test/sim/main.js`,
];
const configuration = {
  testRunner: "command",
  commandRunner: { command: steps.map((step) => `${step} >/dev/null 2>&1`).join(" && ") },
  mutate,
  mutator: { excludedMutations: ["StringLiteral"] },
  // The compiled files have no types to check.
  disableTypeChecks: false,
  concurrency: CONCURRENCY,
  coverageAnalysis: "off",
  // This is added to one and a half times the duration of all tests.
  timeoutMS: 6_000,
  tempDirName: path.join(process.env.WORK, "sandboxes"),
  symlinkNodeModules: true,
  ignorePatterns: ["sandboxes", "scripts"],
  allowEmpty: false,
  reporters: ["progress-append-only", "clear-text", "html", "json"],
  htmlReporter: { fileName: path.join(process.env.REPORT, "report.html") },
  jsonReporter: { fileName: path.join(process.env.REPORT, "report.json") },
  clearTextReporter: { allowColor: false, logTests: false, reportTests: false, skipFull: false },
};
process.stdout.write(`${JSON.stringify(configuration, null, 2)}\n`);
