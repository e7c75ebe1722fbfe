/** How much of each output is shown: its end says what failed. */
const SHOWN_CHARS = 8_000;
/** The names share one line, which must stay readable. */
const NAMES_MAX = 8;

/** The lines by which the test runners of the clients name a test that failed. */
const FAILED_TEST = [
  // Go
  /^\s*--- FAIL: (\S+)/gm,
  /^\s*running tests:\n\s*(\S+)/gm,
  // pytest
  /^(?:FAILED|ERROR) (\S+\.py\S*)/gm,
  // Maven
  /^\[ERROR\] (\S+) -- Time elapsed: .* <<< /gm,
  // Cargo
  /^test (\S+) \.\.\. FAILED$/gm,
  // Node, with each of its two reporters
  /^\s*not ok \d+ - (.+)$/gm,
  /^\s*✖ (.+) \([\d.]+ms\)$/gm,
];

/**
 * The error of a command of a client. Its last line names the tests that failed, since CI shows only the last lines.
 */
export class CommandFailure extends Error {
  constructor(command: readonly string[], { stdout, stderr }: { stdout: string; stderr: string }) {
    const output = `${stdout}\n${stderr}`;
    const names = new Set(FAILED_TEST.flatMap((line) => [...output.matchAll(line)].map(([, name]) => name)));
    const lines = [`${command.join(" ")} failed:`, stdout.slice(-SHOWN_CHARS), stderr.slice(-SHOWN_CHARS)];
    if (names.size > 0) lines.push(`Failed tests (${names.size}): ${[...names].slice(0, NAMES_MAX).join("; ")}`);
    super(lines.map((text) => text.trimEnd()).join("\n"));
    // The frames would follow the message, and say nothing about another process.
    this.stack = this.message;
  }
}
