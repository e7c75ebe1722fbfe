import type { Cleanup } from "../../test/support/cleanup.js";

/** One measured number and its goal. */
export interface Figure {
  readonly what: string;
  readonly value: string;
  /** Empty if there is no goal. */
  readonly goal: string;
  readonly isMet: boolean | undefined;
}

/** Measures a few related numbers. Each measurement takes a while and runs only once. */
export type Measure = (cleanup: Cleanup, base: string) => Promise<Figure[]>;

export const figuresTable = (title: string, figures: readonly Figure[]): string =>
  [
    `### ${title}`,
    "",
    "| | found | goal |",
    "|---|---|---|",
    ...figures.map(({ what, value, goal, isMet }) => {
      const verdict = isMet === undefined ? "" : isMet ? ": **met**" : ": missed";
      return `| ${what} | ${value} | ${goal}${verdict} |`;
    }),
    "",
  ].join("\n");
