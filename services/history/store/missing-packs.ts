import type { Volume } from "../../volume/volume.js";
import type { Manifest } from "../manifest/manifest.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";

/** The packs that the manifest lists, and that the volume lacks. */
export async function missingPacks(volume: Volume, { packs }: Pick<Manifest, "packs">): Promise<string[]> {
  const there = new Set(packs.length > 0 ? await volume.list(volume.control(PACKS_DIRECTORY)) : []);
  return packs.flatMap(({ name }) => (there.has(name) ? [] : name));
}
