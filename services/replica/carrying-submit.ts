import type { Manifests } from "../history/manifest/manifests.js";
import { carryPolicies } from "../history/retention/policy-moves.js";
import type { ManagedPaths } from "../past/managed-paths.js";
import type { Submit } from "../write/pipeline/submit.js";

/**
 * Wraps `submit`, the function that executes a change. After a move, the wrapper transfers the retention policies of
 * the moved paths to their new names. It does so before the caller gets its answer.
 */
export const carryingPolicies =
  (submit: Submit, manifests: Manifests, managed: Pick<ManagedPaths, "within">): Submit =>
  async (wanted, onBegin) => {
    const finished = await submit(wanted, onBegin);
    const { record, replayed } = finished.receipt;
    // Ignore a failure: the move has committed, and the next compaction transfers the policies instead. Large
    // transactions are skipped here, since they transfer policies in their own commit.
    if (record && !record.large && !replayed)
      await carryPolicies(manifests, record, (tree) => managed.within(tree), wanted.linkRights).catch(() => undefined);
    return finished;
  };
