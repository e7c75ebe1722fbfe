import { ManagedPaths } from "../../services/past/managed-paths.js";
import { PastTree } from "../../services/past/past-tree.js";
import { Timeline } from "../../services/read/query/timeline.js";
import { Selection } from "../../services/restore/plan/selection.js";
import type { RestoreRequest } from "../../services/restore/request.js";
import type { World } from "../support/core.js";

type Core = Awaited<ReturnType<World["core"]>>;

/** The selection of a restore in place, on the parts of a replica in the test's process. */
export function selectionOf(core: Core, request: Omit<RestoreRequest, "overwrite">): Selection {
  const { volume, files, listing, revisions } = core;
  const managed = new ManagedPaths(core.index, core.tails, revisions);
  const parts = {
    archive: core.archive,
    journals: core.journals,
    volume,
    files,
    listing,
    revisions,
    managed,
    timeline: new Timeline(revisions),
  };
  return new Selection(new PastTree(parts, { timeMs: request.asOfMs, askedMs: Date.now() }, true), request);
}
