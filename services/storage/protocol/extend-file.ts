import type { Content } from "../../model/content.js";
import { baseNameOf, type FilePath, parentOf } from "../../model/paths/path.js";
import type { InPlace, PathChange } from "../../model/record.js";
import {
  type Handle,
  ignoreNotPlain,
  type LiveName,
  NotPlainError,
  type Stat,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import { newestTurn, PERMIT_MS, TAKEOVER_MS } from "./append-turns.js";
import { OutsideChangeError } from "./found.js";
import { draftIn, type Payload } from "./payloads.js";
import { hasBase, indexIn, type WrittenPart, writtenPartOf } from "./written-part.js";

/** How often another program may take the file away between two calls before the attempt ends. */
const OPENS_MAX = 16;
const GONE = ["ENOENT", "ESTALE"];

export type InPlaceChange = PathChange & { readonly inPlace: InPlace; readonly content: Content };

export const isInPlace = (change: PathChange | undefined): change is InPlaceChange =>
  change?.inPlace !== undefined && change.content !== undefined;

/** Whether the file is still as the append has found it. */
export const isUntouched = ({ inode, inPlace }: InPlaceChange, stat: Stat): boolean =>
  stat.inode === inode && stat.sizeBytes === inPlace.offset && BigInt.asIntN(64, stat.mtimeNs) === inPlace.mtimeNs;

/** One attempt to publish an append in place. */
export interface Extension {
  readonly change: InPlaceChange;
  /** The content from `change.inPlace.offset` on. */
  readonly bytes: Uint8Array;
  /** A directory below `.safefile/` that loses its name before a later change of the path begins. */
  readonly directory: string;
  /** Undefined on a network volume. */
  readonly payload: Payload | undefined;
  /** Set on a network volume (append-turns.ts). */
  readonly turn?: number | undefined;
  /** Whether this is the first attempt of the append's own replica. */
  readonly isFirst: boolean;
  report(error: OutsideChangeError): void;
  /** Set once the record's inode was found to have the base, so that a retry does not read that again. */
  isCompared?: boolean;
}

type Outcome = "done" | "fenced" | "changed";

/**
 * Durably adds the bytes of a committed append to the file that is at its path now, as `>>` would, unless an earlier
 * attempt has written them. Returns false if this attempt was fenced, or the file kept changing.
 */
export async function extendFile(volume: Volume, extension: Extension): Promise<boolean> {
  try {
    for (let opens = 0; opens < OPENS_MAX; opens++) {
      if (opens > 0) await volume.refresh(extension.change.path);
      const outcome = await unless(GONE, extendOnce(volume, extension));
      if (outcome === "done") return true;
      if (outcome === "fenced" || !(await isDue(volume, extension))) break;
    }
    return false;
  } catch (error) {
    if (!(error instanceof NotPlainError)) throw error;
    if (!(await isDue(volume, extension))) return false;
    report(extension, "The path leads to no plain file now, so the added bytes may be only in that revision.");
    return true;
  }
}

const isDue = async (volume: Volume, { directory, turn }: Extension): Promise<boolean> =>
  turn ? (await newestTurn(volume, directory)) === turn : await volume.isThere(volume.control(directory));

function report({ change: { path, revision }, report }: Extension, result: string): void {
  const event = `Another program changed ${JSON.stringify(path)} before the append of revision ${revision} had ended.`;
  report(new OutsideChangeError(`${event} ${result}`));
}

async function extendOnce(volume: Volume, extension: Extension): Promise<Outcome> {
  const { change, bytes, isFirst } = extension;
  const { offset } = change.inPlace;
  await using live = await unless(["ENOENT"], volume.locate(change.path));
  await using file = live && (await unless(["ENOENT"], volume.openWrite(live)));
  // A fenced write may have copied its bytes, and not yet have set the file's size.
  if (!isFirst && extension.payload) await file?.awaitWrites();
  const stat = live && file && ((await volume.statOpen?.(live, file)) ?? (await file.stat()));
  if (!isFirst && live && stat?.inode !== change.inode && (await isInRotated(volume, live, extension))) return "done";
  if (!live || !file || !stat) return await createEmpty(volume, extension);
  if (stat.links === 0) return "changed";

  let isOnBase = isUntouched(change, stat);
  let part: WrittenPart | undefined = isOnBase ? { position: offset, sizeBytes: 0 } : undefined;
  if (!isOnBase && !isFirst) {
    await using reader = await volume.openFollowed(live);
    if ((await reader.stat()).inode !== stat.inode) return "changed";
    const isSame = stat.inode === change.inode && stat.sizeBytes >= offset;
    isOnBase = (isSame && extension.isCompared) || (await hasBase(reader, extension));
    extension.isCompared = isSame && isOnBase;
    part = await writtenPartOf(reader, extension, isOnBase);
  }
  if (part && file.isAppendOnly && !(await holds(file, part, bytes))) part = undefined;
  const checkedMs = performance.now();
  // The file is opened before this check, because a later revision may get the same inode number.
  if (!(await isDue(volume, extension))) return "fenced";
  // The followers of a group have no inode, and a power cut may leave one as the head.
  const isAsRecorded = isOnBase && part?.position === offset && [stat.inode, 0n].includes(change.inode);
  // Bytes that seem to be there are written again, because a failed flush may have left them only in a cache.
  const placed = { position: part?.position ?? 0, sizeBytes: part?.sizeBytes ?? 0 };
  const outcome = await write(file, live, extension, placed, checkedMs + PERMIT_MS);
  if (outcome !== "done") return outcome;
  if (!isFirst && !isAsRecorded) report(extension, MAY_REPEAT);
  else if (extension.turn && performance.now() > checkedMs + TAKEOVER_MS && !(await isDue(volume, extension))) {
    // This replica was frozen after its write, or the write itself was late. Only the second repeats the bytes.
    if (await isRepeated(volume, live, extension)) report(extension, MAY_REPEAT);
    return "fenced";
  }
  // With the record's time, every replica knows the revision by a stat.
  if (isAsRecorded && stat.sizeBytes <= change.content.sizeBytes)
    await succeeded(file.setTime(change.mtimeNs), ["EPERM", ...GONE]);
  await file.sync();
  return "done";
}

const MAY_REPEAT = "The append was interrupted, so the log and its rotated copies may have the added bytes twice.";

/** Whether `part` has the first of `bytes`, and no zeros that a power cut has left in their place. */
async function holds(file: Handle, { position, sizeBytes }: WrittenPart, bytes: Uint8Array): Promise<boolean> {
  const found = Buffer.alloc(sizeBytes);
  await file.read(found, position);
  return found.equals(bytes.subarray(0, sizeBytes));
}

/** Whether the bytes of the append are in the log again after the end of its revision. */
async function isRepeated(volume: Volume, live: LiveName, { change, bytes }: Extension): Promise<boolean> {
  await using file = await volume.openFollowed(live);
  return (await indexIn(file, bytes, change.content.sizeBytes)) !== undefined;
}

/**
 * Writes the part `placed` at its position, and the other bytes at the end of the file. On a network volume no write
 * begins after `untilMs`.
 */
async function write(
  file: Handle,
  live: LiveName,
  extension: Extension,
  placed: WrittenPart,
  untilMs: number,
): Promise<Outcome> {
  const { bytes, payload } = extension;
  for (let from = file.isAppendOnly ? placed.sizeBytes : 0; from < bytes.length; ) {
    const position = from < placed.sizeBytes ? placed.position + from : undefined;
    const to = position === undefined ? bytes.length : placed.sizeBytes;
    if (payload) {
      const written = await file.writeFrom({ source: payload.file, from, to, position, live });
      // After a part, only a new attempt may go on: it examines the file first.
      if (typeof written !== "number") return from > 0 ? "fenced" : written;
      from += written;
    } else if (position === undefined) {
      const written = await file.append(bytes.subarray(from), untilMs);
      // The turn may still be this publisher's. Unless it has written a part, it need only ask again.
      if (written === "fenced") return from > 0 ? "fenced" : "changed";
      from += written;
    } else {
      await file.write(bytes.subarray(from, to), position);
      from = to;
    }
  }
  return "done";
}

/** Whether the append is durable in its file, which now has a name like `app.log.1` in the same directory. */
async function isInRotated(volume: Volume, live: LiveName, extension: Extension): Promise<boolean> {
  const { path, inode } = extension.change;
  const leaf = baseNameOf(path);
  const stem = leaf.replace(/(?<=.)\.[^.]*$/, "");
  for (const { name, type } of (await unless(["EACCES"], volume.listLive(parentOf(path) as FilePath))) ?? []) {
    if (type !== "file" || name === leaf || !name.startsWith(stem)) continue;
    const rotated = live.beside(`${path.slice(0, -leaf.length)}${name}` as FilePath);
    if ((await volume.stat(rotated))?.inode !== inode) continue;
    await using file = await unless(["EACCES"], volume.openFollowed(rotated)).catch(ignoreNotPlain);
    await file?.awaitWrites();
    const part = file && (await hasBase(file, extension)) && (await writtenPartOf(file, extension, true));
    if (!file || !part) return false;
    if (part.sizeBytes < extension.bytes.length || !(await holds(file, part, extension.bytes))) return false;
    // On a network volume the write had O_DSYNC, and a flush would fail if another host has just removed the file.
    if (volume.kind === "local") await file.sync();
    return true;
  }
  return false;
}

/** Creates a removed log again, with its rights. The link replaces nothing, and fails once the append is published. */
async function createEmpty(volume: Volume, { change, directory }: Extension): Promise<Outcome> {
  const draft = volume.control(draftIn(directory));
  try {
    {
      await using file = await volume.create(draft);
      await file.setAttributes({ ...change.content, mtimeNs: change.mtimeNs });
    }
    const { live, made } = await volume.locateWithParents(change.path);
    await using target = live;
    if (!(await succeeded(volume.link(draft, target), ["EEXIST", "ENOENT"]))) await volume.removeEmpty(made);
    return "changed";
  } finally {
    await succeeded(volume.unlink(draft), ["ENOENT"]);
  }
}
