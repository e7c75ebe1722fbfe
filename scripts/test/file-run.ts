import { readFileSync } from "node:fs";
import path from "node:path";
import { Readable } from "node:stream";
import { run } from "node:test";
import { spec, type TestEvent } from "node:test/reporters";
import { assertionOf, endOf, type Failure } from "./failures.js";
import { ROOT } from "./files.js";
import { forbidden, isAllowed, type Skip } from "./skips.js";

/** The limit for one test. It only ends what hangs, also on a busy machine. A test that needs longer sets its own. */
const TEST_MS_MAX = 360_000;
/** The unit of times in /proc. */
const TICKS_PER_SECOND = 100;
const OUTPUT_CHARS_MAX = 64 * 1024;
/** A suite that fails with one of its tests, and a test that ends with its suite. */
const FOLLOW_FROM_OTHERS: readonly unknown[] = ["subtestsFailed", "cancelledByParent"];
export const OUTSIDE_TESTS = "(the file as a whole)";

export interface Counts {
  passed: number;
  failed: number;
  skipped: number;
}

export interface FileRun extends Counts {
  /** False if a test was skipped that a better set-up could run. */
  readonly isWhole: boolean;
  /** Not empty if anything has failed. */
  readonly failures: readonly Failure[];
  readonly seconds: number;
  /** Of the file's process and of all that it has waited for. */
  readonly processorSeconds: number;
}

/** Runs one compiled file in a process of its own, and hands its report to `write`. */
export async function runFile(
  compiled: string,
  env: Readonly<Record<string, string>>,
  execArgv: readonly string[],
  signal: AbortSignal,
  write: (text: string) => void,
): Promise<FileRun> {
  const file = path.resolve(ROOT, compiled);
  const beginMs = performance.now();
  const events = run({
    files: [file],
    cwd: ROOT,
    execArgv: [...execArgv],
    env: { ...process.env, ...env },
    timeout: TEST_MS_MAX,
    signal,
  });
  let counts: Counts = { passed: 0, failed: 1, skipped: 0 };
  let isEmpty = false;
  const skips: Skip[] = [];
  const failures: Failure[] = [];
  /** The names of the test that is being reported, and of its suites. */
  const names: string[] = [];
  let output = "";
  async function* counted(): AsyncGenerator<TestEvent> {
    for await (const event of events as AsyncIterable<TestEvent>) {
      if (event.type === "test:start") names.splice(event.data.nesting, Infinity, event.data.name);
      if (event.type === "test:stderr" || event.type === "test:diagnostic")
        output = `${output}${event.data.message.trimEnd()}\n`.slice(-OUTPUT_CHARS_MAX);
      if (event.type === "test:fail" && !event.data.todo) {
        const { name, nesting, details } = event.data;
        const assertion = assertionOf(details.error);
        if (name === file) failures.push({ test: OUTSIDE_TESTS, assertion: `${assertion}\n${endOf(output)}` });
        else if (!FOLLOW_FROM_OTHERS.includes((details.error as { failureType?: string }).failureType))
          failures.push({ test: [...names.slice(0, nesting), name].join(" > "), assertion });
      }
      // A file without a test is reported as one passing test with the file's name.
      if (event.type === "test:pass" && event.data.name === file) isEmpty = true;
      if (event.type === "test:pass" && (event.data.skip || event.data.todo))
        skips.push({ name: event.data.name, reason: String(event.data.skip || event.data.todo) });
      if (event.type === "test:summary" && event.data.file === undefined) {
        const { passed, cancelled, skipped, todo, tests } = event.data.counts;
        // A suite whose hook fails is not among the tests.
        const failed = Math.max(tests - passed - skipped - todo, cancelled, event.data.success ? 0 : 1);
        counts = { passed, failed, skipped: skipped + todo };
      }
      // The lines that name no file are the totals, which the runner prints once for all files.
      if (event.type !== "test:diagnostic" || event.data.file !== undefined) yield event;
    }
  }
  for await (const text of Readable.from(counted()).compose(new spec())) write(String(text));
  if (isEmpty) {
    failures.push({ test: OUTSIDE_TESTS, assertion: "No test ran." });
    counts = { passed: 0, failed: 1, skipped: 0 };
  }
  for (const { name, reason } of forbidden(skips)) {
    failures.push({
      test: name,
      assertion: `Skipped for a reason that scripts/test/skips.ts does not list: ${reason}`,
    });
    // A skipped suite is not among the skipped tests.
    counts = { ...counts, failed: counts.failed + 1, skipped: Math.max(0, counts.skipped - 1) };
  }
  if (counts.failed > 0 && failures.length === 0) failures.push({ test: OUTSIDE_TESTS, assertion: endOf(output) });
  return {
    ...counts,
    failures,
    isWhole: skips.every(isAllowed),
    seconds: Math.round((performance.now() - beginMs) / 100) / 10,
    processorSeconds: sinceLastFile(),
  };
}

let ticksBefore = 0;

/** The kernel adds the time of a child to its parent's when the child has ended, so the growth is that of one file. */
function sinceLastFile(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ");
  const ticks = Number(fields[13]) + Number(fields[14]) - ticksBefore;
  ticksBefore += ticks;
  return Math.round((10 * ticks) / TICKS_PER_SECOND) / 10;
}
