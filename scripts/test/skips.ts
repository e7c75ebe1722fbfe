export interface Skip {
  readonly name: string;
  readonly reason: string;
}

/** The reasons for which CI may skip a test. CI installs every tool, so any other skip hides a fault of its set-up. */
const ALLOWED: readonly RegExp[] = [
  // CI cannot choose its kernel, and the same tests run on ext4 and XFS.
  /^this kernel has no btrfs$/,
  // Debian has no OpenTelemetry collector, and its build takes many minutes. The tests' own receiver reads the spans.
  /^SAFEFILE_TEST_OTELCOL is not set$/,
];

export const isAllowed = ({ reason }: Skip): boolean => ALLOWED.some((allowed) => allowed.test(reason));

/** The skips that count as failures. */
export const forbidden = (skips: readonly Skip[]): Skip[] =>
  process.env.SAFEFILE_TEST_SKIPS === "listed" ? skips.filter((skip) => !isAllowed(skip)) : [];
