import type { Cleanup } from "../../test/support/cleanup.js";

/** One measured number. */
export interface Figure {
  readonly what: string;
  readonly value: string;
}

/** Measures a few related numbers. Each measurement takes a while and runs only once. */
export type Measure = (cleanup: Cleanup, base: string) => Promise<Figure[]>;

export const figuresTable = (figures: readonly Figure[]): string =>
  ["| | found |", "|---|---|", ...figures.map(({ what, value }) => `| ${what} | ${value} |`), ""].join("\n");
