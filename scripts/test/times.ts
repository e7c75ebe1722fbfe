import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "./files.js";

const FILE = "dist/test-times.json";
/** How many of the slowest files are printed. */
const SLOWEST = 10;

export interface Time {
  readonly file: string;
  /** `whole` for a file that ran with all its tests and counts. */
  readonly tier: string;
  readonly seconds: number;
  readonly processorSeconds: number;
}

export const recordedTimes = (): Time[] =>
  existsSync(path.join(ROOT, FILE)) ? JSON.parse(readFileSync(path.join(ROOT, FILE), "utf8")) : [];

const longestFirst = (times: readonly Time[]): Time[] => times.toSorted((left, right) => right.seconds - left.seconds);

/** Prints the slowest files, and records all beside those of earlier runs. */
export function reportTimes(times: readonly Time[]): void {
  const isReplaced = (old: Time) => times.some(({ file, tier }) => file === old.file && tier === old.tier);
  const all = longestFirst([...times, ...recordedTimes().filter((old) => !isReplaced(old))]);
  writeFileSync(path.join(ROOT, FILE), JSON.stringify(all, null, 1));
  if (times.length <= 1) return;
  console.log(`\nThe slowest files, in seconds by the clock and of a processor (all are in ${FILE}):`);
  const row = (seconds: number, processorSeconds: number, name: string) =>
    console.log(`${seconds.toFixed(1).padStart(8)}${processorSeconds.toFixed(1).padStart(8)}  ${name}`);
  for (const { file, seconds, processorSeconds } of longestFirst(times).slice(0, SLOWEST))
    row(seconds, processorSeconds, file);
  const processorSeconds = times.reduce((sum, time) => sum + time.processorSeconds, 0);
  row(performance.now() / 1_000, processorSeconds, `the run of ${times.length} files`);
}
