import { SafeOperationError } from "../../errors/index.js";
import { ancestorsOf, type FilePath, problemOfPath } from "../../model/paths/path.js";
import { releaseOf } from "../../model/paths/release.js";
import { codeOf } from "../../volume/volume.js";
import type { Files } from "./files.js";

/**
 * A symbolic link that was found at a given path, or at one of its ancestors. A deploy creates such a link, and points
 * it at the numbered release directory `<link>.releases/<n>`.
 */
export interface LinkAbove {
  readonly link: FilePath;
  readonly target: Uint8Array;
  /** The rest of the path after the link, with a leading slash; "" if the path is the link. */
  readonly rest: string;
  /** The number of the release that the link points to. Undefined if no deploy has made the link. */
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
  /** The path with the link resolved: its location in the current release. */
  readonly served: FilePath;
}

const LASTING = ["NOT_FOUND", "DATA_LOSS", "INVALID_ARGUMENT", "PERMISSION_DENIED"];

/** Whether the history lacks what was looked up, or the request or the replica's rights do not reach it. */
export const isLasting = (error: unknown): boolean =>
  error instanceof SafeOperationError ? LASTING.includes(error.status) : codeOf(error) === "EACCES";

/** Resolves a path at or below the link of a deploy. Undefined for any other path, and after a lasting error. */
export async function deploymentOf(files: Files, path: string): Promise<Deployment | undefined> {
  const above = await linkAbove(files, path).catch((error) => (isLasting(error) ? undefined : Promise.reject(error)));
  return above?.current ? { ...above, current: above.current, served: inRelease(above, above.current) } : undefined;
}
