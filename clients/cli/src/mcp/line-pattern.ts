import { createContext, Script } from "node:vm";
import { CliError } from "../failure.js";

/** The time limit of a search. Backtracking can take exponential time, and blocks all other calls. */
export const MATCH_MS_MAX = 1_000;

/** Matches a backslash escape or a character class in the source of a regular expression. */
const TOKEN = /\\.|\[(?:\\.|[^\]\\])*\]/gsu;
const PUNCTUATION = /[ -/:-@[-`{-~]/;

export interface Match {
  /** Both count from 0. */
  readonly line: number;
  readonly column: number;
}

/**
 * Returns the regex escape `\xNN` for a punctuation character. Language models often write escapes such as `\-` or
 * `\"`, which other regex dialects allow but JavaScript's Unicode mode rejects. The constructor below replaces them
 * with this form.
 */
const coded = (character: string): string => `\\x${character.charCodeAt(0).toString(16)}`;

/** A regular expression for single lines, searched under a time limit. */
export class LinePattern {
  private readonly expression: RegExp;
  /**
   * The search runs through a `vm` script, because only its timeout can interrupt a match in progress. The pattern is
   * never evaluated as code.
   */
  private readonly script = new Script("search()");
  private readonly globals = createContext({});

  constructor(pattern: string, { literal, ignoreCase }: { readonly literal: boolean; readonly ignoreCase: boolean }) {
    if (pattern.includes("\n") || (!literal && pattern.match(TOKEN)?.includes("\\n")))
      throw new CliError("The pattern has a line end, and grep looks at one line at a time. Search for one of them.");
    const source = literal
      ? pattern.replace(new RegExp(PUNCTUATION, "g"), coded)
      : pattern.replace(/\\(.)/gs, (whole, character) => (PUNCTUATION.test(character) ? coded(character) : whole));
    try {
      this.expression = new RegExp(source, ignoreCase ? "isu" : "su");
    } catch (error) {
      const problem = (error as Error).message.split(": ").at(-1);
      throw new CliError(
        `The pattern is no regular expression of JavaScript: ${problem}. For plain text, give literal.`,
      );
    }
  }

  /** The first matching lines from `from` on. Undefined when the search takes too long or too much memory. */
  matchesIn(lines: readonly string[], from: number, matchesMax: number): Match[] | undefined {
    const matches: Match[] = [];
    this.globals.search = () => {
      for (let line = from; line < lines.length && matches.length < matchesMax; line++) {
        const column = lines[line]!.search(this.expression);
        if (column >= 0) matches.push({ line, column });
      }
    };
    try {
      this.script.runInContext(this.globals, { timeout: MATCH_MS_MAX });
      return matches;
    } catch (error) {
      const isTimeout = (error as NodeJS.ErrnoException).code === "ERR_SCRIPT_EXECUTION_TIMEOUT";
      if (isTimeout || error instanceof RangeError) return undefined;
      throw error;
    }
  }
}
