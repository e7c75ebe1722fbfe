import { metadataOf } from "../model/file-metadata.js";
import type { FilePath } from "../model/path.js";
import { readHandle } from "../storage/objects/store.js";
import { outsideEtagOf } from "../storage/protocol/heads.js";
import { isStale } from "../volume/stale-names.js";
import { type Stat, unless, type Volume } from "../volume/volume.js";

/**
 * Names one state of a file that has no revision. Its etag is not enough: a program can set the modification time back.
 */
export const liveStampOf = (etag: string, ctimeNs: bigint): string => `${etag}${ctimeNs}`;

const hasStamp = (stat: Stat, stamp: string): boolean =>
  // Unlinking an open file changes its ctime but not its bytes, so then compare only the etag.
  stat.links === 0 ? stamp.startsWith(outsideEtagOf(stat)) : stamp === liveStampOf(outsideEtagOf(stat), stat.ctimeNs);

/**
 * The attributes and bytes of a file, or the target of a link, that has no revision. Throws `changed()` once it no
 * longer has `stamp`.
 */
export async function liveFile(volume: Volume, path: FilePath, stamp: string, changed: () => Error) {
  const locate = () => unless(["ENOENT", "ENOTDIR"], volume.locate(path));
  await using name = await locate();
  const stat = name && (await volume.stat(name));
  if (!name || !stat || !hasStamp(stat, stamp)) throw changed();
  const read = async function* (): AsyncGenerator<Uint8Array> {
    await using again = await locate();
    await using handle = again && (await unless(["ENOENT"], volume.openRead(again)));
    try {
      if (handle) yield* readHandle(handle, 0, stat.sizeBytes);
      if (!handle || !hasStamp(await handle.stat(), stamp)) throw changed();
    } catch (error) {
      throw isStale(error) ? changed() : error;
    }
  };
  const link = stat.type === "symlink" ? await volume.readLink(name) : undefined;
  const after = link && (await volume.stat(name));
  if (stat.type === "symlink" && !(after && hasStamp(after, stamp))) throw changed();
  return { ...stat, link, ...metadataOf(stat, await volume.extended(name)), read };
}
