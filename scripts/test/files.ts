import { globSync } from "node:fs";
import path from "node:path";

export const ROOT = path.resolve(import.meta.dirname, "../../..");

/** Paths below the root of the repository. */
export interface TestFile {
  readonly source: string;
  readonly compiled: string;
  /** Set for the additional run of a file with a seed of test/pinned-seeds.txt. */
  readonly pinnedSeed?: string;
}

export const titleOf = ({ source, pinnedSeed }: TestFile): string =>
  pinnedSeed === undefined ? source : `${source}@${pinnedSeed}`;

const PROJECTS = [
  { from: "", into: "dist", patterns: ["test/**/*.test.ts", "services/**/*.test.ts"] },
  { from: "clients/typescript/src", into: "clients/typescript/dist", patterns: ["**/*.test.ts"] },
  { from: "clients/cli/src", into: "clients/cli/dist", patterns: ["**/*.test.ts"] },
];

/** Finds the test files by their sources, so the output of a deleted test does not run. */
export const testFiles = (): TestFile[] =>
  PROJECTS.flatMap(({ from, into, patterns }) =>
    globSync(patterns, { cwd: path.join(ROOT, from) })
      .sort()
      .map((file) => ({ source: path.join(from, file), compiled: path.join(into, file.replace(/\.ts$/, ".js")) })),
  );
