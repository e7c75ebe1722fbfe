import { endOfLine, type LineEdit, type LineSpan } from "./edits.js";

const NO_NEWLINE = "\n\\ No newline at end of file\n";

/** Yields the lines of the hunks one by one, so that a truncated diff costs only the lines that are consumed. */
export function* linesOfHunks(
  base: string,
  target: string,
  edits: readonly LineEdit[],
  contextLines: number,
): Generator<string> {
  const baseRanges = new Ranges(base);
  const targetRanges = new Ranges(target);
  for (const hunk of grouped(base, edits, contextLines)) {
    const first = hunk[0] as LineEdit;
    const last = hunk.at(-1) as LineEdit;
    const before = first.base.from - linesBack(base, first.base.from, contextLines);
    const after = linesOn(base, last.base.to, contextLines) - last.base.to;
    const around = (side: keyof LineEdit): LineSpan => ({ from: first[side].from - before, to: last[side].to + after });
    yield `@@ -${baseRanges.of(around("base"))} +${targetRanges.of(around("target"))} @@\n`;
    let from = first.base.from - before;
    for (const edit of hunk) {
      yield* signed(" ", base, { from, to: edit.base.from });
      yield* signed("-", base, edit.base);
      yield* signed("+", target, edit.target);
      from = edit.base.to;
    }
    yield* signed(" ", base, { from, to: from + after });
  }
}

/** Edits whose contexts touch share a hunk. */
function* grouped(base: string, edits: readonly LineEdit[], contextLines: number): Generator<LineEdit[]> {
  let hunk: LineEdit[] = [];
  for (const edit of edits) {
    const last = hunk.at(-1);
    if (last && linesOn(base, last.base.to, 2 * contextLines, edit.base.from) < edit.base.from) {
      yield hunk;
      hunk = [];
    }
    hunk.push(edit);
  }
  if (hunk.length > 0) yield hunk;
}

function linesOn(text: string, from: number, count: number, end = text.length): number {
  let at = from;
  for (let left = count; left > 0 && at < end; left--) at = endOfLine(text, at);
  return at;
}

function linesBack(text: string, from: number, count: number): number {
  let at = from;
  for (let left = count; left > 0 && at > 0; left--) at = at < 2 ? 0 : text.lastIndexOf("\n", at - 2) + 1;
  return at;
}

function* signed(sign: string, text: string, { from, to }: LineSpan): Generator<string> {
  for (let at = from; at < to; ) {
    const line = text.slice(at, endOfLine(text, at));
    yield line.endsWith("\n") ? sign + line : sign + line + NO_NEWLINE;
    at += line.length;
  }
}

/**
 * Converts character spans of one text into the `line,count` ranges of hunk headers. Spans must come in ascending
 * order.
 */
class Ranges {
  private at = 0;
  private lines = 0;

  constructor(private readonly text: string) {}

  of({ from, to }: LineSpan): string {
    const before = this.linesUpTo(from);
    const count = this.linesUpTo(to) - before;
    // In the unified format, an empty range starts at the number of the preceding line.
    return `${count === 0 ? before : before + 1},${count}`;
  }

  private linesUpTo(end: number): number {
    for (; this.at < end; this.lines += 1) this.at = endOfLine(this.text, this.at);
    return this.lines;
  }
}
