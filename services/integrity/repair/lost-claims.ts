/** Reconstructs the claims of a lost manifest from the work directories of large transactions. */

import { type PlanPhase, TREES, workDirOf } from "../../history/claims/work-dir.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { isPackOf, type Pages, type TreeClaim } from "../../history/manifest/tree-claim.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";

export interface LostClaims {
  /** The claims of the new manifest. A replica publishes these transactions. */
  readonly committed: TreeClaim[];
  /** Transactions whose packs are kept, with no proof of a commit. Publishing one could overwrite a later change. */
  readonly undecided: OperationId[];
}

/**
 * `older` are the claims in the newest surviving manifest. A transaction may have advanced since, so only the state
 * `committed` is reliable. Without its claim, garbage collection would remove a transaction's staged files, and leave
 * the tree half published.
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
    // `clear` is removed only after the commit, by publication. `put` and `aside` are removed when publication ends.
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
