import { keyOf } from "../../model/loan.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import type { Packs } from "../packs/packs.js";
import type { Expired } from "../retention/retention.js";
import { loansFrom } from "./borrowers.js";

/** What the expired changes of some packs have lent. */
export interface ExpiredLoans {
  /** The changes whose bytes others need, also by way of other expired ones. To remove them frees no room. */
  readonly lending: ReadonlySet<Expired>;
  /** The packs of those others. */
  readonly heirs: ReadonlySet<ListedPack>;
}

export async function expiredLoans(
  packs: Packs,
  manifest: Manifest,
  expired: readonly Expired[],
): Promise<ExpiredLoans> {
  const loans = await loansFrom(packs, manifest, expired);
  const changes = new Map<string, Expired>();
  for (const change of loans.length > 0 ? expired : [])
    for (const revision of [change.first, change.last]) changes.set(keyOf({ path: change.path, revision }), change);
  const [lending, heirs, lenders] = [new Set<Expired>(), new Set<ListedPack>(), new Map<Expired, Expired>()];
  for (const { lender, borrower, pack } of loans) {
    const [from, to] = [changes.get(keyOf(lender))!, changes.get(keyOf(borrower))];
    if (to) lenders.set(to, from);
    else {
      lending.add(from);
      heirs.add(pack);
    }
  }
  // A set is walked to its end while it grows.
  for (const change of lending) if (lenders.has(change)) lending.add(lenders.get(change)!);
  return { lending, heirs };
}
