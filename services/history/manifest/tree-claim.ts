/**
 * A large transaction "claims" whole trees in the manifest. After its commit it is "published": a stored plan of
 * renames moves its files into the live tree. An ordinary writer instead takes a "baton", an ownership file for one
 * path. A path without a baton is "cold".
 */

import { z } from "zod";
import { isOperationId, type OperationId } from "../../model/operation.js";
import { isWithin } from "../../model/paths/path.js";

const whole = z.number().int().nonnegative();

/** How many pages (files) the plan has for each of its phases (claims/work-dir.ts). */
export const Pages = z.object({ clear: whole, put: whole, gone: whole, times: whole.default(0), rights: whole });
export type Pages = z.infer<typeof Pages>;

/**
 * The entry of a large transaction in the manifest (docs/internals/large-transactions.md). Each change of state is a
 * compare-and-swap of the manifest.
 *
 *     staging ──▶ committed ──▶ published ──▶ (removed)
 *        └──────▶ stopped ───────────────────▶ (removed)
 *
 *   staging     No cold path of its trees changes. A writer that makes a baton there stops the transaction first.
 *   committed   Its packs are live. A writer that makes a baton there publishes the transaction first.
 *   published   The live paths show it, durably. Redis is not updated yet.
 *   stopped     It can never commit. Its files have yet to be removed.
 */
export const TreeClaim = z.object({
  operation: z.custom<OperationId>((id) => typeof id === "string" && isOperationId(id)),
  trees: z.array(z.string()).readonly(),
  state: z.enum(["staging", "committed", "published", "stopped"]),
  /** Set from the commit on. */
  pages: Pages.optional(),
});
export type TreeClaim = z.infer<typeof TreeClaim>;

interface Claiming {
  readonly claims?: readonly TreeClaim[] | undefined;
}

/** Whether the claim keeps others from its trees. */
export const isInForce = ({ state }: TreeClaim): boolean => state === "staging" || state === "committed";

export const claimOf = ({ claims }: Claiming, operation: string): TreeClaim | undefined =>
  claims?.find((claim) => claim.operation === operation);

export const claimAt = ({ claims }: Claiming, path: string, passed?: ReadonlySet<string>): TreeClaim | undefined =>
  claims?.find(
    (claim) => isInForce(claim) && !passed?.has(claim.operation) && claim.trees.some((tree) => isWithin(path, tree)),
  );

export const isClaimed = (manifest: Claiming, path: string): boolean => claimAt(manifest, path) !== undefined;

export const isPackOf = (operation: OperationId, pack: string): boolean => pack.includes(`.${operation}.`);

/**
 * Whether a file of `history/packs/` belongs to a transaction that has not committed. Such a pack may be deleted
 * although no other file has its changes.
 */
export function isUncommitted(manifest: Claiming, pack: string): boolean {
  const state = claimOf(manifest, pack.split(".").slice(1, 3).join("."))?.state;
  return state === "staging" || state === "stopped";
}

/**
 * Replaces the claim of `operation` by `next`, or removes the claim.
 *
 * A new claim may overlap an old one whose publication is stuck on a file system error. Readers, and writers of older
 * versions, see only the first claim that covers a path. So `next` is put first, where the stuck claim cannot hide it.
 */
export function withClaim<Manifest extends Claiming>(
  manifest: Manifest,
  operation: OperationId,
  next?: TreeClaim,
): Manifest {
  const claims = [...(next ? [next] : []), ...(manifest.claims ?? []).filter((claim) => claim.operation !== operation)];
  return { ...manifest, claims: claims.length > 0 ? claims : undefined };
}
