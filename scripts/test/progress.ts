import { hash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { sourcesOf } from "./commit.js";
import type { Counts, FileRun } from "./file-run.js";

export const PROGRESS_DIRECTORY = ".tools/passed";
/** The variables that change what a file tests. */
const SELECTING = /^SAFEFILE_(TEST|SIM)_(?!(MINUTES|SKIPS|WEED|SHARED)$)/;

export const selectingVariables = (env: NodeJS.ProcessEnv): [string, string | undefined][] =>
  Object.entries(env)
    .filter(([name]) => SELECTING.test(name))
    .sort();

/** The test files that have passed with these sources and these variables, so that an interrupted run can go on. */
export class Progress {
  private constructor(
    private readonly root: string,
    private readonly sources: string,
    /** Has a line for each test file. */
    readonly file: string,
  ) {}

  /** Undefined without git, where nothing tells whether the sources have changed. */
  static of(root: string, env: NodeJS.ProcessEnv): Progress | undefined {
    const sources = sourcesOf(root);
    if (sources === undefined) return undefined;
    const name = hash("sha256", JSON.stringify([sources, selectingVariables(env)])).slice(0, 16);
    return new Progress(root, sources, path.join(root, PROGRESS_DIRECTORY, name));
  }

  /** The counts of each file that has passed. */
  read(): Map<string, { passed: number; skipped: number }> {
    const text = existsSync(this.file) ? readFileSync(this.file, "utf8") : "";
    const rows = [...text.matchAll(/^(\d+) (\d+) (\S+\.test\.ts(?:@\d+)?)$/gm)];
    return new Map(rows.map((row) => [row[3]!, { passed: Number(row[1]), skipped: Number(row[2]) }]));
  }

  /** Remembers a file if it has passed whole, and nobody has changed the sources meanwhile. */
  add(source: string, { passed, failed, skipped, isWhole }: Counts & Pick<FileRun, "isWhole">): void {
    if (failed > 0 || !isWhole || sourcesOf(this.root) !== this.sources) return;
    mkdirSync(path.dirname(this.file), { recursive: true });
    appendFileSync(this.file, `${passed} ${skipped} ${source}\n`);
  }
}
