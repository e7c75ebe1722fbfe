import type { Claims } from "../../history/claims/claims.js";
import type { Manifests } from "../../history/manifest/manifests.js";
import { claimOf, isInForce } from "../../history/manifest/tree-claim.js";
import type { StopDependent } from "../../locks/client-locks/dependents.js";
import type { Fence } from "../../storage/protocol/fence.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";

/**
 * Stops an operation that depends on an ended lock, for each way to commit. A committed one that the file system
 * refuses to publish holds up no lock: it keeps its paths from changing, and every replica retries it.
 */
export const stopDependentBy =
  (fence: Fence, claims: Claims, manifests: Manifests): StopDependent =>
  async ({ operation, decidedBy }) => {
    if (decidedBy !== "claim" && decidedBy !== "manifest") return await fence.stop(operation, decidedBy);
    const { name, manifest } = await manifests.current();
    if (decidedBy === "manifest") {
      // Any swap makes the operation's own fail. It then checks its locks again.
      if (name) await manifests.update((now) => ({ ...now }));
      return undefined;
    }
    const claim = claimOf(manifest, operation);
    if (!claim) return undefined;
    const hasCommitted = await claims.hasCommitted(operation);
    await claims.finish(operation).catch((error: unknown) => {
      if (!(error instanceof UnpublishedError)) throw error;
    });
    return isInForce(claim) ? (hasCommitted ? "COMMITTED" : "STOPPED") : undefined;
  };
