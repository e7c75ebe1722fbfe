/** Reconstructs a missing or damaged `.safefile/format` from the other files of the volume. */
import { ulid } from "ulid";
import type { Manifest } from "../../history/manifest/manifest.js";
import { isIncarnationId } from "../../model/operation.js";
import { featuresOf } from "../../old-formats/features.js";
import { isBirthShard } from "../../storage/protocol/birth.js";
import {
  checkFormat,
  EXACT_TREES,
  EXTERNAL_DELTAS,
  FEATURES,
  FORMAT_VERSION,
  type Format,
  FormatDamagedError,
  FormatError,
  HISTORY_ROOT,
  LEAN_COMMITS,
  PATH_ORDER,
  SPREAD_STAGING,
  UPGRADED,
  writeFormat,
} from "../../storage/protocol/format.js";
import { keepFound } from "../../storage/protocol/found.js";
import { readHistoryMark } from "../../storage/protocol/history-mark.js";
import { identityOf } from "../../storage/protocol/incarnation.js";
import type { Volume } from "../../volume/volume.js";
import { batonLayouts } from "./baton-survey.js";
import { listed, readAll } from "./files.js";
import type { ManifestSurvey } from "./manifest-survey.js";
import { packFiles } from "./pack-files.js";
import { RepairRefusedError, type Report } from "./report.js";

/** What the newest state in the mirror says about the volume. */
interface MirroredVolume {
  readonly format: Format;
  readonly manifest: Manifest;
}

const VOLUME_ID = /"volumeId":"([0-7][0-9A-HJKMNP-TV-Z]{25})"/;

/** Returns the format that the volume has afterwards. Throws RepairRefusedError for a volume of a newer version. */
export async function repairFormat(
  volume: Volume,
  manifests: ManifestSurvey,
  report: Report,
  mirrored?: MirroredVolume,
): Promise<Format> {
  const text = (await readAll(volume, "format"))?.toString();
  const known = await formatsKnown(volume);
  const stated = text === undefined ? undefined : parsed(text, known);
  const least = await leastVersion(volume, manifests);
  const needed = new Set(manifests.sound.flatMap(({ manifest }) => featuresOf(manifest)));
  if ((await packFiles(volume)).some(({ isInPathOrder }) => isInPathOrder)) needed.add(PATH_ORDER);
  if (!manifests.current && (await listed(volume, "births")).some(isBirthShard)) needed.add(LEAN_COMMITS);
  const lacking = [...needed].find((feature) => !stated?.features.includes(feature));
  const most = Math.max(least, ...known, known.length ? 0 : FORMAT_VERSION);
  if (stated && !lacking && stated.version >= least && stated.version <= most) return stated;
  const isUpgraded = (await listed(volume, ".")).includes("starts");
  const isOlder =
    manifests.sound.length > 0 || (known.length > 0 && Math.max(...known) < 3) || (await batonLayouts(volume)).has(2);
  // Without evidence of an older format, assume the newest. Too low a number would let an older version of Safefile
  // open the volume and misread its files.
  const version = isOlder ? least : FORMAT_VERSION;
  const features = [...(volume.kind === "network" ? [SPREAD_STAGING] : []), ...(isUpgraded ? [UPGRADED] : [])];
  // Only the current manifest could prove that the feature `exact-trees` is unused. If it is lost, assume the feature.
  if (version >= 3 && !manifests.current) needed.add(EXACT_TREES).add(EXTERNAL_DELTAS);
  features.push(...needed);
  if (volume.roots) features.push(HISTORY_ROOT);
  const marked = volume.roots && (await readHistoryMark(volume.roots));
  const volumeId = marked?.volumeId ?? VOLUME_ID.exec(text ?? "")?.[1] ?? (await idLeft(volume, mirrored)) ?? ulid();
  const format = { volumeId, version, features };
  const wrong = stated?.version === version ? `lacks the feature ${lacking}` : `says format ${stated?.version}`;
  const why = text === undefined ? "is missing" : stated ? wrong : "is damaged";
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
  for (const directory of ["closed", "incarnations", "members"])
    for (const incarnation of (await listed(volume, directory)).filter(isIncarnationId)) {
      const identity = await identityOf(volume, incarnation);
      if (identity) known.add(identity.format ?? 1);
    }
  return [...known];
}

async function leastVersion(volume: Volume, { sound }: ManifestSurvey): Promise<number> {
  const names = await listed(volume, ".");
  const packs = await listed(volume, "history/packs");
  const isOfFormat3 =
    sound.some(({ manifest }) => manifest.format === 3) ||
    names.includes("members") ||
    packs.some((name) => name.endsWith(".heads")) ||
    (await batonLayouts(volume)).has(3);
  if (isOfFormat3) return 3;
  return names.some((name) => /^(history|starts|witness\..*)$/.test(name)) || sound.length > 0 ? 2 : 1;
}
