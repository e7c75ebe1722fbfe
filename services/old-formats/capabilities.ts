/**
 * The capabilities that a volume has only from format 3 on. Code outside this folder asks for a capability by name, and
 * never compares version numbers. The upgrade to format 3 has three stages, which `formatAllows`, `allows` and
 * `hasColdPaths` test in that order (docs/internals/cold-paths.md).
 */

/** The capabilities of the first stage, in which the file `.safefile/format` has version 3. */
type OfFormat =
  /** The first manifest comes before the first journal, so a journal without a manifest proves a loss. */
  | "manifestFirst"
  /**
   * A lost `batons/` directory, which has the ownership files of paths, can be rebuilt. In older formats, a path
   * without a baton appears to have no history.
   */
  | "lostBatons"
  /** Running replicas register in `members/` instead of `incarnations/`. */
  | "members"
  | "mirror";

/**
 * The capabilities of the second stage, in which the manifest has `format: 3` and no older version can run. An older
 * version would refuse or misread each of them.
 */
export type Capability =
  /** Revisions of symbolic links. An older version would take them for regular files. */
  | "links"
  /** Revisions that change the owner or permissions of a directory. */
  | "directoryRights"
  /**
   * Group commit, in which several changes commit together with one leading change. If the leader is aborted, an older
   * version would still treat the other changes as committed.
   */
  | "groups"
  | "loans"
  | "blockSums"
  /** A pack may refer to a content in a separate object file, instead of holding a copy. */
  | "looseContents"
  /** The changes of a path are packed in order, and each records the manifest generation that added it (H12). */
  | "closedCuts"
  | "headTables"
  | "parity"
  /** Time indexes and counts for each pack, which let readers skip its records. */
  | "packSummaries"
  /** The manifest lists the moves whose retention policies were already copied to their targets. */
  | "carriedMoves"
  /** Packed revisions may be evicted from the Redis index. An older version expects all revisions there. */
  | "boundedIndex"
  | Feature;

/**
 * Capabilities that format 3 alone does not grant. Each is enabled separately when it is first needed (features.ts).
 */
export type Feature = "exactTrees" | "pathOrder" | "leanCommits" | "externalDeltas";

const isFeature = (capability: Capability): capability is Feature =>
  capability === "exactTrees" ||
  capability === "pathOrder" ||
  capability === "leanCommits" ||
  capability === "externalDeltas";

export const formatAllows = ({ version }: { readonly version: number }, _: OfFormat): boolean => version >= 3;

export const allows = (
  manifest: { readonly format?: 3 | undefined } & { readonly [Name in Feature]?: true | undefined },
  capability: Capability,
): boolean => (isFeature(capability) ? manifest[capability] === true : manifest.format === 3);

/** Whether the upgrade is complete: all records from before format 3 are packed, and idle paths need no baton. */
export const hasColdPaths = ({ epochFloor }: { readonly epochFloor?: number | undefined }): boolean =>
  epochFloor !== undefined;
