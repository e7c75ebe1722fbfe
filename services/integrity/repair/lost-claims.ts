/** Tells from the workplaces of large transactions what claims a lost manifest had. */

import { type PlanPhase, TREES, workDirOf } from "../../history/claims/work-dir.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { isPackOf, type Pages, type TreeClaim } from "../../history/manifest/tree-claim.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";

export interface LostClaims {
  /** The claims of the new manifest. A replica publishes these transactions. */
  readonly committed: TreeClaim[];
  /** Their packs count, and nothing proves that they have committed. To publish one could replace a later change. */
  readonly undecided: OperationId[];
}

/**
 * `older` are the claims of the newest manifest that is left. Each may have got further since, so only `committed` proves
 * anything. Without a claim a sweep would remove the staged files, and leave a tree half published.
 */
export async function lostClaims(
  volume: Volume,
  packs: Manifest["packs"],
  older: readonly TreeClaim[] = [],
): Promise<LostClaims> {
  const found: LostClaims = { committed: [], undecided: [] };
  for (const operation of (await listed(volume, TREES)).filter(isOperationId)) {
    const names = await listed(volume, workDirOf(operation));
    const claim = older.find((each) => each.operation === operation);
    if (claim?.state === "committed") found.committed.push(claim);
    else if (!packs.some(({ name }) => isPackOf(operation, name))) continue;
    // Only a publisher removes `clear`, and its last steps remove the others.
    else if (names.includes("clear")) found.undecided.push(operation);
    else if (names.includes("put") || names.includes("aside"))
      found.committed.push({ operation, trees: claim?.trees ?? [""], state: "committed", pages: pagesIn(names) });
  }
  return found;
}

function pagesIn(names: readonly string[]): Pages {
  const count = (phase: PlanPhase): number =>
    Math.max(0, ...names.flatMap((name) => (name.startsWith(`${phase}.`) ? Number(name.split(".")[1]) + 1 : [])));
  return { clear: count("clear"), put: count("put"), gone: count("gone"), rights: count("rights") };
}
