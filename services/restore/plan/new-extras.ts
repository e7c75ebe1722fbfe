import { hasContent } from "../../model/link.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Spill } from "../../volume/spill/spill.js";
import { blank, left, type RestorePlan, type RestoreStep } from "../step.js";
import type { Selection } from "./selection.js";

const NEW = "It was created after the plan was made, and was left as it is. Restore again to delete it.";

/**
 * For a job that applies a plan with `deleteExtra`: a step that names each file which has appeared since the dry run.
 * Nobody has agreed to its deletion, but the tree is not as it was at the point while it stays.
 */
export async function newExtras(selection: Selection, plan: RestorePlan, spill: Spill, onPath: () => void) {
  using planned = await spill.setOf(plan.steps, ({ path }) => [path]);
  const skips = { path: async ({ path }: { path: string }) => planned.has(path as FilePath), below: async () => false };
  const steps = spill.list<RestoreStep>();
  for await (const batch of selection.run(onPath, skips))
    for (const { target: path, source, found, left: why } of batch) {
      const type = found?.live?.type;
      if (source || !hasContent(type) || (await planned.has(path))) continue;
      await steps.push(left({ ...blank, path, type, action: "LEFT" }, why ?? NEW));
    }
  return steps;
}
