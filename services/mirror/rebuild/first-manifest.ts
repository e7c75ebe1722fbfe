import { ulid } from "ulid";
import { treesFreed, withDue } from "../../history/manifest/due.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { BATON, HISTORY, Manifests, numberOf } from "../../history/manifest/manifests.js";
import { type IncarnationId, operationId } from "../../model/operation.js";
import { closedName } from "../../storage/protocol/names.js";
import { EPOCH_MARGIN } from "../../storage/recovery/lost-batons.js";
import { succeeded, type Volume } from "../../volume/volume.js";

/** Lost changes and locks used epochs that the mirror never saw. This margin avoids reusing their fencing tokens. */
const FLOOR_MARGIN = 256 * EPOCH_MARGIN;

/**
 * The initial manifest of a rebuilt volume: the mirrored one, without the coordination state of the old replicas. A
 * committed large transaction no longer needs its claim: its packs are listed, and the rebuild writes all live files.
 * `newestFloor` is the `epochFloor` of the mirror's newest state.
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

/** Makes `manifest` current, with an epoch above `epoch`. It replaces any that an interrupted run has installed. */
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
