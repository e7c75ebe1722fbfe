import { createHash } from "node:crypto";
import { type Content, sameBytes } from "../../model/content.js";
import type { InPlace, PathChange } from "../../model/record.js";
import { type Handle, ignoreNotPlain, type LiveName, succeeded, unless, type Volume } from "../../volume/volume.js";
import { readHandle } from "../objects/store.js";

export type InPlaceChange = PathChange & { readonly inPlace: InPlace; readonly content: Content };

export const isInPlace = (change: PathChange | undefined): change is InPlaceChange =>
  change?.inPlace !== undefined && change.content !== undefined;

/** Opens a live file for writing. Undefined if it is gone, is no plain file, or may not be written. */
export const openToExtend = (volume: Volume, live: LiveName): Promise<Handle | undefined> =>
  unless(["ENOENT", "EACCES", "EPERM", "ETXTBSY"], volume.openWrite(live)).catch(ignoreNotPlain);

export interface Extension {
  readonly change: InPlaceChange;
  /** The content from `change.inPlace.offset` on. */
  readonly bytes: Uint8Array;
  /** Must be false once a later change of the path may have begun. */
  isDue(): Promise<boolean>;
  /** Set once the bytes before the offset were compared, so that a retry does not read them again. */
  isCompared?: boolean;
}

/**
 * Durably writes the bytes of a committed append at their offset in the live file. Returns false, and writes nothing,
 * if that would not make the file the append's revision, or if the append is no longer due.
 *
 * A write cannot be fenced, so it has to be harmless however late it comes (I3). The service never shortens a live file
 * or changes one of its bytes, so a late write puts into the file what is there already. The file is opened before
 * `isDue` is asked, because a later revision may get the same inode number.
 */
export async function extendFile(volume: Volume, extension: Extension): Promise<boolean> {
  const { change } = extension;
  const { offset, mtimeNs } = change.inPlace;
  await using live = await unless(["ENOENT"], volume.locate(change.path)).catch(ignoreNotPlain);
  await using file = live && (await openToExtend(volume, live));
  if (!live || !file || !(await extension.isDue())) return false;
  const statNow = async () => (await volume.statOpen?.(live, file)) ?? (await file.stat());
  let stat = await statNow();
  if (stat.inode !== change.inode || stat.sizeBytes < offset) return false;
  if (stat.sizeBytes === offset && stat.links > 1) return false;
  // Another publisher has begun, or another program has written. Only the bytes can tell.
  if (stat.sizeBytes > offset || BigInt.asIntN(64, stat.mtimeNs) !== mtimeNs) {
    await using reader = await unless(["ENOENT"], volume.openFollowed(live)).catch(ignoreNotPlain);
    if (!reader) return false;
    extension.isCompared ||= await hasBase(reader, extension);
    stat = await statNow();
    if (!extension.isCompared || !(await hasRoom(reader, stat.sizeBytes, extension))) return false;
  }
  // Bytes that seem to be there are written again, because a failed write may have left them only in a cache.
  if (stat.sizeBytes <= change.content.sizeBytes) await writeAdded(file, extension);
  await file.sync();
  return true;
}

/**
 * Writes into the file that the append has found, if another program has only renamed it since, as logrotate does. The
 * append then precedes that rename. A copy of the revision at the old path would repeat all lines of the rotated log.
 */
export async function extendRenamed(file: Handle, extension: Extension): Promise<boolean> {
  const { offset, mtimeNs } = extension.change.inPlace;
  const stat = (await extension.isDue()) ? await unless(["ENOENT", "ESTALE"], file.stat()) : undefined;
  if (stat?.links !== 1 || stat.sizeBytes !== offset || BigInt.asIntN(64, stat.mtimeNs) !== mtimeNs) return false;
  await writeAdded(file, extension);
  await file.sync();
  return true;
}

async function writeAdded(file: Handle, { change, bytes }: Extension): Promise<void> {
  await file.write(bytes, change.inPlace.offset);
  // With the record's time, every replica knows the revision by a stat.
  await succeeded(file.setTime(change.mtimeNs), ["EPERM"]);
}

async function hasBase(file: Handle, { change, bytes }: Extension): Promise<boolean> {
  const digest = createHash("sha256");
  for await (const chunk of readHandle(file, 0, change.inPlace.offset)) digest.update(chunk);
  return sameBytes(digest.update(bytes).digest(), change.content.sha256);
}

/** Whether the append's place holds no bytes of another program. A power cut may have left zeros there. */
async function hasRoom(file: Handle, sizeBytes: number, { change, bytes }: Extension): Promise<boolean> {
  const found = Buffer.alloc(bytes.length);
  await file.read(found, change.inPlace.offset);
  if (sizeBytes > change.content.sizeBytes) return sameBytes(found, bytes);
  return sizeBytes >= change.inPlace.offset && found.every((byte, at) => byte === 0 || byte === bytes[at]);
}
