/**
 * Copies ("carries") retention policies to the target of a move, right after its commit so that the caller sees them.
 * If that fails, the manifest update that packs the move does it. Retention evaluates only packed changes, so it never
 * sees moved files without their policies.
 */
import { movesIn } from "../../model/move.js";
import type { LinkRights } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { carriedPolicies, hasPolicyBelowRoot } from "./carried-policies.js";

/**
 * The most entries in the manifest's `carriedMoves`, the list of unpacked moves whose policies are already carried. A
 * move that drops off the list has its policies carried again when it is packed, which can only lengthen retention.
 */
const NOTED_MAX = 200;

/** Carries the policies of moves in `records` that were not handled yet. For the update that packs `records`. */
export function withCarried(manifest: Manifest, records: readonly OperationRecord[]): Manifest {
  const { carriedMoves, ...others } = manifest;
  if (!carriedMoves && !hasPolicyBelowRoot(manifest.policies)) return manifest;
  const noted = new Set(carriedMoves);
  const moves = records.flatMap(({ operation, changes }) => (noted.delete(operation) ? [] : movesIn(changes)));
  const policies = carriedPolicies(manifest.policies, moves);
  return { ...others, policies, ...(noted.size > 0 && { carriedMoves: [...noted] }) };
}

/**
 * Carries the policies for the moves of a committed `record`. `managedIn` yields the paths of a tree that have
 * revisions.
 */
export async function carryPolicies(
  manifests: Manifests,
  { operation, changes }: Pick<OperationRecord, "operation" | "changes">,
  managedIn: (tree: FilePath) => AsyncIterable<FilePath>,
  mover: Pick<LinkRights, "mayAdminister"> | undefined,
): Promise<void> {
  const moves = movesIn(changes);
  if (moves.length === 0) return;
  const { policies } = (await manifests.current()).manifest;
  if (carriedPolicies(policies, moves, () => true) === policies) return;
  const born = new Set(changes.flatMap(({ path, revision }) => (revision === 1 ? path : [])));
  const unused = new Set<string>();
  const owners = new Set(policies.map(({ path }) => path));
  for (const { source, target } of mover?.mayAdminister() ? moves : [])
    if ((moves.length === 1 || owners.has(source)) && (await areAllIn(born, managedIn(target)))) unused.add(target);
  await manifests.update((now) => {
    const carried = carriedPolicies(now.policies, moves, (target) => unused.has(target));
    if (carried === now.policies) return undefined;
    // Record the move as handled. Otherwise compaction would carry its policies again, and could bring back a policy
    // that an administrator has removed meanwhile.
    const carriedMoves = [...(now.carriedMoves ?? []), operation].slice(-NOTED_MAX);
    return { ...now, policies: carried, carriedMoves };
  });
}

/** Whether all `paths` are in `known`. Also false if listing them fails. */
async function areAllIn(known: ReadonlySet<FilePath>, paths: AsyncIterable<FilePath>): Promise<boolean> {
  try {
    for await (const path of paths) if (!known.has(path)) return false;
    return true;
  } catch {
    return false;
  }
}
