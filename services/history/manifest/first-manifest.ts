import { formatAllows } from "../../old-formats/capabilities.js";
import { openFormat } from "../../storage/protocol/format.js";
import type { Volume } from "../../volume/volume.js";
import { assertCurrent } from "./evidence.js";
import { EMPTY } from "./manifest.js";
import type { Manifests } from "./manifests.js";
import { DEFAULT_POLICY } from "./policy.js";

/** Gives a new volume its first manifest. That comes before its first journal. */
export async function beginHistory(volume: Volume, manifests: Manifests): Promise<void> {
  if ((await manifests.current()).name || !formatAllows(await openFormat(volume), "manifestFirst")) return;
  await assertCurrent(volume, manifests);
  await manifests.create({ ...EMPTY, format: 3, heads: [], epochFloor: 0, policies: [DEFAULT_POLICY] });
  await manifests.current();
}
