import { yieldIfDue } from "../../model/event-loop.js";
import { compose, isLent, keyOf, lengthOf, type RevisionId, type Run } from "../../model/loan.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import type { Packs } from "../packs/packs.js";
import type { Expired } from "../retention/retention.js";
import { Layouts } from "../store/layouts.js";
import { loansFrom } from "./borrowers.js";

const NEEDED_SHARE_MIN = 1 / 2;

/** What the expired changes of some packs have lent. */
export interface ExpiredLoans {
  /** The changes of whose bytes others need at least half, also by way of other expired ones. To remove them frees little. */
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
  const borrowers: RevisionId[] = [];
  for (const { lender, borrower, pack } of loans) {
    const [from, to] = [changes.get(keyOf(lender))!, changes.get(keyOf(borrower))];
    if (to) lenders.set(to, from);
    else {
      lending.add(from);
      heirs.add(pack);
      borrowers.push(borrower);
    }
  }
  // A set is walked to its end while it grows.
  for (const change of lending) if (lenders.has(change)) lending.add(lenders.get(change)!);
  const layouts = new Layouts(packs, manifest);
  for (const [key, share] of await neededShares(layouts, borrowers, (id) => changes.has(keyOf(id))))
    if (share < NEEDED_SHARE_MIN) lending.delete(changes.get(key)!);
  return { lending, heirs };
}

/** By the key of an expired lender: how much of its own bytes the one of `borrowers` needs that needs most. */
async function neededShares(
  layouts: Layouts,
  borrowers: readonly RevisionId[],
  isExpired: (id: RevisionId) => boolean,
) {
  const shares = new Map<string, number>();
  for (const borrower of borrowers) {
    const { steps, lenders, runs } = await layouts.at(borrower);
    // Where a lender cannot be found, nothing tells how much is needed.
    if (runs.some(({ source }) => !source?.pack)) continue;
    let lent = steps[0]!.filter(isLent);
    for (const [at, lender] of lenders.entries()) {
      if (!isExpired(lender)) break;
      const step = steps[at + 1]!;
      const found = compose(lent, step);
      const share = ownBytesOf(step) === 0 ? 1 : ownBytesOf(found) / ownBytesOf(step);
      shares.set(keyOf(lender), Math.max(share, shares.get(keyOf(lender)) ?? 0));
      lent = found.filter(isLent);
      await yieldIfDue();
    }
  }
  return shares;
}

const ownBytesOf = (runs: readonly Run<unknown>[]): number => lengthOf(runs.filter((run) => !isLent(run)));
