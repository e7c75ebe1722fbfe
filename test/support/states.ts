import type { StateDependencies } from "../../services/read/query/state/dependencies.js";
import { RecentChanges } from "../../services/read/query/state/recent-changes.js";
import { States } from "../../services/read/query/state/states.js";
import type { Core } from "./core.js";

/** Enough of `States` for an export of the live tree. */
export function statesOf(core: Core): Pick<States, "changesIn"> {
  const recent = new RecentChanges(core.volume, core.journals, core.checkpoints, 1024 * 1024);
  const largeClaims = () => core.archive.manifests.known.manifest.claims ?? [];
  return new States({ ...core, recent, largeClaims } as unknown as StateDependencies);
}
