/** Which seeds a run takes. */
import { hash, randomInt } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { sourcesOf } from "./commit.js";
import { ROOT, type TestFile } from "./files.js";
import { modulesOf } from "./imports.js";
import { PROGRESS_DIRECTORY } from "./progress.js";

export const PINNED_SEEDS = "test/pinned-seeds.txt";
/** A seed has 24 bits, so that tests can multiply it and still have an exact number. */
const SEED_END = 2 ** 24;

/** Whether another seed makes this file test something else. */
export const takesSeed = ({ source }: TestFile): boolean => modulesOf(source).has("test/support/seed.ts");

export function pinnedSeeds(
  text = readFileSync(path.join(ROOT, PINNED_SEEDS), "utf8"),
): { readonly source: string; readonly seed: string }[] {
  const rows = text.split("\n").filter((line) => line.trim() !== "" && !line.startsWith("#"));
  return rows.map((line) => {
    const [, seed, source] = /^(\d{1,10}) +(\S+) +\S/.exec(line) ?? [];
    if (!seed || !source) throw new Error(`${PINNED_SEEDS}: "${line}" is not a seed, a file and what the seed found.`);
    return { source, seed };
  });
}

/** Adds a run for each seed that is pinned to one of the files. */
export const withPinnedSeeds = (files: readonly TestFile[], pinned = pinnedSeeds()): TestFile[] =>
  files.flatMap((file) => [
    file,
    ...pinned.filter(({ source }) => source === file.source).map(({ seed }) => ({ ...file, pinnedSeed: seed })),
  ]);

/** A new seed. The same command on the same sources gets it again until its run has passed, and so can resume. */
export class NewSeed {
  readonly value: string;
  private readonly file: string;

  constructor(root: string, command: readonly string[]) {
    const name = hash("sha256", JSON.stringify([sourcesOf(root), command])).slice(0, 16);
    this.file = path.join(root, PROGRESS_DIRECTORY, `${name}.seed`);
    mkdirSync(path.dirname(this.file), { recursive: true });
    if (!existsSync(this.file)) writeFileSync(this.file, String(randomInt(1, SEED_END)));
    this.value = readFileSync(this.file, "utf8");
  }

  /** Call it when the run has passed. */
  forget(): void {
    rmSync(this.file, { force: true });
  }
}
