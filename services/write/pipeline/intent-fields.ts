import type { Intent } from "../../model/operation-request.js";

interface FieldRules {
  /**
   * One staged file stands for all changes of a group commit.
   *
   * - `equal`: all members must have the same value.
   * - `unset`: a change that sets the field joins no group.
   * - `own`: each member has its own value, which is checked for that member.
   */
  readonly group: "equal" | "unset" | "own";
  /**
   * Whether the request digest has the field (I5).
   *
   * - `hashed`: `canonicalFormOf` has it.
   * - `derived`: the service sets it, from the volume or from the kind of call. A retry may find another value.
   * - `neutral`: a retry with another value is still a retry.
   */
  readonly digest: "hashed" | "derived" | "neutral";
}

export const INTENT_FIELDS = {
  path: { group: "equal", digest: "hashed" },
  kind: { group: "equal", digest: "hashed" },
  source: { group: "own", digest: "hashed" },
  hasDigest: { group: "own", digest: "neutral" },
  mode: { group: "equal", digest: "hashed" },
  keepRights: { group: "equal", digest: "neutral" },
  sticky: { group: "unset", digest: "hashed" },
  mtimeNs: { group: "unset", digest: "hashed" },
  xattrs: { group: "unset", digest: "hashed" },
  like: { group: "unset", digest: "derived" },
  isAdopted: { group: "unset", digest: "derived" },
  movedFrom: { group: "unset", digest: "derived" },
  rights: { group: "unset", digest: "derived" },
  directoryTimeNs: { group: "unset", digest: "derived" },
  owner: { group: "unset", digest: "derived" },
  keepsDirectory: { group: "unset", digest: "derived" },
  isParent: { group: "unset", digest: "derived" },
  isLink: { group: "unset", digest: "derived" },
  hardLink: { group: "unset", digest: "derived" },
  linkedInode: { group: "unset", digest: "derived" },
  replacesLink: { group: "equal", digest: "derived" },
  obstacle: { group: "equal", digest: "derived" },
  inPlace: { group: "equal", digest: "neutral" },
  replacesOnly: { group: "unset", digest: "derived" },
  damagedRevision: { group: "unset", digest: "derived" },
  disturbances: { group: "unset", digest: "derived" },
  createOnly: { group: "unset", digest: "hashed" },
  precondition: { group: "own", digest: "hashed" },
} as const satisfies Record<keyof Intent, FieldRules>;

export type HashedField = {
  [Field in keyof Intent]-?: (typeof INTENT_FIELDS)[Field]["digest"] extends "hashed" ? Field : never;
}[keyof Intent];

const fieldsWith = (group: FieldRules["group"]) =>
  (Object.keys(INTENT_FIELDS) as (keyof Intent)[]).filter((field) => INTENT_FIELDS[field].group === group);
const UNSET = fieldsWith("unset");
const EQUAL = fieldsWith("equal");

export const needsOwnFile = (intent: Intent): boolean =>
  UNSET.some((field) => intent[field] !== undefined && intent[field] !== false);

export const mayShareFile = (one: Intent, other: Intent): boolean =>
  EQUAL.every((field) => one[field] === other[field]);
