import { createTwoFilesPatch, FILE_HEADERS_ONLY } from "diff";

/**
 * The time limit of a diff. Its cost grows with the square of the number of differences, and it blocks all other calls.
 */
export const DIFF_MS_MAX = 5_000;

type Sides = readonly [older: string, newer: string];

/** Undefined when the texts differ too much to compare them in time. */
export function unifiedDiff(path: string, texts: Sides, names: Sides, timeoutMs = DIFF_MS_MAX): string | undefined {
  const options = { context: 3, timeout: timeoutMs, headerOptions: FILE_HEADERS_ONLY };
  return createTwoFilesPatch(path, path, ...texts, ...names, options);
}
