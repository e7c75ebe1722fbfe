import { yieldIfDue } from "../../model/async/event-loop.js";
import { compose, isFromBase, keyOf, lengthOf, type RevisionId, type Run } from "../../model/delta.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import type { Packs } from "../packs/packs.js";
import type { ExpiredChange } from "../retention/retention.js";
import { Layouts } from "../store/layouts.js";
import { deltasOn } from "./dependents.js";

const NEEDED_SHARE_MIN = 1 / 2;

/** The expired changes that retained deltas still use as bases. */
export interface ExpiredBases {
  /**
   * Expired bases of which a retained delta references at least half, directly or through other expired revisions.
   * Removing them frees little.
   */
  readonly neededBases: ReadonlySet<ExpiredChange>;
  /** Packs with retained deltas on an expired base. */
  readonly dependentPacks: ReadonlySet<ListedPack>;
}

export async function expiredBases(
  packs: Packs,
  manifest: Manifest,
  expired: readonly ExpiredChange[],
): Promise<ExpiredBases> {
  const deltas = await deltasOn(packs, manifest, expired);
  const changes = new Map<string, ExpiredChange>();
  for (const change of deltas.length > 0 ? expired : [])
    for (const revision of [change.first, change.last]) changes.set(keyOf({ path: change.path, revision }), change);
  const neededBases = new Set<ExpiredChange>();
  const dependentPacks = new Set<ListedPack>();
  const deltaBases = new Map<ExpiredChange, ExpiredChange>();
  const dependents: RevisionId[] = [];
  for (const { deltaBase, dependent, pack } of deltas) {
    const from = changes.get(keyOf(deltaBase))!;
    const to = changes.get(keyOf(dependent));
    if (to) deltaBases.set(to, from);
    else {
      neededBases.add(from);
      dependentPacks.add(pack);
      dependents.push(dependent);
    }
  }
  // Transitive closure: iterating a Set also visits the elements added meanwhile.
  for (const change of neededBases) if (deltaBases.has(change)) neededBases.add(deltaBases.get(change)!);
  const layouts = new Layouts(packs, manifest);
  for (const [key, share] of await neededShares(layouts, dependents, (id) => changes.has(keyOf(id))))
    if (share < NEEDED_SHARE_MIN) neededBases.delete(changes.get(key)!);
  return { neededBases, dependentPacks };
}

/**
 * For each expired base, the largest fraction of its literal bytes that any one of `dependents` references. Literal
 * bytes are those that the base stores itself, as opposed to those that it references in a base of its own.
 */
async function neededShares(
  layouts: Layouts,
  dependents: readonly RevisionId[],
  isExpired: (id: RevisionId) => boolean,
) {
  const shares = new Map<string, number>();
  for (const dependent of dependents) {
    const { steps, deltaBases, runs } = await layouts.at(dependent);
    // With a missing base, the fraction cannot be computed.
    if (runs.some(({ source }) => !source?.pack)) continue;
    let reused = steps[0]!.filter(isFromBase);
    for (const [at, deltaBase] of deltaBases.entries()) {
      if (!isExpired(deltaBase)) break;
      const step = steps[at + 1]!;
      const found = compose(reused, step);
      const share = ownBytesOf(step) === 0 ? 1 : ownBytesOf(found) / ownBytesOf(step);
      shares.set(keyOf(deltaBase), Math.max(share, shares.get(keyOf(deltaBase)) ?? 0));
      reused = found.filter(isFromBase);
      await yieldIfDue();
    }
  }
  return shares;
}

const ownBytesOf = (runs: readonly Run<unknown>[]): number => lengthOf(runs.filter((run) => !isFromBase(run)));
