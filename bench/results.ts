import { spawnSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { cpus, release, totalmem } from "node:os";
import { VERSION } from "../services/model/version.js";

const git = (...words: string[]): string =>
  spawnSync("git", ["--no-optional-locks", ...words], { cwd: import.meta.dirname, encoding: "utf8" }).stdout?.trim() ??
  "";

/** Read when the run begins, right after its build. Outside a clone there is none. */
const COMMIT = git("describe", "--always");
/** Pages and charts do not count: they change no figure, and the run before has written some. */
const IS_DIRTY = git("status", "--porcelain", "-uno", "--", ":/", ":/!*.md", ":/!*.svg") !== "";

const commit = (): string => `${COMMIT || "unknown"}${IS_DIRTY ? "-dirty" : ""}`;

/** Whether others can repeat this run from its commit. Warns if not. */
export function mayRecord(): boolean {
  const isClean = COMMIT !== "" && !IS_DIRTY;
  if (!isClean) console.error("The results are only printed. To record them, run from a commit without changes.");
  return isClean;
}

/** The date, the versions and the machine, which all figures depend on. */
export const machine = (): string =>
  `Version ${VERSION} (commit ${commit()}), ${new Date().toISOString().slice(0, 10)}, Node ${process.version}, Linux ${release()}, ` +
  `${cpus().length} × ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GiB`;

/** Reads the version and the number of cores that `machine` has written into a section. */
export function originOf(section: string): { readonly version: string; readonly cores: string } {
  const [, version, cores] = /^Version (\S+) \(commit .*?, (\d+) × /m.exec(section) ?? [];
  if (!version || !cores) throw new Error(`"${section.split("\n", 1)[0]}" in RESULTS.md names no version and machine`);
  return { version, cores };
}

export const sectionsOf = (text: string): string[] => text.trimEnd().split(/\n(?=## )/);

/** The section of `text` that has this title. */
export function sectionIn(text: string, title: string): string {
  const section = sectionsOf(text).find((each) => each.startsWith(`## ${title}\n`));
  if (!section) throw new Error(`RESULTS.md has no section "${title}"`);
  return section;
}

/** Replaces the section of `text` with the same heading as `section`, or adds it at the end. */
export function withSection(text: string, section: string): string {
  const heading = section.trimStart().split("\n", 1)[0] ?? "";
  const sections = sectionsOf(text);
  const at = sections.findIndex((each) => each.split("\n", 1)[0] === heading);
  sections.splice(at === -1 ? sections.length : at, 1, `${section.trim()}\n`);
  return `${sections.map((each) => each.trimEnd()).join("\n\n")}\n`;
}

/** Prints a section, and replaces the one from the previous run in RESULTS.md if `mayRecord`. */
export async function publish(section: string): Promise<void> {
  const file = new URL("../../bench/RESULTS.md", import.meta.url);
  if (mayRecord()) await writeFile(file, withSection(await readFile(file, "utf8"), section));
  process.stdout.write(section);
}
