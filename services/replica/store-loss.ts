import assert from "node:assert/strict";
import { Manifests, numberOf } from "../history/manifest/manifests.js";
import { ManifestLostError, Witness } from "../history/manifest/witness.js";
import { DamagedStore } from "../mirror/damaged-store.js";
import { isMember } from "../storage/journal/members.js";
import { formatLeft } from "../storage/protocol/format.js";
import { readHistoryMark } from "../storage/protocol/history-mark.js";
import { identityOf, isAlone } from "../storage/protocol/incarnation.js";
import { closedName, stagingOf } from "../storage/protocol/names.js";
import type { Engine } from "./engine.js";

/** What another program may have done to the store, such that a replica cannot go on. */
export const LOSSES = {
  wiped: "deleted or renamed the files in .safefile",
  overwritten: "overwritten the files in .safefile, as ransomware does",
  outdated: "replaced .safefile by an older copy",
  history: "deleted or overwritten the files in the history root",
  partial: "deleted entries in .safefile that this replica needs",
} as const;
export type StoreLoss = keyof typeof LOSSES;

/** Undefined for a store that is in use as ever, and also when another replica has declared this one dead. */
export async function lossOf(engine: Engine): Promise<StoreLoss | undefined> {
  const { volume, incarnation } = engine;
  const { id } = incarnation;
  const has = (controlPath: string): Promise<boolean> => volume.isThere(volume.control(controlPath));
  if (!incarnation.hasEntered) return undefined;
  if (await isHistoryLost(engine)) return "history";
  if (!(await formatLeft(volume)) && !(await identityOf(volume, id)))
    return (await has("format")) ? "overwritten" : "wiped";
  if (await isOutdated(engine)) return "outdated";
  // A survivor removes the staging directory, makes the name in `closed/`, and then removes the member's file.
  if (!(await isMember(volume, id))) return (await has(closedName(id))) ? undefined : "partial";
  if (await has(stagingOf(id))) return undefined;
  return !(await has("staging")) || (await isAlone(volume, id)) ? "partial" : undefined;
}

/** A repair makes the mark or the manifest again, if the other one is left. */
export async function isHistoryLost({ volume }: Engine): Promise<boolean> {
  return !!volume.roots && !(await readHistoryMark(volume.roots)) && !(await new DamagedStore(volume).manifest());
}

/** Whether the tree is older than its history root, or both the manifest and its witness have gone back. */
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
