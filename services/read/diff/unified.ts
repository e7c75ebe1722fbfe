import { type StructuredPatchHunk, structuredPatch } from "diff";
import { notesOn, textOf } from "./text.js";

const DIFF_BYTES_MAX = 1024 * 1024;
const NO_NEWLINE = "\\ No newline at end of file";

/** Two different contents of a path. A side is undefined where there is no file. */
export interface Pair {
  readonly path: string;
  readonly base: Uint8Array | undefined;
  readonly target: Uint8Array | undefined;
  readonly contextLines: number;
}

export interface Difference {
  readonly binary: boolean;
  readonly diff: string;
  readonly truncated: boolean;
  readonly note: string;
  /** False when the search ran out of time. The diff is then right, but replaces the whole text. */
  readonly isShortest: boolean;
}

/** Makes a unified diff. The search for the shortest one takes time by the square of the differences, so it is bounded. */
export function unified(pair: Pair, searchMsMax: number): Difference {
  const [base, target] = [pair.base, pair.target].map((bytes) => textOf(bytes ?? new Uint8Array()));
  if (!base || !target) {
    const note = `The ${base ? "newer" : "older"} side is not text in UTF-8, nor in UTF-16 with a byte-order mark.`;
    return { binary: true, diff: "", truncated: false, note, isShortest: true };
  }
  const options = { context: pair.contextLines, timeout: searchMsMax };
  const hunks = structuredPatch("", "", base.text, target.text, undefined, undefined, options)?.hunks;
  const notes = pair.base && pair.target ? notesOn(base, target) : [];
  if (!hunks) notes.push("The sides differ too much to compare line by line, so the diff replaces the whole text.");
  const body = (hunks ?? [replacement(base.text, target.text)]).map(textOfHunk).join("");
  const names = `--- ${nameOf("a", pair.path, pair.base)}\n+++ ${nameOf("b", pair.path, pair.target)}\n`;
  return { binary: false, ...cut(body && names + body), note: notes.join(" "), isShortest: hunks !== undefined };
}

/** As git writes it: a tab tells `patch` where a name with spaces ends. */
const nameOf = (side: string, path: string, bytes: Uint8Array | undefined): string =>
  bytes ? `${side}/${path}${path.includes(" ") ? "\t" : ""}` : "/dev/null";

function textOfHunk({ oldStart, oldLines, newStart, newLines, lines }: StructuredPatchHunk): string {
  // An empty range names the line before it.
  const range = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
  return `@@ -${range(oldStart, oldLines)} +${range(newStart, newLines)} @@\n${lines.join("\n")}\n`;
}

function replacement(base: string, target: string): StructuredPatchHunk {
  const [removed, added] = [signed("-", base), signed("+", target)];
  const lines = removed.lines.concat(added.lines);
  return { oldStart: 1, oldLines: removed.count, newStart: 1, newLines: added.count, lines };
}

function signed(sign: string, text: string): { count: number; lines: string[] } {
  const lines = text.split("\n").map((line) => sign + line);
  if (lines.at(-1) === sign) return { count: lines.length - 1, lines: lines.slice(0, -1) };
  return { count: lines.length, lines: lines.concat(NO_NEWLINE) };
}

/** Cuts behind a whole line. */
function cut(diff: string): { diff: string; truncated: boolean } {
  if (Buffer.byteLength(diff) <= DIFF_BYTES_MAX) return { diff, truncated: false };
  const bytes = Buffer.from(diff.slice(0, DIFF_BYTES_MAX)).subarray(0, DIFF_BYTES_MAX);
  return { diff: bytes.toString("utf8", 0, bytes.lastIndexOf("\n") + 1), truncated: true };
}
