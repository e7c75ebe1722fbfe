/** A state is a manifest in the mirror, with all else that a rebuild needs to know. */

import { hash } from "node:crypto";
import { z } from "zod";
import type { CatalogTable } from "../history/catalog/state.js";
import { copiesOfTable } from "../history/catalog/table-format.js";
import { decodeManifest, EMPTY, encodeManifest, type Manifest } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import { PACKS_DIRECTORY, type PackRef } from "../history/packs/pack.js";
import { objectNameOf } from "../storage/objects/store.js";
import { checkFormat, type Format } from "../storage/protocol/format.js";
import { fileOfPart, SchedulePart, StoredScheduleFile } from "./schedule-parts.js";

export const STATES = "manifests";
export const PACKS = "packs";
export const OBJECTS = "objects";

const EPOCH_DIGITS = 12;
const KEY = /^manifests\/(\d{12})\.([0-9A-Z]{26}\.\d+)\.(\d{1,15})\.(\d{1,15})(\.partial)?$/;

/** The fields that are encoded in a state's key. Keys sort in the order of their manifests. */
export interface StateName {
  readonly key: string;
  /** The manifest's name on the volume: `<epoch>.<operation>`. */
  readonly manifestName: string;
  readonly epoch: number;
  /** The state has all changes that were acknowledged before this time. */
  readonly timeMs: number;
  /** The state has no change that began after this time. */
  readonly endMs: number;
  /** Whether some of the state's files could not be uploaded (see `MirrorState.lost`). */
  readonly isPartial: boolean;
}

/** A content that a pack references in a separate object file (history/writers/loose.ts). */
export interface LooseObject {
  readonly pack: string;
  readonly name: string;
  readonly sizeBytes: number;
  readonly sha256: Uint8Array;
}

export interface MirrorState extends StateName {
  readonly format: Format;
  readonly manifest: Manifest;
  readonly objects: readonly LooseObject[];
  /**
   * The files of the capture schedules in a state of a release up to 0.8.0. `place` is a file name relative to
   * `.safefile/`. Later states have `scheduleParts` instead. `MirroredSchedules` reads both.
   */
  readonly schedules: readonly { readonly place: string; readonly text: string }[];
  readonly scheduleParts?: readonly SchedulePart[] | undefined;
  /**
   * The files that list suspect snapshots, which hold a content that an alarm counts as ruined. The lists outlive
   * the alarm.
   */
  readonly suspects?: MirrorState["schedules"] | undefined;
  /** The details of the unsettled alarms, such as the tree to restore. A stored state may lack them. */
  readonly alarms?: readonly { readonly incident: string; readonly details: object }[] | undefined;
  /** The keys of files that were damaged on the volume before they reached the mirror. */
  readonly lost: readonly string[];
}

/** A pack, content pack, table or object file. Its name in the mirror begins with a manifest generation number. */
export interface MirrorFile extends PackRef {
  readonly key: string;
  /** The file's name on the volume, relative to `.safefile/`. */
  readonly place: string;
  /**
   * Whether this is an object file. The mirror stores those in the format of sealed.ts, and their `sha256` is the
   * digest of the decoded content.
   */
  readonly isObject: boolean;
}

export function nameState(of: Pick<StateName, "manifestName" | "timeMs" | "endMs" | "isPartial">): StateName {
  const { manifestName, timeMs, endMs, isPartial } = of;
  const padded = "0".repeat(EPOCH_DIGITS - manifestName.indexOf(".")) + manifestName;
  const key = `${STATES}/${padded}.${timeMs}.${endMs}${isPartial ? ".partial" : ""}`;
  return { key, manifestName, epoch: numberOf(manifestName), timeMs, endMs, isPartial };
}

/** Parses the key of a state. Returns undefined if `key` does not name a state. */
export function parseStateKey(key: string): StateName | undefined {
  const [, epoch, operation, timeMs, endMs, partial] = KEY.exec(key) ?? [];
  if (!epoch) return undefined;
  const times = { timeMs: Number(timeMs), endMs: Number(endMs) };
  return { key, manifestName: `${Number(epoch)}.${operation}`, epoch: Number(epoch), ...times, isPartial: !!partial };
}

export const fileOfPack = ({ name, sizeBytes, sha256 }: PackRef): MirrorFile => ({
  ...{ name, sizeBytes, sha256, isObject: false },
  key: `${PACKS}/${name}`,
  place: `${PACKS_DIRECTORY}/${name}`,
});

export const fileOfObject = ({ pack, name, sizeBytes, sha256 }: LooseObject): MirrorFile => ({
  ...{ name, sizeBytes, sha256, isObject: true },
  key: `${OBJECTS}/${pack}-${name}`,
  place: objectNameOf(name),
});

const CATALOG_SUFFIX = "-catalog";

/** The mirror has one copy of a table of the catalog. It is sealed as an object file is, since it has paths. */
export const fileOfTable = (table: CatalogTable): MirrorFile => ({
  ...{ name: table.name, sizeBytes: table.sizeBytes, sha256: Buffer.from(table.sha256, "base64url"), isObject: true },
  key: `${OBJECTS}/${table.name}${CATALOG_SUFFIX}`,
  place: copiesOfTable(table)[0],
});

export const isCatalogKey = (key: string): boolean => key.endsWith(CATALOG_SUFFIX);

/** The names of the files that a manifest lists, as `ownerOfKey` gives them. */
export const namesListedIn = ({ packs, heads = [], catalog }: Manifest): string[] =>
  [...packs, ...heads, ...catalog.tables].map(({ name }) => name);

/**
 * Returns the name of the pack or table in a key. For an object's key, `objects/<pack>-<object>`, it returns the
 * pack.
 */
export const ownerOfKey = (key: string): string => key.split(/[/-]/)[1] ?? "";

/** Whether `key` is that of a content pack (content-lists.ts). `ownerOfKey` then has only its generation right. */
export const isContentKey = (key: string): boolean => key.startsWith(`${OBJECTS}/`) && !key.includes("-");

/** The files that a state lists itself. Its packs may also refer to content packs. */
export const filesOf = ({
  manifest,
  objects,
  scheduleParts = [],
}: Pick<MirrorState, "manifest" | "objects" | "scheduleParts">): MirrorFile[] => [
  ...[...manifest.packs, ...(manifest.heads ?? [])].map(fileOfPack),
  ...manifest.catalog.tables.map(fileOfTable),
  ...objects.map(fileOfObject),
  ...scheduleParts.map(fileOfPart),
];

/**
 * A digest of what a rebuild uses, apart from the schedules: equal digests mean the same volume. It omits the replicas'
 * coordination data, such as journal positions, which changes even on an idle volume.
 */
export function stateDigestOf(state: Pick<MirrorState, "manifest" | "suspects">): string {
  const { manifest, suspects = [] } = state;
  const { packs, heads = [], policies, pins, catalog } = manifest;
  const files = [...packs, ...heads].map(({ name }) => name);
  // Encode and decode to normalize the order of the fields, on which the digest depends.
  const kept = decodeManifest("", encodeManifest("", { ...EMPTY, policies, pins }));
  return hash("sha256", JSON.stringify([files, kept, catalog.digest, suspects]));
}

const plainName = z.string().regex(/^[0-9A-Z][0-9A-Zx.]*$/);
const Stored = z.object({
  format: z.string(),
  manifest: z.string(),
  objects: z.array(z.object({ pack: plainName, name: plainName, sizeBytes: z.number(), sha256: z.string() })),
  schedules: z.array(StoredScheduleFile),
  scheduleParts: z.array(SchedulePart).optional(),
  suspects: z.array(z.object({ place: z.string().regex(/^incidents\/suspects[\w.-]+$/), text: z.string() })).optional(),
  alarms: z.array(z.object({ incident: plainName, details: z.record(z.string(), z.unknown()) })).optional(),
  lost: z.array(z.string()),
});

/** Encodes a state as JSON. `format` and `manifest` are embedded as strings, in the form that the volume stores. */
export function encodeState({
  format,
  manifestName,
  manifest,
  objects,
  schedules,
  scheduleParts,
  suspects,
  alarms,
  lost,
}: MirrorState): Buffer {
  const stored = {
    format: JSON.stringify(format),
    manifest: encodeManifest(manifestName, manifest).toString(),
    objects: objects.map((object) => ({ ...object, sha256: Buffer.from(object.sha256).toString("hex") })),
    schedules,
    scheduleParts,
    suspects,
    alarms,
    lost,
  };
  return Buffer.from(JSON.stringify(stored));
}

/**
 * Decodes a state. Returns undefined if this version does not understand its schema. Throws FormatError if the volume's
 * format is unsupported.
 */
export function decodeState(name: StateName, bytes: Buffer): MirrorState | undefined {
  try {
    const stored = Stored.parse(JSON.parse(bytes.toString()));
    const format = checkFormat(stored.format, "mirror");
    const manifest = decodeManifest(name.manifestName, Buffer.from(stored.manifest));
    const objects = stored.objects.map((object) => ({ ...object, sha256: Buffer.from(object.sha256, "hex") }));
    return manifest && { ...name, ...stored, format, manifest, objects };
  } catch (error) {
    if (!(error instanceof z.ZodError || error instanceof SyntaxError)) throw error;
    return undefined;
  }
}
