/** Detects a lost or rolled-back manifest from the other files of the volume (I19). */
import type { Volume } from "../../volume/volume.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { HISTORY, MANIFESTS, type Manifests, numberOf } from "./manifests.js";
import { ManifestLostError, Witness } from "./witness.js";

const PACK = /^\d{1,15}\.[0-9A-Z.]+$/;

const list = async (volume: Volume, directory: string): Promise<string[]> =>
  (await volume.list(volume.control(directory))) ?? [];

const highest = (names: readonly string[]): number =>
  names.reduce((most, name) => (PACK.test(name) ? Math.max(most, numberOf(name)) : most), 0);

/**
 * Lower bounds for the two counters of the current manifest. Its epoch grows with every update, and its generation
 * whenever the packs change.
 */
export async function leastOf(volume: Volume): Promise<{ epoch: number; generation: number }> {
  // A manifest file of epoch n may be written but not committed, so it proves only that n - 1 was committed. The
  // `Witness` file records a committed epoch, and a pack's name begins with a committed generation.
  const written = highest((await list(volume, MANIFESTS)).map((name) => name.replace(/\.copy$/, "")));
  const epoch = Math.max(await new Witness(volume).epoch(), written - 1);
  return { epoch, generation: highest(await list(volume, PACKS_DIRECTORY)) };
}

/** Throws ManifestLostError if the manifest is missing or out of date. `manifests` then refuses it from there on. */
export async function assertCurrent(volume: Volume, manifests: Manifests): Promise<void> {
  if (volume.roots) await new Witness(volume).assertTreeIsCurrent();
  // Collect the evidence before reading the manifest. In the opposite order, an update by another replica in between
  // would make the manifest look out of date.
  const least = await leastOf(volume);
  // The first manifest comes before the first journal.
  const wasServed = !manifests.known.name && (await list(volume, "journal")).length > 0;
  const { name, manifest } = await manifests.current();
  if (!name) {
    if (least.epoch > 0 || wasServed) throw new ManifestLostError(`${HISTORY}/ is missing`);
    return;
  }
  const epoch = numberOf(name);
  if (manifest.generation < least.generation)
    manifests.refuse(epoch, `it has generation ${manifest.generation}, and a pack has ${least.generation}`);
  if (epoch < least.epoch) manifests.refuse(epoch, `it is number ${epoch}, and number ${least.epoch} has counted`);
}
