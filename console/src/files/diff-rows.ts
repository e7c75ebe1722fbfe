export interface Line {
  readonly number: number;
  readonly text: string;
  /** The file ends here without a line break. */
  lacksBreak?: boolean;
}

/** One row of a comparison side by side. A `gap` stands for lines that are the same and not shown. */
export interface Row {
  readonly kind: "same" | "changed" | "gap";
  readonly sides: [Line | undefined, Line | undefined];
}

/** Lays out a unified diff, which may be cut off. Added lines stand beside those that they replace. */
export function rowsOf(diff: string): Row[] {
  const rows: Row[] = [];
  let left = 0;
  let right = 0;
  let isInHunk = false;
  /** The row that takes the next added line. */
  let unpaired = 0;
  let last: Line | undefined;
  for (const line of diff.split("\n")) {
    const hunk = /^@@ -(\d+)\S* \+(\d+)/.exec(line);
    const sign = isInHunk ? line[0] : undefined;
    const text = line.slice(1);
    if (hunk) {
      [left, right, isInHunk] = [Number(hunk[1]), Number(hunk[2]), true];
      if (left > 1) unpaired = rows.push({ kind: "gap", sides: [undefined, undefined] });
    } else if (sign === " ") {
      last = undefined;
      unpaired = rows.push({
        kind: "same",
        sides: [
          { number: left++, text },
          { number: right++, text },
        ],
      });
    } else if (sign === "-") {
      last = { number: left++, text };
      rows.push({ kind: "changed", sides: [last, undefined] });
    } else if (sign === "+") {
      last = { number: right++, text };
      rows[unpaired] = { kind: "changed", sides: [rows[unpaired]?.sides[0], last] };
      unpaired += 1;
    } else if (sign === "\\" && last) last.lacksBreak = true;
  }
  return rows;
}

const WORDS = /[\p{L}\p{N}\p{M}]+|./gsu;

/** Splits a line into the words that `other` begins with, those that differ, and those that `other` ends with. */
export function splitByChange(text: string, other: string): [string, string, string] {
  const own = text.match(WORDS) ?? [];
  const others = other.match(WORDS) ?? [];
  const shortest = Math.min(own.length, others.length);
  let head = 0;
  let tail = 0;
  while (head < shortest && own[head] === others[head]) head += 1;
  while (head + tail < shortest && own.at(-1 - tail) === others.at(-1 - tail)) tail += 1;
  const end = own.length - tail;
  return [own.slice(0, head).join(""), own.slice(head, end).join(""), own.slice(end).join("")];
}
