import assert from "node:assert/strict";
import { ulid } from "ulid";
import { salvagedCatalog } from "../../history/catalog/salvage.js";
import { treesFreed, withDue } from "../../history/manifest/due.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { BATON, HISTORY, Manifests, numberOf } from "../../history/manifest/manifests.js";
import { type IncarnationId, operationId } from "../../model/operation.js";
import { clockEpoch } from "../../storage/protocol/clock-epoch.js";
import { closedName } from "../../storage/protocol/names.js";
import { EPOCH_MARGIN } from "../../storage/recovery/lost-batons.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import type { RebuildReport } from "./report.js";

/**
 * How far the rebuilt volume's epochs (fencing tokens) start above the mirror's `epochFloor`. The lost volume has
 * issued epochs that the mirror never saw, and those must not be issued again.
 */
const FLOOR_MARGIN = 256 * EPOCH_MARGIN;

/**
 * Returns the initial manifest of a rebuilt volume: the mirrored manifest, without the coordination state of the old
 * replicas. The claims of unfinished large transactions can be dropped too, because the rebuild writes the live files
 * of those transactions itself. `newestFloor` is the `epochFloor` of the mirror's newest manifest.
 */
export function firstManifest(shipped: Manifest, newestFloor: number): Manifest {
  const { offer, claims, instant, carriedMoves, forgottenPacks, ...kept } = shipped;
  const journals = Object.entries(shipped.journals).map(([incarnation, { at }]) => [
    incarnation,
    { at, isOver: true, foreignAborts: [] },
  ]);
  const first: Manifest = {
    ...kept,
    journals: Object.fromEntries(journals),
    // A lock raises epochs to the clock, so the newest records may lie far above the mirror's floor.
    epochFloor: Math.max(newestFloor, shipped.epochFloor ?? 0, clockEpoch()) + FLOOR_MARGIN,
    sharing: [],
    keptForRepair: [],
    holds: [],
  };
  return withDue(first, treesFreed(shipped, first));
}

/** Writes under an incarnation of its own, which counts as ended from the start. */
async function ownManifests(volume: Volume): Promise<Manifests> {
  const own = ulid() as IncarnationId;
  await markClosed(volume, [own]);
  let sequence = 0;
  return new Manifests(volume, () => operationId(own, ++sequence));
}

/** Gives each fetched table of the catalog its second copy, and does without those that are lost. Returns the losses. */
export async function completeCatalog(volume: Volume, report: RebuildReport): Promise<string[]> {
  const reader = new Manifests(volume, () => assert.fail("reading changes no manifest"));
  const { manifest } = await reader.current();
  if (manifest.catalog.tables.length === 0) return [];
  const manifests = await ownManifests(volume);
  let isWhole = true;
  for (const table of manifest.catalog.tables) {
    const [bad, another] = await manifests.tables.badCopiesOf(table);
    if (bad && !another) await manifests.tables.renew(table, bad);
    isWhole &&= !another;
  }
  if (isWhole) return [];
  const { catalog, losses } = await salvagedCatalog(manifest.catalog, manifests.tables);
  await manifests.update((now) => ({ ...now, catalog }));
  for (const loss of losses) report.lose(loss);
  return losses;
}

/**
 * Makes `manifest` current, with an epoch above `epoch`. It replaces any manifest that an interrupted run has
 * installed.
 */
export async function installManifest(volume: Volume, manifest: Manifest, epoch = 0): Promise<void> {
  await markClosed(volume, Object.keys(manifest.journals));
  const manifests = await ownManifests(volume);
  if ((await manifests.current()).name) await manifests.update(() => manifest);
  else await manifests.create(manifest);
  if (numberOf((await manifests.current()).name) <= epoch) await manifests.install(epoch, manifest);
  const { name } = await new Manifests(volume, () => assert.fail("reading changes no manifest")).current();
  for (const leaf of (await volume.list(volume.control(HISTORY))) ?? [])
    if (leaf.startsWith(BATON) && leaf !== BATON + name) await volume.unlink(volume.control(`${HISTORY}/${leaf}`));
}

/**
 * Marks incarnations (runs of replicas) as ended. Otherwise garbage collection, retention and the audit trail would
 * keep waiting for them.
 */
export async function markClosed(volume: Volume, incarnations: Iterable<string>): Promise<void> {
  for (const incarnation of incarnations)
    await succeeded(volume.createWith(volume.control(closedName(incarnation as IncarnationId)), "", false), ["EEXIST"]);
}
