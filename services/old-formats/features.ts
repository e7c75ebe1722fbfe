/** The features of format 3 that an older volume gets at their first use (docs/internals/storage-format.md). */
import { OlderReplicaError } from "../errors/index.js";
import type { HistoryDependencies } from "../history/dependencies.js";
import type { Manifest } from "../history/manifest/manifest.js";
import { membersOf } from "../storage/journal/members.js";
import {
  EXACT_TREES,
  EXTERNAL_DELTAS,
  LEAN_COMMITS,
  openFormat,
  PATH_ORDER,
  writeFormat,
} from "../storage/protocol/format.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { isFull, orFromReserve } from "../volume/reserve/reserve-use.js";
import type { Volume } from "../volume/volume.js";
import { allows, type Feature, hasColdPaths } from "./capabilities.js";

type FeatureDependencies = Pick<HistoryDependencies, "volume" | "archive" | "featureBegun">;

const NAMES: Record<Feature, string> = {
  exactTrees: EXACT_TREES,
  pathOrder: PATH_ORDER,
  leanCommits: LEAN_COMMITS,
  externalDeltas: EXTERNAL_DELTAS,
};
/**
 * The number of paths from which `path-order` (packs sorted by path) is enabled automatically. A smaller history fits
 * into the cache in any order, so it does without the feature, and version 0.4.0 can still open it.
 */
const PATH_ORDER_PATHS_MIN = 10_000;

/** The names of the features that `manifest` has enabled. The file `.safefile/format` must list them too. */
export const featuresOf = (manifest: Manifest): string[] =>
  Object.entries(NAMES).flatMap(([feature, name]) => (allows(manifest, feature as Feature) ? name : []));

/**
 * Enables a feature on the volume. Idempotent: any replica may rerun it after a crash. `upgrade` brings the volume to
 * format 3. Throws OlderReplicaError, whose message begins with `what`.
 *
 * An older replica may be starting concurrently. It registers as a member, then rereads the file `format` before it
 * accepts changes. This function writes `format`, then rechecks the members. So the older replica either rejects the
 * format or is detected. If a full volume has kept that replica from registering, it fails later, when it parses the
 * manifest.
 */
export async function beginFeature(
  { volume, archive: { manifests }, featureBegun }: FeatureDependencies,
  feature: Feature,
  what: string,
  upgrade?: () => Promise<void>,
): Promise<void> {
  if (allows(manifests.known.manifest, feature)) return;
  if (allows((await manifests.durable()).manifest, feature)) return;
  await refuseOlder(volume, NAMES[feature], what);
  await upgrade?.();
  const format = await openFormat(volume);
  const features = [...new Set([...format.features, NAMES[feature]])];
  await orFromReserve(() => writeFormat(volume, { ...format, features }));
  await refuseOlder(volume, NAMES[feature], what);
  const isBegun = await manifests.update((now) => (now[feature] ? undefined : { ...now, [feature]: true }));
  if (isBegun) featureBegun?.(NAMES[feature]);
}

/** Enables `path-order` for a large history. An older replica or a full volume defers that to a later call. */
export async function beginPathOrderIfDue(dependencies: HistoryDependencies): Promise<void> {
  const { manifest } = dependencies.archive.manifests.known;
  if (allows(manifest, "pathOrder") || !hasColdPaths(manifest)) return;
  const paths = manifest.packs.reduce((sum, { counts, changes }) => sum + (counts?.paths ?? changes), 0);
  if (paths >= PATH_ORDER_PATHS_MIN) await tryFeature(dependencies, "pathOrder");
}

/**
 * Enables a feature for work that can do without it. Returns false beside an older replica, on a full volume, and
 * before the upgrade to format 3 has ended. It waits for no other change, so the caller may hold a lease.
 */
export async function tryFeature(dependencies: FeatureDependencies, feature: Feature): Promise<boolean> {
  if (!hasColdPaths(dependencies.archive.manifests.known.manifest)) return false;
  try {
    await beginFeature(dependencies, feature, "This");
    return true;
  } catch (error) {
    if (error instanceof OlderReplicaError || isFull(error)) return false;
    throw error;
  }
}

async function refuseOlder(volume: Volume, name: string, what: string): Promise<void> {
  for (const member of await membersOf(volume))
    if (!(await identityOf(volume, member))?.features?.includes(name))
      throw new OlderReplicaError(
        `${what} needs the feature ${name} of the volume's format, ` +
          `and the replica ${member} runs a version that cannot read it.`,
      );
}
