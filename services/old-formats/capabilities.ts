/**
 * What a volume can do only once it has format 3. Code outside this folder asks for a capability by its name, and
 * compares no version. The upgrade passes three marks, each of which grants one table (docs/internals/cold-paths.md).
 */

/** `.safefile/format` has version 3. */
type OfFormat =
  /** The first manifest comes before the first journal, so a journal without a manifest proves a loss. */
  | "manifestFirst"
  /** A lost `batons/` can be made again. Before, a path without a baton passes for one without a history. */
  | "lostBatons"
  /** The files of the incarnations lie in `members/`. */
  | "members"
  | "mirror";

/** The manifest has `format: 3`, so no older version runs. Such a version would refuse or misread each of these. */
export type Capability =
  /** An older version would take the revision of a symbolic link for a file. */
  | "links"
  /** Revisions that give a directory new rights. */
  | "directoryRights"
  /** An older version would take a rider of a stopped group for committed. */
  | "groups"
  | "loans"
  | "blockSums"
  /** Contents that a pack leaves in their objects. */
  | "looseContents"
  /** A record is packed only with or after its bases, and carries its generation (H12). */
  | "closedCuts"
  | "headTables"
  | "parity"
  /** Periods, counts and times of a pack, which spare its reader the records. */
  | "packSummaries"
  /** The manifest notes the moves that have carried a policy. */
  | "carriedMoves"
  /** An older version expects all revisions in Redis. */
  | "boundedIndex"
  | Feature;

/** Not granted by format 3, but by the feature of that name, which begins at its first use (features.ts). */
export type Feature = "exactTrees" | "pathOrder";

export const formatAllows = ({ version }: { readonly version: number }, _: OfFormat): boolean => version >= 3;

export const allows = (
  manifest: { readonly format?: 3 | undefined } & { readonly [Name in Feature]?: true | undefined },
  capability: Capability,
): boolean =>
  capability === "exactTrees" || capability === "pathOrder" ? manifest[capability] === true : manifest.format === 3;

/** The last mark: all that came before closed cuts is packed, and a path needs no baton. */
export const hasColdPaths = ({ epochFloor }: { readonly epochFloor?: number | undefined }): boolean =>
  epochFloor !== undefined;
