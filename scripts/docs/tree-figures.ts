/** The performance page's figures of whole trees. Every recorded size appears, so that none can be picked. */
import { originOf, sectionsOf } from "../../bench/results.js";

/** The rows of the tables in `section`, each by the titles of the first table's columns. */
function rowsOf(section: string): Record<string, string | undefined>[] {
  const [titles = [], , ...rows] = section
    .split("\n")
    .filter((line) => line.startsWith("|"))
    .map((line) =>
      line
        .split("|")
        .slice(1, -1)
        .map((cell) => cell.trim()),
    );
  return rows.map((cells) => Object.fromEntries(titles.map((title, at) => [title, cells[at]])));
}

const tableOf = ([titles = [], ...rows]: readonly (readonly string[])[]): string =>
  [titles, titles.map(() => "---"), ...rows].map((cells) => `|${cells.join("|")}|`).join("\n");

const versionsIn = (section: string): string =>
  [originOf(section).version, ...new Set(section.match(/\b(restic|rsync) \d+\.\d+\.\d+/g))].join(", ");

function headingOf(section: string): string {
  const files = /[\d,]+ (files|photos)/.exec(section)?.[0];
  return `${files}${/^## .*(, on .*)/.exec(section)?.[1] ?? ""}`;
}

/** A column for each section whose title matches, with times and their ratios. Empty if none is recorded. */
function sideBySide(results: string, title: RegExp, corner: string): string {
  const sections = sectionsOf(results).filter((section) => title.test(section));
  if (sections.length === 0) return "";
  const tables = sections.map(rowsOf);
  const works = new Set(tables.flat().map(({ work = "" }) => work));
  const cellsOf = (work: string): string[] =>
    tables.map((rows) => {
      const row = rows.find((each) => each.work === work);
      const ratio = /\*\*(\S+)/.exec(row?.["ratio (lowest–highest)"] ?? "")?.[1];
      return `${row?.time ?? "–"}${ratio ? `, **${ratio}×**` : ""}`;
    });
  const peaks = tables.map((rows) => {
    const peakMiB = Math.max(...rows.map((row) => Number(row["replica's peak RSS"]?.replace(/,| MiB/g, ""))));
    return peakMiB ? `${peakMiB} MiB` : "–";
  });
  return tableOf([
    [corner, ...sections.map(headingOf)],
    ...[...works].map((work) => [work, ...cellsOf(work)]),
    ...(peaks.some((peak) => peak !== "–") ? [["peak memory", ...peaks]] : []),
    ["versions", ...sections.map(versionsIn)],
  ]);
}

/** What the manual calls it, the section, and the start of a row with "Safefile's time / restic's time = ratio". */
const BESIDE_RESTIC = [
  ["A capture with 1 % changed", "Capture", "with 1 % changed"],
  ["A rebuild from a mirror", "Mirror", "rebuild from a directory"],
] as const;

function* sentencesOf(results: string): Generator<string> {
  const sections = sectionsOf(results);
  for (const [what, title, start] of BESIDE_RESTIC) {
    const section = sections.find((each) => each.startsWith(`## ${title}\n`));
    if (!section) continue;
    const found = (begin: string, pattern: RegExp): RegExpExecArray => {
      const match = pattern.exec(rowsOf(section).find((row) => row[""]?.startsWith(begin))?.found ?? "");
      if (!match) throw new Error(`"${title}" in RESULTS.md has no row "${begin}" with ${pattern}`);
      return match;
    };
    const [, seconds, ratio] = found(start, /([\d.]+) \/ [\d.]+ s = ([\d.]+)/);
    const [files] = found("real files", /[\d,]*\d/);
    yield `${what} takes ${seconds} s for ${files} files, **${ratio}×** (${versionsIn(section)}).`;
  }
  for (const section of sections) {
    const [, limit, slow, longest] =
      /\| snapshots over (\d+ s).*\| (\d+ of \d+) took longer, and the longest ([\d,]+ ms)/.exec(section) ?? [];
    if (slow)
      yield `Under mixed load, ${slow} snapshots took over ${limit}, the longest ${longest} (${versionsIn(section)}).`;
  }
}

export const treeFiguresOf = (results: string): string =>
  [
    sideBySide(results, /^## Trees\b/, "tree"),
    sideBySide(results, /^## Share of/, "share, up to 1,000 files damaged"),
    [...sentencesOf(results)].join("\n"),
  ]
    .filter(Boolean)
    .join("\n\n");
