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
  await assertCurrent(volume, manifests);
  await manifests.create({ ...EMPTY, heads: [], epochFloor: 0, policies: [DEFAULT_POLICY] });
  await manifests.current();
}
