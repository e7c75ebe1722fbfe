import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "./files.js";

const [cheap = [], longer = []] = readFileSync(path.join(ROOT, "test/rotation.txt"), "utf8")
  .split("# Longer files")
  .map((part): string[] => part.match(/^test\/.+$/gm) ?? []);

/** The files of the rotation that start first, in the same order for each seed. */
export const CHEAP: readonly string[] = cheap;

/** Release files that the slow tier runs after its own. On two slow cores, not all of them fit into CI's time. */
export const ROTATION: readonly string[] = [...cheap, ...longer];

/** Their order for this seed. Of the longer files, each is as likely as any other to come early. */
export function rotationAt(seed: number): string[] {
  const rankOf = (source: string): string => hash("sha256", `${seed} ${source}`);
  return [...cheap, ...longer.toSorted((left, right) => rankOf(left).localeCompare(rankOf(right)))];
}

/** A busy machine takes up to so many times the recorded time. */
const SLOWNESS = 2;

/** Whether a file starts with so much time left. Only a file of the rotation is ever left out. */
export const mayStart = (source: string, recordedSeconds: number, leftSeconds: number): boolean =>
  !ROTATION.includes(source) || SLOWNESS * recordedSeconds <= leftSeconds;
