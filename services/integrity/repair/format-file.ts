/** Reconstructs a missing or damaged `.safefile/format` from the other files of the volume. */
import { ulid } from "ulid";
import type { Manifest } from "../../history/manifest/manifest.js";
import { isIncarnationId } from "../../model/operation.js";
import { MEMBER_DIRECTORIES } from "../../storage/journal/members.js";
import {
  checkFormat,
  FEATURES,
  FORMAT_VERSION,
  type Format,
  FormatDamagedError,
  FormatError,
  HISTORY_ROOT,
  writeFormat,
} from "../../storage/protocol/format.js";
import { keepFound } from "../../storage/protocol/found.js";
import { readHistoryMark } from "../../storage/protocol/history-mark.js";
import { identityOf } from "../../storage/protocol/incarnation.js";
import type { Volume } from "../../volume/volume.js";
import { listed, readAll } from "./files.js";
import { packFiles } from "./pack-files.js";
import { RepairRefusedError, type Report } from "./report.js";

/** What the newest state in the mirror says about the volume. */
interface MirroredVolume {
  readonly format: Format;
  readonly manifest: Manifest;
}

const VOLUME_ID = /"volumeId":"([0-7][0-9A-HJKMNP-TV-Z]{25})"/;

/** Returns the format that the volume has afterwards. Throws RepairRefusedError for a volume of a newer version. */
export async function repairFormat(volume: Volume, report: Report, mirrored?: MirroredVolume): Promise<Format> {
  const text = (await readAll(volume, "format"))?.toString();
  const known = await formatsKnown(volume);
  const stated = text === undefined ? undefined : parsed(text, known);
  if (stated) return stated;
  // The newest replica that has registered has written the format. If that is an earlier one, a migration follows.
  const version = known.length > 0 ? Math.min(Math.max(...known), FORMAT_VERSION) : FORMAT_VERSION;
  const features = volume.roots ? [HISTORY_ROOT] : [];
  const marked = volume.roots && (await readHistoryMark(volume.roots));
  const volumeId = marked?.volumeId ?? VOLUME_ID.exec(text ?? "")?.[1] ?? (await idLeft(volume, mirrored)) ?? ulid();
  const format = { volumeId, version, features };
  const why = text === undefined ? "is missing" : "is damaged";
  await report.step(`write .safefile/format, which ${why}: format ${version}, volume ${volumeId}`, async () => {
    if (text !== undefined) await keepFound(volume, "format");
    await writeFormat(volume, format);
  });
  return format;
}

/**
 * Recovers the volume id from the newest pack header. The id may have changed since that pack was written, so the
 * mirror's id is preferred if the mirror lists the pack.
 */
async function idLeft(volume: Volume, mirrored: MirroredVolume | undefined): Promise<string | undefined> {
  const pack = (await packFiles(volume)).find(({ volumeId }) => volumeId);
  const isMirrored = !pack || mirrored?.manifest.packs.some(({ name }) => name === pack.name);
  return isMirrored ? mirrored?.format.volumeId : pack.volumeId;
}

/**
 * Parses the format file, and returns undefined if it is damaged. Throws RepairRefusedError if a newer version wrote
 * it. The file has no checksum, so the two cases are told apart by plausibility. A version that no past replica
 * supported (`known`) is damage, and so is a feature name with one wrong character.
 */
function parsed(text: string, known: readonly number[]): Format | undefined {
  try {
    return checkFormat(text);
  } catch (error) {
    if (error instanceof FormatDamagedError) return undefined;
    if (!(error instanceof FormatError)) throw error;
    const { version, features } = JSON.parse(text) as Format;
    const isNewer = version > FORMAT_VERSION && (known.length === 0 || known.some((each) => each > FORMAT_VERSION));
    const hasNewFeature = features.some((feature) => !FEATURES.some((own) => differences(own, feature) <= 1));
    if (isNewer || hasNewFeature) throw new RepairRefusedError(error.message, { cause: error });
    return undefined;
  }
}

const differences = (left: string, right: string): number =>
  left.length === right.length ? [...left].filter((letter, at) => letter !== right[at]).length : left.length;

/** For the replicas that have served the volume: the newest format that each supports, from its identity file. */
async function formatsKnown(volume: Volume): Promise<number[]> {
  const known = new Set<number>();
  for (const directory of ["closed", ...MEMBER_DIRECTORIES])
    for (const incarnation of (await listed(volume, directory)).filter(isIncarnationId)) {
      const identity = await identityOf(volume, incarnation);
      if (identity) known.add(identity.format ?? 1);
    }
  return [...known];
}
