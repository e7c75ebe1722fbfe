import { editsOf } from "./edits.js";
import { linesOfHunks } from "./hunks.js";
import { notesOn, textOf } from "./text.js";

const DIFF_BYTES_MAX = 1024 * 1024;

/** Two different contents of a path. A side is undefined where there is no file. */
export interface Pair {
  readonly path: string;
  readonly base: Uint8Array | undefined;
  readonly target: Uint8Array | undefined;
  readonly contextLines: number;
}

export interface UnifiedDiff {
  readonly binary: boolean;
  readonly diff: string;
  readonly truncated: boolean;
  readonly note: string;
  /** False when the search ran out of time. The diff is then right, but replaces the whole text. */
  readonly isShortest: boolean;
}

/** Makes a unified diff. Besides the two texts, it takes memory only for its answer and for a window of their lines. */
export function unified(pair: Pair, searchMsMax: number): UnifiedDiff {
  const [base, target] = [pair.base, pair.target].map((bytes) => textOf(bytes ?? new Uint8Array()));
  if (base === undefined || target === undefined) {
    const note = `The ${base === undefined ? "older" : "newer"} side is not text in UTF-8.`;
    return { binary: true, diff: "", truncated: false, note, isShortest: true };
  }
  const edits = editsOf(base, target, DIFF_BYTES_MAX, searchMsMax);
  const notes = pair.base && pair.target ? notesOn(base, target) : [];
  if (!edits) notes.push("The sides differ too much to compare line by line, so the diff replaces the whole text.");
  const whole = { base: { from: 0, to: base.length }, target: { from: 0, to: target.length } };
  const names = `--- ${nameOf("a", pair.path, pair.base)}\n+++ ${nameOf("b", pair.path, pair.target)}\n`;
  const lines = linesOfHunks(base, target, edits ?? [whole], pair.contextLines);
  return { binary: false, ...fitting(names, lines), note: notes.join(" "), isShortest: edits !== undefined };
}

/**
 * The file name for a `---` or `+++` line. As in git, a name with spaces ends in a tab, so that `patch` finds its end.
 */
const nameOf = (side: string, path: string, bytes: Uint8Array | undefined): string =>
  bytes ? `${side}/${path}${path.includes(" ") ? "\t" : ""}` : "/dev/null";

/**
 * The header `names`, followed by as many whole lines as fit in `DIFF_BYTES_MAX`. Without any lines the diff is empty.
 */
function fitting(names: string, lines: Iterable<string>): { diff: string; truncated: boolean } {
  const bytes = Buffer.allocUnsafe(DIFF_BYTES_MAX);
  const start = bytes.write(names);
  let end = start;
  for (const line of lines) {
    if (end + Buffer.byteLength(line) > bytes.length) return { diff: bytes.toString("utf8", 0, end), truncated: true };
    end += bytes.write(line, end);
  }
  return { diff: end === start ? "" : bytes.toString("utf8", 0, end), truncated: false };
}
