/**
 * Compares files with their newest revisions in one batch, after a program has changed only their ctimes, as
 * `chown -R` and some backup programs do to a whole tree.
 */
import { metadataOf, NO_ATTRIBUTES, sameMetadata } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { Heads } from "../../storage/protocol/heads.js";
import { type LiveProbe, VolumeFiller } from "../../volume/fill/filler.js";
import { isUnchanged } from "../../volume/unchanged.js";
import type { Stat, Volume } from "../../volume/volume.js";

/** A larger file would keep the thread from other jobs for too long. */
const BYTES_MAX = 64 * 1024;
/** Fewer files are not worth the start of a thread. */
export const TOUCHED_FILES_MIN = 16;

export interface TouchedFile {
  readonly entry: HeadEntry;
  readonly stat: Stat;
}

/** Whether only the bytes can tell if a small file still is its newest revision. */
export const isTouched = ({ type, sizeBytes, ctimeNs }: HeadEntry, stat: Stat): boolean =>
  type === "file" &&
  sizeBytes <= BYTES_MAX &&
  sizeBytes === stat.sizeBytes &&
  ctimeNs !== 0n &&
  ctimeNs !== stat.ctimeNs;

/** A probe has a digest only for a file without extended attributes and ACL, so the live file is known to have none. */
export const probedAs = (content: Content | undefined, stat: Stat, sha256: LiveProbe["sha256"]): boolean =>
  !!sha256 && !!content && sameBytes(sha256, content.sha256) && sameMetadata(content, metadataOf(stat, NO_ATTRIBUTES));

/** Tells `heads` which of the files are their newest revisions. The others are left to `Heads.isLive`. */
export async function compareTouched(volume: Volume, heads: Heads, files: readonly TouchedFile[]): Promise<void> {
  const filler = files.length >= TOUCHED_FILES_MIN ? VolumeFiller.of(volume) : undefined;
  if (!filler) return;
  const found = await heads.headsAt(files.map(({ entry }) => entry));
  const open = files.flatMap((file, at) => {
    const head = found[at];
    return head && !heads.hasSeen(head, file.stat) ? { ...file, content: head.change.content } : [];
  });
  const probes = await filler.probe(open.map(({ entry }) => [entry.path, undefined, entry.sizeBytes, entry.ctimeNs]));
  for (const [at, { entry, stat, content }] of open.entries())
    if (isUnchanged(stat, probes[at]?.stat) && probedAs(content, stat, probes[at]?.sha256))
      heads.remember(entry.path, entry.operation, stat);
}
