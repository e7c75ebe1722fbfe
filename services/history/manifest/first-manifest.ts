import { formatAllows } from "../../old-formats/capabilities.js";
import { EXACT_TREES, EXTERNAL_DELTAS, LEAN_COMMITS, openFormat, PATH_ORDER } from "../../storage/protocol/format.js";
import type { Volume } from "../../volume/volume.js";
import { assertCurrent } from "./evidence.js";
import { EMPTY } from "./manifest.js";
import type { Manifests } from "./manifests.js";
import { DEFAULT_POLICY } from "./policy.js";

/**
 * Creates the first manifest of a new volume. This must precede the first journal, because a journal without a manifest
 * is taken as evidence that the manifest was lost.
 */
export async function beginHistory(volume: Volume, manifests: Manifests): Promise<void> {
  if ((await manifests.current()).name) return;
  const format = await openFormat(volume);
  if (!formatAllows(format, "manifestFirst")) return;
  await assertCurrent(volume, manifests);
  // A volume that was made with a feature has never admitted a replica that lacks it.
  const features = {
    ...(format.features.includes(EXACT_TREES) && { exactTrees: true as const }),
    ...(format.features.includes(PATH_ORDER) && { pathOrder: true as const }),
    ...(format.features.includes(LEAN_COMMITS) && { leanCommits: true as const }),
    ...(format.features.includes(EXTERNAL_DELTAS) && { externalDeltas: true as const }),
  };
  await manifests.create({ ...EMPTY, ...features, format: 3, heads: [], epochFloor: 0, policies: [DEFAULT_POLICY] });
  await manifests.current();
}
