import assert from "node:assert/strict";
import { Manifests, numberOf } from "../history/manifest/manifests.js";
import { ManifestLostError, Witness } from "../history/manifest/witness.js";
import { DamagedStore } from "../mirror/damaged-store.js";
import { isMember } from "../storage/journal/members.js";
import { formatLeft } from "../storage/protocol/format.js";
import { readHistoryMark } from "../storage/protocol/history-mark.js";
import { identityOf, isAlone } from "../storage/protocol/incarnation.js";
import { closedName, stagingOf } from "../storage/protocol/names.js";
import type { Engine } from "./wiring/engine.js";

/** What another program may have done to the store, such that a replica cannot go on. */
export const LOSSES = {
  wiped: "deleted or renamed the files in .safefile",
  overwritten: "overwritten the files in .safefile, as ransomware does",
  outdated: "replaced .safefile by an older copy",
  history: "deleted or overwritten the files in the history root",
  partial: "deleted entries in .safefile that this replica needs",
} as const;
export type StoreLoss = keyof typeof LOSSES;

/**
 * Diagnoses what another program has done to the store (`.safefile`). Returns undefined if there is no damage. Files
 * that another replica has removed, because it took this replica for dead, do not count as damage.
 */
export async function lossOf(engine: Engine): Promise<StoreLoss | undefined> {
  const { volume, incarnation } = engine;
  const { id } = incarnation;
  const has = (controlPath: string): Promise<boolean> => volume.isThere(volume.control(controlPath));
  if (!incarnation.hasEntered) return undefined;
  if (await isHistoryLost(engine)) return "history";
  if (!(await formatLeft(volume)) && !(await identityOf(volume, id)))
    return (await has("format")) ? "overwritten" : "wiped";
  if (await isOutdated(engine)) return "outdated";
  // Tell damage from the regular cleanup by a replica that has declared this one dead. That cleanup removes our staging
  // directory, creates our entry in `closed/`, and then removes our membership file. Any other state is damage.
  if (!(await isMember(volume, id))) return (await has(closedName(id))) ? undefined : "partial";
  if (await has(stagingOf(id))) return undefined;
  return !(await has("staging")) || (await isAlone(volume, id)) ? "partial" : undefined;
}

/**
 * The history may be kept in a separate directory, the *history root*. It counts as lost if both its manifest and the
 * marker file with the volume's id are gone. If either is left, a repair can recreate the other.
 */
export async function isHistoryLost({ volume }: Engine): Promise<boolean> {
  return !!volume.roots && !(await readHistoryMark(volume.roots)) && !(await new DamagedStore(volume).manifest());
}

/**
 * Whether `.safefile` was replaced by an older copy. There are two signs:
 *
 * - The history is in a separate directory (the history root), and that is newer than `.safefile`.
 * - The manifest on disk is older than one that this replica has seen, and the witness has gone back with it. The
 *   witness is a separate file with the newest manifest's number. If it is still ahead, only the manifest was lost.
 */
export async function isOutdated({ volume, archive }: Engine): Promise<boolean> {
  if (await new Witness(volume).isTreeOutdated()) return true;
  const read = (manifests: Manifests) =>
    manifests.current().catch((error: unknown) => {
      if (!(error instanceof ManifestLostError)) throw error;
    });
  if (await read(archive.manifests)) return false;
  const known = numberOf(archive.manifests.known.name);
  const found = await read(new Manifests(volume, () => assert.fail("reading changes no manifest")));
  return !!found && numberOf(found.name) < known && (await new Witness(volume).epoch()) <= numberOf(found.name);
}
