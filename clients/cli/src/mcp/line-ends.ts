/** Language models write "\n" whatever line endings a file has. These functions preserve the original endings. */
import { diffArrays } from "diff";

/** The time limit of the diff that pairs old and new lines. If it is exceeded, lines are paired by line number. */
const DIFF_MS_MAX = 1_000;
const BOM = "\ufeff";

/**
 * The pattern of a file's line endings. A lone CR ends a line only in a file without any LF. In other files it is
 * content, as in the logged output of a progress bar.
 */
const endingIn = (file: string): RegExp => (file.includes("\n") ? /(\r?\n)/g : /(\r\n?|\n)/g);

function linesOf(text: string, ending: RegExp): { lines: string[]; ends: string[] } {
  const parts = text.split(ending);
  return { lines: parts.filter((_, at) => at % 2 === 0), ends: parts.filter((_, at) => at % 2 === 1) };
}

/** The lines of a file without their ends and its byte-order mark. */
export function plainLines(file: string): string[] {
  const lines = file.slice(file.startsWith(BOM) ? 1 : 0).split(file.includes("\n") ? /\r?\n/ : "\r");
  if (lines.at(-1) === "") lines.pop();
  return lines;
}

/** The index in `file` at which each line begins. */
export function lineStarts(file: string): number[] {
  const last = file.includes("\n") ? "\n" : "\r";
  const starts: number[] = [];
  for (let at = 0; at < file.length; at = file.indexOf(last, at) + 1 || file.length) starts.push(at);
  return starts;
}

/** A file as a model sees it, with "\n" at the end of every line. */
export class LineEnds {
  readonly plain: string;
  private readonly ending: RegExp;

  constructor(private readonly file: string) {
    this.ending = endingIn(file);
    this.plain = this.plainOf(file);
  }

  plainOf(text: string): string {
    return text.replace(this.ending, "\n");
  }

  /** The index in the file for an index in `plain`. */
  indexOf(plainIndex: number): number {
    let index = plainIndex;
    for (let at = this.file.indexOf("\r\n"); at >= 0 && at < index; at = this.file.indexOf("\r\n", at + 2)) index++;
    return index;
  }

  /**
   * Converts the "\n" line endings in `text`, which replaces the range [start, end) of the file, to the endings that
   * the file uses there. An unchanged or modified line keeps its old ending, and an inserted line gets the ending of
   * its neighbour. Endings in `text` that already have a CR are not converted.
   */
  fitted(text: string, start: number, end: number): string {
    if (!this.file.includes("\r")) return text;
    const old = linesOf(this.file.slice(start, end), this.ending);
    // Splitting gives one ending fewer than lines, because the range's last line ends outside the range. Use the first
    // line ending after the range for it. If there is none, use the file's last line ending.
    old.ends.push(this.file.slice(end).match(this.ending)?.[0] ?? this.file.match(this.ending)?.at(-1) ?? "\n");
    const { lines, ends } = linesOf(text, this.ending);
    const sources = new Set(old.ends).size > 1 ? sourcesOf(old.lines, lines) : [];
    const endOf = (at: number) => (ends[at] === "\n" ? old.ends[sources[at] ?? 0] : (ends[at] ?? ""));
    return lines.map((line, at) => line + endOf(at)).join("");
  }
}

/**
 * For each of the new `lines`, returns the index of the `old` line whose ending it should get. That is the same line if
 * it is unchanged, the line that it replaces if it is modified, and the preceding line if it is inserted.
 */
function sourcesOf(old: string[], lines: string[]): number[] {
  const changes = diffArrays(old, lines, { timeout: DIFF_MS_MAX });
  if (!changes) return lines.map((_, at) => Math.min(at, old.length - 1));
  const sources: number[] = [];
  // The old lines in [replaced, next) are those that the diff has just removed. Added lines take their place.
  let replaced = 0;
  let next = 0;
  for (const { added, removed, count } of changes) {
    if (removed) next += count;
    else if (added) for (let at = 0; at < count; at++) sources.push(Math.max(0, Math.min(replaced + at, next - 1)));
    else {
      for (let at = 0; at < count; at++) sources.push(next++);
      replaced = next;
    }
  }
  return sources;
}

/** Gives `text`, which replaces all of `file`, the line endings and the byte-order mark that `file` has. */
export function fittedTo(file: string, text: string): string {
  const marked = file.startsWith(BOM) && !text.startsWith(BOM) && text !== "" ? BOM + text : text;
  const fitted = new LineEnds(file).fitted(marked, 0, file.length);
  // If only line endings or the byte-order mark differ, the agent intends to convert them, so keep `text` as given.
  return fitted === file ? text : fitted;
}
