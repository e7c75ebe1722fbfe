import { ulid } from "ulid";
import { z } from "zod";
import { renameOnce } from "../../volume/repeats.js";
import { HistoryRootError, succeeded, type Volume } from "../../volume/volume.js";
import { createHistoryMark, replaceHistoryMark } from "./history-mark.js";
import { TOP_DIRECTORIES } from "./names.js";
import type { StagingLayout } from "./staging.js";

/** `.safefile/format`: what the volume is, and which version of this software may write to it. */
const Format = z.strictObject({
  volumeId: z.string().regex(/^[0-9A-HJKMNP-TV-Z]{26}$/),
  version: z.number().int().positive(),
  features: z.array(z.string()),
});
export type Format = z.infer<typeof Format>;

export const FORMAT_VERSION = 3;
/** The volume was made with format 1, so it begins without a retention policy. */
export const UPGRADED = "upgraded";
/** Allows the layout `spread`. A version that does not know it would take a staged operation for a committed one. */
export const SPREAD_STAGING = "spread-staging";
/** The history holds something that version 0.3.0 would misread or drop (old-formats/features.ts). */
export const EXACT_TREES = "exact-trees";
/** Packs may sort their records by path. Version 0.4.0 cannot read those. */
export const PATH_ORDER = "path-order";
/** The history lies outside `.safefile`. A version that does not know that would take it for lost. */
export const HISTORY_ROOT = "history-root";
export const FEATURES = [SPREAD_STAGING, UPGRADED, EXACT_TREES, PATH_ORDER, HISTORY_ROOT];
/** The history is moving out of `.safefile`, or back. No version serves a volume with this feature. */
export const MOVING_HISTORY = "moving-history";
/** A rebuild from a mirror is filling the directory. No version serves a volume with this feature. */
export const REBUILDING = "rebuilding";
/**
 * As `REBUILDING`, for a rebuild in place. It has its own name, because resuming it as an ordinary rebuild, also by an
 * older version, would overwrite the live files.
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

/** Whether the directory is a volume already, also one that has lost its format. */
export const wasServed = async (volume: Volume): Promise<boolean> =>
  (await volume.stat(volume.control("format"))) !== undefined || (await hasTraces(volume));

/** The volumes whose format this process has read. If `.safefile` is emptied under it, it must not begin a new one. */
const opened = new WeakSet<Volume>();

/**
 * Reads the format, or creates it on a new volume, with `version`. Throws FormatError if this version cannot serve the
 * volume.
 */
export async function openFormat(volume: Volume, version = FORMAT_VERSION): Promise<Format> {
  const name = volume.control("format");
  const existing = await volume.readSmall(name);
  if (existing !== undefined) {
    opened.add(volume);
    return checkFormat(existing);
  }
  // A new format would give an old volume another id, and a version that its files may not have.
  if (opened.has(volume) || (await hasTraces(volume))) {
    // Another replica may have made the volume since the first read.
    const made = (await volume.isThere(name)) ? await volume.readSmall(name) : undefined;
    if (made === undefined) throw new FormatDamagedError(".safefile/format is missing");
    return checkFormat(made);
  }
  for (const directory of TOP_DIRECTORIES) await succeeded(volume.makeDirectory(volume.control(directory)), ["EEXIST"]);
  await createFormat(volume, version);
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
export async function createFormat(volume: Volume, version: number, more: readonly string[] = []): Promise<void> {
  const name = volume.control("format");
  const features = [...(volume.kind === "network" ? [SPREAD_STAGING] : []), ...more];
  const format: Format = { volumeId: ulid(), version, features };
  if (volume.roots) {
    // Write the history root's marker file first: a `format` without the marker means that the history root is not
    // mounted.
    format.volumeId = await createHistoryMark(volume.roots, format.volumeId);
    features.push(HISTORY_ROOT);
  }
  // Complete before it gets its name, so that no replica reads half of it. The first of several creators wins.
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
  // The history root accepts both ids meanwhile, so the two match after a crash at any step.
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

/** How a new incarnation lays out its staged names on this volume. */
export async function layoutOf(volume: Volume): Promise<StagingLayout> {
  return volume.kind === "network" && (await openFormat(volume)).features.includes(SPREAD_STAGING) ? "spread" : "flat";
}

/** Throws FormatDamagedError. */
export function parseFormat(text: string): Format {
  try {
    return Format.parse(JSON.parse(text));
  } catch (error) {
    throw new FormatDamagedError(".safefile/format is damaged", { cause: error });
  }
}

/** Undefined if the file is missing or damaged. */
export async function formatLeft(volume: Volume): Promise<Format | undefined> {
  const name = volume.control("format");
  // A network volume may miss a file that another host has just replaced.
  const text = (await volume.readSmall(name)) ?? ((await volume.isThere(name)) ? await volume.readSmall(name) : "");
  try {
    return parseFormat(text ?? "");
  } catch {
    return undefined;
  }
}

/** Throws FormatError. */
export function checkFormat(text: string): Format {
  const format = parseFormat(text);
  if (format.features.includes(MOVING_HISTORY))
    throw new HistoryRootError(
      "A move of the history has not ended. Let `safefile-server move-history` end, or run it again.",
    );
  if (isUnfinished(format)) throw new UnfinishedRebuildError();
  if (format.version > FORMAT_VERSION || format.features.some((feature) => !FEATURES.includes(feature)))
    throw new FormatError(
      `the volume has format ${format.version} with features [${format.features}], and this version of Safefile knows format ${FORMAT_VERSION} with [${FEATURES}]; start a newer version`,
    );
  return format;
}
