import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ROOT, testFiles } from "./files.js";

const RECORDED = "test/times.txt";
/** The recorded times, with those that were measured since. `make test-times` records them. */
const MEASURED = "dist/test-times.txt";
const HEADING = "# Seconds by the clock and of a processor. Files start in this order. `make test-times` writes it.";
/** How many of the slowest files are printed. */
const SLOWEST = 10;

export interface Time {
  readonly file: string;
  readonly seconds: number;
  readonly processorSeconds: number;
}

function timesIn(list: string): Time[] {
  if (!existsSync(path.join(ROOT, list))) return [];
  const rows = readFileSync(path.join(ROOT, list), "utf8").matchAll(/^ *([\d.]+) +([\d.]+) +(\S+)$/gm);
  return [...rows].map((row) => ({ file: row[3]!, seconds: Number(row[1]), processorSeconds: Number(row[2]) }));
}

export const recordedTimes = (): Time[] => timesIn(RECORDED);

const longestFirst = (times: readonly Time[]): Time[] => times.toSorted((left, right) => right.seconds - left.seconds);

const rowOf = ({ file, seconds, processorSeconds }: Time): string =>
  `${seconds.toFixed(1).padStart(8)}${processorSeconds.toFixed(1).padStart(8)}  ${file}`;

/** Prints the slowest files, and keeps all beside those of earlier runs. */
export function reportTimes(times: readonly Time[]): void {
  const newest = new Map([...recordedTimes(), ...timesIn(MEASURED), ...times].map((time) => [time.file, time]));
  const all = longestFirst(testFiles().flatMap(({ source }) => newest.get(source) ?? []));
  writeFileSync(path.join(ROOT, MEASURED), `${[HEADING, ...all.map(rowOf)].join("\n")}\n`);
  if (times.length <= 1) return;
  console.log(`\nThe slowest files, in seconds by the clock and of a processor (all are in ${MEASURED}):`);
  for (const time of longestFirst(times).slice(0, SLOWEST)) console.log(rowOf(time));
  const processorSeconds = times.reduce((sum, time) => sum + time.processorSeconds, 0);
  console.log(
    rowOf({ file: `the run of ${times.length} files`, seconds: performance.now() / 1_000, processorSeconds }),
  );
}
