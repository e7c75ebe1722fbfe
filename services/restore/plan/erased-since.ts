import type { Archive } from "../../history/store/archive.js";
import { isErased } from "../../model/erased-paths.js";

/**
 * Tells the paths that purges may have taken out of snapshots after `timeMs`. A snapshot has only the time of its last
 * edit, so earlier purges can count, too. That only keeps files.
 */
export async function erasedSince(archive: Archive, timeMs: number): Promise<(path: string) => boolean> {
  const erased = { timeMs, digests: await (await archive.manifests.catalog()).erasedSince(timeMs) };
  return (path) => isErased(erased, path);
}
