/**
 * `safefile deploy` keeps each *release* of `PATH` in `PATH.releases/N`. `PATH` is a symlink to the release that is
 * served.
 */
import { posix } from "node:path";
import { spelled } from "./spelling.js";

/** The number of the release that a link at `path` leads to, whether that release exists or not. */
export function releaseOf(path: string, target: Uint8Array | undefined): number | undefined {
  const [directory, name = "", ...more] = posix.join(spelled(target ?? ""), ".").split("/");
  const isRelease = directory === `${posix.basename(path)}.releases` && /^[1-9]\d{0,14}$/.test(name);
  return isRelease && more.length === 0 ? Number(name) : undefined;
}

/** The target of the link at `path` while it serves `release`. */
export const releaseTarget = (path: string, release: number): string => `${posix.basename(path)}.releases/${release}`;

/** The content of the file `N.json`. It records that release N was served, and which release was served before. */
export const releaseNote = (previous?: number): string => `${JSON.stringify({ previous: previous ?? null })}\n`;
