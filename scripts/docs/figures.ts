/** Takes the figures of the README and of the performance page from the recorded results of the benchmarks. */
import { CASES, type Case, type RowName } from "../../bench/cases.js";
import { overviewOf } from "../../bench/overview.js";
import { cellOf } from "../../bench/report.js";
import { originOf, sectionIn } from "../../bench/results.js";
import type { Page } from "./page.js";

const BEGIN = "<!-- Figures from bench/RESULTS.md, made by `make docs`. -->";
const END = "<!-- End of the figures. -->";

function caseOf(start: string): Case {
  const found = CASES.find(({ title }) => title.startsWith(start));
  if (!found) throw new Error(`no case of bench/cases.ts begins with "${start}"`);
  return found;
}

const OVERWRITE = caseOf("Beside other servers");
const READ = caseOf("Read of 4 KiB");
const LARGE = caseOf("Large files");

interface Row {
  readonly what: string;
  readonly of: Case;
  readonly column: string;
  readonly ours?: RowName;
  readonly peers: readonly RowName[];
}

const SERVED = { of: OVERWRITE, ours: "Safefile with Redis", peers: ["etcd", "MinIO", "SeaweedFS filer"] } as const;
const ROWS: readonly Row[] = [
  { what: "overwrite of 4 KiB, 1 caller", column: "overwrite, 1", ...SERVED },
  { what: "the same, 64 callers", column: "overwrite, 64", ...SERVED },
  { what: "new file of 4 KiB, 64 callers", column: "create, 64", ...SERVED },
  { what: "read of 4 KiB, 1 caller", of: READ, column: "1", peers: ["bare grpc-js", "hand loop"] },
  { what: "the same, 64 callers", of: READ, column: "64", peers: ["bare grpc-js", "hand loop"] },
  { what: "upload of 1 GiB", of: LARGE, column: "upload of 1 GiB", peers: ["bare grpc-js", "dd conv=fsync"] },
  { what: "download of 1 GiB", of: LARGE, column: "download of 1 GiB", peers: ["bare grpc-js"] },
];

function summaryOf(results: string): string {
  const rows = ROWS.map(({ what, of, column, ours = "Safefile", peers }) => {
    const section = sectionIn(results, of.title);
    const own = cellOf(section, ours, column);
    if (!own) throw new Error(`"${of.title}" in RESULTS.md has no figure of ${ours} for ${column}`);
    const theirs = peers.flatMap((name) => {
      const cell = cellOf(section, name, column);
      return cell ? [`${name} ${cell.rate}`] : [];
    });
    // One large transfer has no spread of latencies.
    const [rate, latency] = of === LARGE ? [`${own.rate} MB`, ""] : [own.rate, own.latency];
    return `| ${what} | ${rate} | ${latency} | ${theirs.join("; ")} | ${originOf(section).version} |`;
  });
  const head = "| on ext4 | Safefile, a second | latency p50 / p99 | others in the same run, a second | version |";
  return [head, "|---|---|---|---|---|", ...rows].join("\n");
}

const HEADLINE: readonly (readonly [RowName, string])[] = [
  ["Safefile with Redis", "Safefile with its Redis: plain files with versions, flushed"],
  ["etcd", "etcd: keys with versions, flushed"],
  ["MinIO", "MinIO: objects with versions; flushes the content, not its name"],
  ["SeaweedFS filer", "SeaweedFS's filer: no versions; flushes the content, not its name"],
];

function headlineOf(section: string): string {
  const { version, cores } = originOf(section);
  const rows = HEADLINE.flatMap(([name, what]) => {
    const [one, many] = ["overwrite, 1", "overwrite, 64"].map((column) => cellOf(section, name, column));
    return one && many ? [`| ${what} | ${one.rate} | ${many.rate} | ${many.latency} | ${many.processor} |`] : [];
  });
  return [
    `Overwrites of 4 KiB a second on ext4, measured with version ${version} on ${cores} cores that callers and server share:`,
    "",
    "| | 1 caller | 64 callers | latency p50 / p99 at 64 | server's processor time at 64 |",
    "|---|---|---|---|---|",
    ...rows,
  ].join("\n");
}

const rowsOf = (section: string): string[][] =>
  section
    .split("\n")
    .filter((line) => line.startsWith("|"))
    .map((line) => line.split("|").slice(1, -1));

/** The table of whole trees without its goals, and without the columns behind them, which serve a profile. */
function treesOf(section: string): string {
  const { version, cores } = originOf(section);
  const rows = rowsOf(section);
  const goal = rows[0]!.findIndex((title) => title.trim() === "goal");
  const lines = rows.map((cells) => `|${cells.slice(0, goal < 0 ? undefined : goal).join("|")}|`);
  const files = /[\d,]+(?= (?:real )?files)/.exec(section)?.[0];
  const origin = `Measured with version ${version} on ${cores} cores${files ? `, on a tree of ${files} real files` : ""}:`;
  return [origin, "", ...lines].join("\n").replace(/, goal [\d.]+/g, "");
}

/** What the manual calls it, the section, and the start of a row with "restic's time / Safefile's time". */
const BESIDE_RESTIC = [
  ["first capture", "Capture", "first restic backup"],
  ["capture with 1 % changed", "Capture", "with 1 % changed"],
  ["rebuild from a mirror in a directory", "Mirror", "restic restore / rebuild"],
] as const;

function capturesOf(results: string): string {
  const rows = BESIDE_RESTIC.map(([what, title, start]) => {
    const section = sectionIn(results, title);
    const found = (begin: string, pattern: RegExp): RegExpExecArray => {
      const match = pattern.exec(rowsOf(section).find(([name]) => name!.trim().startsWith(begin))?.[1] ?? "");
      if (!match) throw new Error(`"${title}" in RESULTS.md has no row "${begin}" with ${pattern}`);
      return match;
    };
    const [, restic, own] = found(start, /([\d.]+) \/ ([\d.]+) s/);
    const [, files, size] = found("real files", /([\d,]+), ([\d,]+ MB)/);
    return `| ${what} | ${files} files, ${size} | ${own} s | ${restic} s | ${originOf(section).version} |`;
  });
  return ["| work | tree | Safefile | restic | version |", "|---|---|---|---|---|", ...rows].join("\n");
}

/** The whole texts of the README, its chart and the performance page. `read` gives a file of the repository. */
export function figurePages(read: (file: string) => string): Page[] {
  const results = read("bench/RESULTS.md");
  const overwrites = sectionIn(results, OVERWRITE.title);
  const filled = (file: string, ...figures: string[]): Page => {
    const [before, ...places] = read(file).split(BEGIN);
    if (places.length !== figures.length || !places.every((place) => place.includes(END)))
      throw new Error(`${file} must have the lines ${BEGIN} and ${END}, ${figures.length} of each`);
    const parts = places.map((place, at) => `\n\n${figures[at]}\n\n${place.slice(place.indexOf(END))}`);
    return { path: file, text: [before, ...parts].join(BEGIN) };
  };
  const trees = `${treesOf(sectionIn(results, "Trees"))}\n\n${capturesOf(results)}`;
  return [
    filled("README.md", headlineOf(overwrites)),
    filled("docs/performance.md", summaryOf(results), trees),
    { path: "bench/overview.svg", text: overviewOf(OVERWRITE, overwrites) },
  ];
}
