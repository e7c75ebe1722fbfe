import { ancestorsOf, type FilePath, problemOfPath } from "../../model/path.js";
import { releaseOf } from "../../model/release.js";
import type { Files } from "./files.js";

/** The symbolic link at or above a path. */
export interface LinkAbove {
  readonly link: FilePath;
  readonly target: Uint8Array;
  /** What follows the link in the path, with its slash. */
  readonly rest: string;
  /** The release that it leads to. Undefined for a link that no deploy has made. */
  readonly current: number | undefined;
}

export const inRelease = ({ link, rest }: LinkAbove, release: number): FilePath =>
  `${link}.releases/${release}${rest}` as FilePath;

/** Finds the symbolic link at or above `path`. Undefined if there is none, or the path is invalid. */
export async function linkAbove(files: Files, path: string): Promise<LinkAbove | undefined> {
  if (problemOfPath(path)) return undefined;
  for (const link of [path as FilePath, ...ancestorsOf(path as FilePath)]) {
    const found = await files.peekAnyway(link);
    if (!found) continue;
    const target = found.link;
    return target && { link, target, rest: path.slice(link.length), current: releaseOf(link, target) };
  }
  return undefined;
}

export interface Deployment extends LinkAbove {
  readonly current: number;
  /** The path in the release that is served. */
  readonly served: FilePath;
}

/** Undefined unless `path` is deployed, and also if the replica cannot reach it. */
export async function deploymentOf(files: Files, path: string): Promise<Deployment | undefined> {
  const above = await linkAbove(files, path).catch(() => undefined);
  return above?.current ? { ...above, current: above.current, served: inRelease(above, above.current) } : undefined;
}
