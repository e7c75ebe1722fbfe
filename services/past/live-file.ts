import { metadataOf } from "../model/attributes/file-metadata.js";
import type { FilePath } from "../model/paths/path.js";
import { readHandle } from "../storage/objects/store.js";
import { outsideEtagOf, withoutHead } from "../storage/protocol/heads.js";
import { isStale } from "../volume/network/stale-names.js";
import { type Stat, unless, type Volume } from "../volume/volume.js";

/**
 * A fingerprint for detecting changes of a file that has no revision. The etag alone is not enough: it relies on the
 * mtime, which a program can set back. So the stamp adds the ctime.
 */
export const liveStampOf = (etag: string, ctimeNs: bigint): string => `${withoutHead(etag)}${ctimeNs}`;

/** The ctime in a stamp, in milliseconds. */
export const stampedMs = (stamp: string): number =>
  Number(BigInt(stamp.slice(stamp.lastIndexOf('"') + 1)) / 1_000_000n);

const hasStamp = (stat: Stat, stamp: string): boolean =>
  // Unlinking an open file changes its ctime but not its bytes, so then compare only the etag.
  stat.links === 0 ? stamp.startsWith(outsideEtagOf(stat)) : stamp === liveStampOf(outsideEtagOf(stat), stat.ctimeNs);

/**
 * Reads a live file or symbolic link that has no revision: its attributes, and its bytes or link target. Throws
 * `changed()` if the entry does not match `stamp` before or after the read.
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
