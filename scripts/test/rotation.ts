import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "./files.js";

/** Release files that the slow tier runs after its own. On two slow cores, not all of them fit into CI's time. */
export const ROTATION: readonly string[] =
  readFileSync(path.join(ROOT, "test/rotation.txt"), "utf8").match(/^test\/.+$/gm) ?? [];

/** Their order for this seed. Each file is as likely as any other to come early. */
export function rotationAt(seed: number): string[] {
  const rankOf = (source: string): string => hash("sha256", `${seed} ${source}`);
  return ROTATION.toSorted((left, right) => rankOf(left).localeCompare(rankOf(right)));
}

/** A busy machine takes up to so many times the recorded time. */
const SLOWNESS = 2;

/** Whether a file starts with so much time left. Only a file of the rotation is ever left out. */
export const mayStart = (source: string, recordedSeconds: number, leftSeconds: number): boolean =>
  !ROTATION.includes(source) || SLOWNESS * recordedSeconds <= leftSeconds;
