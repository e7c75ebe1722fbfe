/**
 * Reconstructs the claims of a lost manifest from the work directories of large transactions. A claim is the manifest
 * entry by which such a transaction owns its trees. It stays until the transaction is published, that is, applied to
 * the live files.
 */

import { type PlanPhase, TREES, workDirOf } from "../../history/claims/work-dir.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { isPackOf, type Pages, type TreeClaim } from "../../history/manifest/tree-claim.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";

export interface LostClaims {
  /**
   * The claims of committed transactions, for the new manifest. A replica will finish publishing these transactions.
   */
  readonly committed: TreeClaim[];
  /**
   * Transactions whose packs are kept, but whose commit cannot be proven. They are not published, because that could
   * overwrite a later change.
   */
  readonly undecided: OperationId[];
}

/**
 * Finds the transactions that still need a claim. Without one, garbage collection would remove a transaction's staged
 * files, and leave the tree half published. `older` are the claims in the newest surviving manifest. A transaction may
 * have advanced since then, so only the state `committed` is reliable there.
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
    // Infer the transaction's progress from its work directory. Publication starts after the commit, and removes the
    // entry `clear` first and the entries `put` and `aside` last. So while `clear` exists, the commit is unproven. If
    // `clear` is gone and one of the other two remains, the transaction is committed and partly published.
    else if (names.includes("clear")) found.undecided.push(operation);
    else if (names.includes("put") || names.includes("aside"))
      found.committed.push({ operation, trees: claim?.trees ?? [""], state: "committed", pages: pagesIn(names) });
  }
  return found;
}

function pagesIn(names: readonly string[]): Pages {
  const count = (phase: PlanPhase): number =>
    Math.max(0, ...names.flatMap((name) => (name.startsWith(`${phase}.`) ? Number(name.split(".")[1]) + 1 : [])));
  return {
    clear: count("clear"),
    put: count("put"),
    gone: count("gone"),
    times: count("times"),
    rights: count("rights"),
  };
}
