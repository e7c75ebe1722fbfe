/** The entries of an export. */

import assert from "node:assert/strict";
import { metadataOf } from "../../model/attributes/file-metadata.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import type { WrittenEntry } from "./tar-writer.js";

export function storedEntry(info: RevisionInfo, read?: WrittenEntry["read"]): WrittenEntry {
  const { path, content, timeMs, mtimeNs = BigInt(timeMs) * 1_000_000n } = info;
  assert(content, "a revision that was selected has a content");
  if (content.link) return linkEntry(path, { ...content, mtimeNs });
  const { sizeBytes, sha256 } = content;
  return { path, type: "file", mtimeNs, sizeBytes, sha256, read, ...metadataOf(content, content) };
}

export function linkEntry(
  path: FilePath,
  of: Pick<WrittenEntry, "link" | "mode" | "owner" | "mtimeNs" | "systemXattrs">,
): WrittenEntry {
  const { link, mode, owner, mtimeNs, systemXattrs } = of;
  return { path, type: "symlink", link, mode, owner, mtimeNs, sizeBytes: 0, xattrs: {}, systemXattrs };
}

export function hardLinkEntry(
  { path, mode, specialBits, owner, mtimeNs }: WrittenEntry,
  hardLinkOf: FilePath,
): WrittenEntry {
  return { path, type: "file", hardLinkOf, mode, specialBits, owner, mtimeNs, sizeBytes: 0, xattrs: {} };
}

/** An empty file in the place of one that cannot be read. No content has its digest, so the receiver discards it. */
export function placeholderEntry(path: FilePath): WrittenEntry {
  const attributes = { mode: 0, owner: { uid: 0, gid: 0 }, mtimeNs: 0n, xattrs: {} };
  return { path, type: "file", ...attributes, sizeBytes: 0, sha256: new Uint8Array(32) };
}
