/** The summary with which a failed run ends. */
import { inspect } from "node:util";
import { selectingVariables } from "./progress.js";

/** .ci/run repeats all from this line on, after its last step. */
export const HEADING = "== Failures";
/** The report of the file, further up, has the rest. */
const LINES_MAX = 40;
const LINE_CHARS_MAX = 500;

export interface Failure {
  /** With the names of its suites. */
  readonly test: string;
  readonly assertion: string;
}

export interface FailedFile {
  readonly source: string;
  /** The environment of its process. */
  readonly env: NodeJS.ProcessEnv;
  readonly failures: readonly Failure[];
}

const shortened = (lines: readonly string[]): string => lines.map((line) => line.slice(0, LINE_CHARS_MAX)).join("\n");

/** What a test has thrown, and where. Node's test runner wraps it. */
export function assertionOf(error: Error): string {
  const thrown = error.cause ?? error;
  if (!(thrown instanceof Error)) return typeof thrown === "string" ? thrown : inspect(thrown);
  const frames = (thrown.stack ?? "").split("\n").filter((line) => /^ +at /.test(line) && !line.includes("node:"));
  const cause = thrown.cause === undefined ? [] : [`caused by ${thrown.cause}`];
  return shortened([...thrown.message.trim().split("\n").slice(0, LINES_MAX), ...cause, ...frames.slice(0, 3)]);
}

/** For a process that has failed outside any test. */
export const endOf = (output: string): string => shortened(output.trim().split("\n").slice(-LINES_MAX));

const quoted = (value = ""): string => (/^[\w./,-]*$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`);

export function summaryOf(files: readonly FailedFile[]): string {
  const entries = files.flatMap(({ source, env, failures }) => {
    const variables = selectingVariables(env).map(([name, value]) => `${name}=${quoted(value)}`);
    return failures.map(({ test, assertion }) =>
      [
        `file:      ${source}`,
        `test:      ${test}`,
        `assertion: ${assertion.replaceAll("\n", "\n           ")}`,
        `seed:      ${env.SAFEFILE_TEST_SAMPLE}`,
        `repeat:    ${variables.join(" ")} make test TESTS=${source}`,
      ].join("\n"),
    );
  });
  return `\n${[HEADING, ...entries].join("\n\n")}\n`;
}
