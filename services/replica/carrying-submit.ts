import type { Manifests } from "../history/manifest/manifests.js";
import { carryPolicies } from "../history/retention/policy-moves.js";
import type { ManagedPaths } from "../past/managed-paths.js";
import type { Submit } from "../write/pipeline/submit.js";

/** Wraps `submit`, so that retention policies have gone along with a move when its caller is answered. */
export const carryingPolicies =
  (submit: Submit, manifests: Manifests, managed: Pick<ManagedPaths, "within">): Submit =>
  async (wanted, onBegin) => {
    const finished = await submit(wanted, onBegin);
    const { record, replayed } = finished.receipt;
    // The move has committed, whatever fails here. Compaction then carries the policies.
    // A large transaction carries them in its commit.
    if (record && !record.large && !replayed)
      await carryPolicies(manifests, record, (tree) => managed.within(tree), wanted.linkRights).catch(() => undefined);
    return finished;
  };
