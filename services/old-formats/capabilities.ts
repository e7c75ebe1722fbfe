/**
 * What a volume can do only once it has format 3. Code outside this folder asks for a capability by its name, and
 * compares no version. The upgrade has three stages, tested by `formatAllows`, `allows` and `hasColdPaths`
 * (docs/internals/cold-paths.md).
 */

/** `.safefile/format` has version 3. */
type OfFormat =
  /** The first manifest comes before the first journal, so a journal without a manifest proves a loss. */
  | "manifestFirst"
  /** A lost `batons/` can be rebuilt. In older formats, a path without a baton appears to have no history. */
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
  /** Group commit. An older version would treat a follower in an aborted group as committed. */
  | "groups"
  | "loans"
  | "blockSums"
  /** Contents that a pack leaves in their objects. */
  | "looseContents"
  /** A record is packed only with or after its bases, and carries its generation (H12). */
  | "closedCuts"
  | "headTables"
  | "parity"
  /** Time indexes and counts for each pack, which let readers skip its records. */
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

/** Whether the upgrade is complete: all records from before format 3 are packed, and idle paths need no baton. */
export const hasColdPaths = ({ epochFloor }: { readonly epochFloor?: number | undefined }): boolean =>
  epochFloor !== undefined;
