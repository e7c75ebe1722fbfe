import type { Findings } from "../load.js";
import { cellText } from "../report.js";
import { MS, ROUNDS } from "../settings.js";
import { PATTERNS, type Pattern } from "./patterns.js";

/** Half as long as in other cases, since there are many patterns. */
export const TURN_MS = MS / 2;

/** Runs one turn. Undefined for a pattern that the contender does not have. */
export type Turn = (pattern: Pattern) => Promise<Findings> | undefined;

/** The findings of each pattern and column, round by round. */
export class Rounds<Column extends string> {
  private readonly found = new Map<string, Findings[]>();

  constructor(
    private readonly patterns: readonly Pattern[],
    private readonly titles: Readonly<Record<Column, string>>,
  ) {}

  private get columns(): Column[] {
    return Object.keys(this.titles) as Column[];
  }

  of(pattern: Pattern, column: Column): readonly Findings[] {
    return this.found.get(`${pattern} ${column}`) ?? [];
  }

  /** Each round begins with another column. */
  async run(turns: Readonly<Record<Column, Turn>>): Promise<void> {
    const { columns } = this;
    for (const pattern of this.patterns) {
      process.stderr.write(`${PATTERNS[pattern]}\n`);
      for (let round = 0; round < ROUNDS; round++)
        for (const at of columns.keys()) {
          const column = columns[(at + round) % columns.length] as Column;
          const findings = await turns[column](pattern);
          if (findings) this.found.set(`${pattern} ${column}`, [...this.of(pattern, column), findings]);
        }
    }
  }

  table(ratiosOf: (pattern: Pattern, column: Column) => readonly number[]): string {
    const { columns, titles } = this;
    const rows = this.patterns.map((pattern) => [
      PATTERNS[pattern],
      ...columns.map((column) => cellText(this.of(pattern, column), ratiosOf(pattern, column))),
    ]);
    const head = ["", ...columns.map((column) => titles[column])];
    return [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
  }
}
