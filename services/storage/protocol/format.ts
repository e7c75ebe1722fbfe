import { ulid } from "ulid";
import { z } from "zod";
import { renameOnce } from "../../volume/network/repeats.js";
import { HistoryRootError, succeeded, type Volume } from "../../volume/volume.js";
import { createHistoryMark, replaceHistoryMark } from "./history-mark.js";
import { TOP_DIRECTORIES } from "./names.js";

/**
 * The content of `.safefile/format`: the volume's id, format version and flags. A Safefile version refuses a volume
 * that has a flag which it does not know.
 */
const Format = z.strictObject({
  volumeId: z.string().regex(/^[0-9A-HJKMNP-TV-Z]{26}$/),
  version: z.number().int().positive(),
  features: z.array(z.string()),
});
export type Format = z.infer<typeof Format>;

export const FORMAT_VERSION = 5;
/** The history is stored in a separate directory, the history root, and not in `.safefile`. */
export const HISTORY_ROOT = "history-root";
/** A migration to the current format has begun. Earlier releases refuse the volume, and the next start completes it. */
export const MIGRATING = "migrating";
/** The flags that this release accepts. Only formats 1 to 3 have the unnamed ones, and their migration drops those. */
export const FEATURES = [
  HISTORY_ROOT,
  MIGRATING,
  ...["spread-staging", "upgraded", "exact-trees", "path-order", "lean-commits", "external-deltas"],
];
/** The history is moving out of `.safefile`, or back. No replica serves a volume with this flag. */
export const MOVING_HISTORY = "moving-history";
/** A rebuild from a mirror is filling the directory. No replica serves a volume with this flag. */
export const REBUILDING = "rebuilding";
/**
 * As `REBUILDING`, for a rebuild that keeps the existing live files. The flag is separate so that nothing resumes
 * the work as an ordinary rebuild, which would overwrite those files.
 */
export const REBUILDING_IN_PLACE = "rebuilding-in-place";

export const isUnfinished = ({ features }: Format): boolean =>
  features.includes(REBUILDING) || features.includes(REBUILDING_IN_PLACE);

export class FormatError extends Error {}

export class UnfinishedRebuildError extends FormatError {
  constructor() {
    super(
      "A rebuild of the volume is under way, or was interrupted: let `safefile-server rebuild` end, or run it again",
    );
  }
}

/** The volume lacks a file or directory without which no replica may serve it. */
export class FormatDamagedError extends FormatError {
  constructor(problem: string, options?: ErrorOptions) {
    super(`${problem}, so the volume was not opened`, options);
  }
}

/** Whether a replica has ever used this volume. These directories get entries only after `format` exists. */
async function hasTraces(volume: Volume): Promise<boolean> {
  for (const directory of ["closed", "journal", "history", "batons", "objects", "found"])
    if ((await volume.list(volume.control(directory)))?.length) return true;
  return false;
}

/** Whether the directory has been used as a volume, even if its file `format` has been lost since. */
export const wasServed = async (volume: Volume): Promise<boolean> =>
  (await volume.stat(volume.control("format"))) !== undefined || (await hasTraces(volume));

/**
 * The volumes whose format this process has read. If `.safefile` is emptied later, the process must report damage
 * instead of initializing a new volume.
 */
const opened = new WeakSet<Volume>();

/** Reads the format, or creates it on a new volume. Throws FormatError if this version cannot open the volume. */
export async function openFormat(volume: Volume): Promise<Format> {
  const name = volume.control("format");
  const existing = await volume.readSmall(name);
  if (existing !== undefined) {
    opened.add(volume);
    return checkFormat(existing);
  }
  // Never create a format for a volume that has been used. It would get a new id, and a format version that may not
  // match its files.
  if (opened.has(volume) || (await hasTraces(volume))) {
    // Another replica may have made the volume since the first read.
    const made = (await volume.isThere(name)) ? await volume.readSmall(name) : undefined;
    if (made === undefined) throw new FormatDamagedError(".safefile/format is missing");
    return checkFormat(made);
  }
  for (const directory of TOP_DIRECTORIES) await succeeded(volume.makeDirectory(volume.control(directory)), ["EEXIST"]);
  await createFormat(volume);
  opened.add(volume);
  return checkFormat((await volume.readSmall(name)) ?? "");
}

/** Reads the volume id. Unlike `openFormat`, this also works during a rebuild. */
export async function readVolumeId(volume: Volume): Promise<string> {
  const text = await volume.readSmall(volume.control("format"));
  if (text === undefined) return (await openFormat(volume)).volumeId;
  const format = parseFormat(text);
  return (isUnfinished(format) ? format : checkFormat(text)).volumeId;
}

/** Gives the volume a format with a new id, durably, unless it has one. */
export async function createFormat(volume: Volume, marks: readonly string[] = []): Promise<void> {
  const name = volume.control("format");
  const features = [...marks];
  const format: Format = { volumeId: ulid(), version: FORMAT_VERSION, features };
  if (volume.roots) {
    // Write the history root's marker file before `format`. A replica that finds `format` but no marker concludes that
    // the history root is not mounted, so a crash must not leave that state.
    format.volumeId = await createHistoryMark(volume.roots, format.volumeId);
    features.push(HISTORY_ROOT);
  }
  // Write a temporary file and hard-link it into place, so that no replica reads a partial format. If several replicas
  // do this at once, the first link wins.
  const draft = volume.control(`format.${volume.roots ? ulid() : format.volumeId}`);
  await volume.createWith(draft, `${JSON.stringify(format)}\n`, true);
  // link(2) answers EPERM on a file system without hard links.
  const hasLinks = await succeeded(succeeded(volume.link(draft, name), ["EEXIST"]), [
    "ENOTSUP",
    "EOPNOTSUPP",
    "ENOSYS",
    "EPERM",
  ]);
  await volume.unlink(draft);
  if (!hasLinks)
    throw new FormatError(
      "The file system has no hard links, which Safefile needs. Azure Files by SMB, FAT and mounts of object stores lack them; `safefile doctor` tests a directory.",
    );
  await volume.syncDirectory(volume.control("."));
}

/** Gives a copy of a volume an id of its own, durably. Older packs keep the id in their headers. */
export async function changeVolumeId(volume: Volume, volumeId: string): Promise<void> {
  const format = await openFormat(volume);
  if (format.volumeId === volumeId) return;
  // During the change, the history root's marker lists both ids. So it matches `format` after a crash at any step.
  if (volume.roots) await replaceHistoryMark(volume.roots, { volumeId, formerId: format.volumeId });
  await writeFormat(volume, { ...format, volumeId });
  if (volume.roots) await replaceHistoryMark(volume.roots, { volumeId });
}

/** Replaces the file, or makes it, durably. */
export async function writeFormat(volume: Volume, format: Format): Promise<void> {
  const draft = volume.control(`format.${ulid()}`);
  try {
    await volume.createWith(draft, `${JSON.stringify(format)}\n`, true);
    await renameOnce(volume, draft, volume.control("format"));
  } catch (error) {
    await volume.unlink(draft).catch(() => undefined);
    throw error;
  }
  await volume.syncDirectory(volume.control("."));
}

/** Parses the text of the file `format`. Throws FormatDamagedError. */
export function parseFormat(text: string): Format {
  try {
    return Format.parse(JSON.parse(text));
  } catch (error) {
    throw new FormatDamagedError(".safefile/format is damaged", { cause: error });
  }
}

/** Reads the file `format` without checking that this version supports it. Undefined if it is missing or damaged. */
export async function formatLeft(volume: Volume): Promise<Format | undefined> {
  const name = volume.control("format");
  // A network client may report a file as missing just after another host has replaced it. `isThere` bypasses the
  // client's cache, so check with it and read again.
  const text = (await volume.readSmall(name)) ?? ((await volume.isThere(name)) ? await volume.readSmall(name) : "");
  try {
    return parseFormat(text ?? "");
  } catch {
    return undefined;
  }
}

/** Parses the text of the file `format`. Throws FormatError if this version must not serve the volume. */
export function checkFormat(text: string, of: "volume" | "mirror" = "volume"): Format {
  const format = parseFormat(text);
  if (format.features.includes(MOVING_HISTORY))
    throw new HistoryRootError(
      "A move of the history has not ended. Let `safefile-server move-history` end, or run it again.",
    );
  if (isUnfinished(format)) throw new UnfinishedRebuildError();
  if (format.version > FORMAT_VERSION || format.features.some((feature) => !FEATURES.includes(feature)))
    throw new FormatError(
      `the ${of} has format ${format.version} with features [${format.features}], and this version of Safefile knows formats up to ${FORMAT_VERSION}; start a newer version`,
    );
  return format;
}
