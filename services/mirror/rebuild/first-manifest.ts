import { ulid } from "ulid";
import { treesFreed, withDue } from "../../history/manifest/due.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { BATON, HISTORY, Manifests, numberOf } from "../../history/manifest/manifests.js";
import { type IncarnationId, operationId } from "../../model/operation.js";
import { closedName } from "../../storage/protocol/names.js";
import { EPOCH_MARGIN } from "../../storage/recovery/lost-batons.js";
import { succeeded, type Volume } from "../../volume/volume.js";

/** Lost changes and locks have used epochs of which the mirror knows nothing. Their fencing tokens must not come again. */
const FLOOR_MARGIN = 256 * EPOCH_MARGIN;

/**
 * The manifest of a mirrored state, without what belonged to the replicas of the old volume. A committed large
 * transaction needs no claim: its packs count, and the rebuild writes every head. `newestFloor` is that of the mirror's
 * newest state.
 */
export function firstManifest(shipped: Manifest, newestFloor: number): Manifest {
  const { offer, claims, instant, paused, carriedMoves, forgottenPacks, ...kept } = shipped;
  const journals = Object.entries(shipped.journals).map(([incarnation, { at }]) => [
    incarnation,
    { at, isOver: true, foreignAborts: [] },
  ]);
  const first: Manifest = {
    ...kept,
    journals: Object.fromEntries(journals),
    epochFloor: Math.max(newestFloor, shipped.epochFloor ?? 0) + FLOOR_MARGIN,
    sharing: [],
    keptForRepair: [],
    holds: [],
  };
  return withDue(first, treesFreed(shipped, first));
}

/** Makes `manifest` count with an epoch after `epoch`, also in the place of one that an earlier run has chosen. */
export async function installManifest(volume: Volume, manifest: Manifest, epoch = 0): Promise<void> {
  const own = ulid() as IncarnationId;
  await markClosed(volume, [own, ...Object.keys(manifest.journals)]);
  let sequence = 0;
  const manifests = new Manifests(volume, () => operationId(own, ++sequence));
  if ((await manifests.current()).name) await manifests.update(() => manifest);
  else await manifests.create(manifest);
  if (numberOf((await manifests.current()).name) <= epoch) await manifests.install(epoch, manifest);
  const { name } = await new Manifests(volume, () => operationId(own, ++sequence)).current();
  for (const leaf of (await volume.list(volume.control(HISTORY))) ?? [])
    if (leaf.startsWith(BATON) && leaf !== BATON + name) await volume.unlink(volume.control(`${HISTORY}/${leaf}`));
}

/** Sweeps, retention and the audit trail wait for an incarnation until it is closed. */
export async function markClosed(volume: Volume, incarnations: Iterable<string>): Promise<void> {
  for (const incarnation of incarnations)
    await succeeded(volume.createWith(volume.control(closedName(incarnation as IncarnationId)), "", false), ["EEXIST"]);
}
