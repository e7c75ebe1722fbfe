import { diffArrays } from "diff";

/** A range of whole lines in a text, as character offsets. `to` is exclusive. */
export interface LineSpan {
  readonly from: number;
  readonly to: number;
}

/** Lines of the older text that lines of the newer one replace. One of the two spans may be empty. */
export interface LineEdit {
  readonly base: LineSpan;
  readonly target: LineSpan;
}

/**
 * How many lines of each text are compared at once. This bounds memory: the diff needs a few hundred bytes per line,
 * and a text may have millions. For longer texts the edits are still correct, but may not be minimal.
 */
const WINDOW_LINES = 50_000;

/** Where the line that begins at `from` ends, with its line feed. */
export const endOfLine = (text: string, from: number): number => text.indexOf("\n", from) + 1 || text.length;

/**
 * Returns the edits that turn `base` into `target`, in order, and stops once they exceed `charsMax` characters. The
 * time is quadratic in the number of differences, so it gives up after `searchMsMax` and returns undefined.
 */
export function editsOf(base: string, target: string, charsMax: number, searchMsMax: number): LineEdit[] | undefined {
  const untilMs = performance.now() + searchMsMax;
  const edits: LineEdit[] = [];
  let baseAt = 0;
  let targetAt = 0;
  let chars = 0;
  while (chars <= charsMax) {
    const rest = withoutCommon(base.slice(baseAt), target.slice(targetAt));
    if (rest.base === "" && rest.target === "") break;
    baseAt += rest.skipped;
    targetAt += rest.skipped;
    const window = compare(rest.base, rest.target, untilMs - performance.now());
    if (!window) return undefined;
    for (const { removed, added, isCommon } of window) {
      const edit = { base: { from: baseAt, to: baseAt + removed }, target: { from: targetAt, to: targetAt + added } };
      [baseAt, targetAt] = [edit.base.to, edit.target.to];
      if (isCommon) continue;
      chars += removed + added;
      const last = edits.at(-1);
      if (last?.base.to !== edit.base.from) edits.push(edit);
      else edits[edits.length - 1] = { base: joined(last.base, edit.base), target: joined(last.target, edit.target) };
    }
  }
  return edits;
}

const joined = ({ from }: LineSpan, { to }: LineSpan): LineSpan => ({ from, to });

/** The texts without their common leading and trailing lines. `skipped` is the length of the leading ones. */
function withoutCommon(base: string, target: string): { base: string; target: string; skipped: number } {
  if (base === target) return { base: "", target: "", skipped: 0 };
  const shorter = Math.min(base.length, target.length);
  let same = 0;
  while (same < shorter && base.charCodeAt(same) === target.charCodeAt(same)) same += 1;
  const skipped = same === 0 ? 0 : base.lastIndexOf("\n", same - 1) + 1;
  let tail = 0;
  while (tail < shorter - skipped && base.at(-1 - tail) === target.at(-1 - tail)) tail += 1;
  const beginsLine = (text: string): boolean => tail === text.length || text.at(-1 - tail) === "\n";
  if (!beginsLine(base) || !beginsLine(target)) tail = base.length - endOfLine(base, base.length - tail);
  return {
    base: base.slice(skipped, base.length - tail),
    target: target.slice(skipped, target.length - tail),
    skipped,
  };
}

/**
 * A run of lines that are common to both texts, removed, or added. `removed` and `added` are its lengths in characters
 * in the older and the newer text.
 */
interface Run {
  readonly removed: number;
  readonly added: number;
  readonly isCommon: boolean;
}

/** Compares the first lines of two texts. Returns undefined when the time is over. */
function compare(base: string, target: string, timeout: number): Run[] | undefined {
  if (timeout < 0) return undefined;
  const older = windowOf(base);
  const newer = windowOf(target);
  const runs = diffArrays(older, newer, { timeout })?.map(({ value, added, removed }) => {
    const chars = lengthOf(value);
    return { removed: added ? 0 : chars, added: removed ? 0 : chars, isCommon: !added && !removed };
  });
  if (!runs || (lengthOf(older) === base.length && lengthOf(newer) === target.length)) return runs;
  // Lines after the last common run may match lines beyond the window, so leave them for the next window.
  const end = runs.findLastIndex(({ isCommon }) => isCommon);
  return end < 0 ? runs : runs.slice(0, end + 1);
}

const lengthOf = (lines: readonly string[]): number => lines.reduce((sum, { length }) => sum + length, 0);

function windowOf(text: string): string[] {
  const lines: string[] = [];
  for (let from = 0; from < text.length && lines.length < WINDOW_LINES; ) {
    const to = endOfLine(text, from);
    lines.push(text.slice(from, to));
    from = to;
  }
  return lines;
}
