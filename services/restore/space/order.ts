/**
 * Orders the steps of a plan to need the least space. A phase is a series of deletions or of creations (`phaseOf`). Its
 * steps are ranked by their need for space, and those of one rank form a run.
 */
import type { Items } from "../../model/sequences.js";
import type { Spill } from "../../volume/spill/spill.js";
import { isFileState } from "../step.js";
import { phaseOf } from "../transactions.js";
import type { Cost } from "./cost.js";

/** Each phase has so many runs. */
export const RANKS = 3;
/** The run of the deletions with `isAhead`. Run 0 has the leading steps of a plan that create and remove nothing. */
export const AHEAD_RUN = 1;

/** Runs are carried out in the order of their numbers, and the steps of one may share a transaction. */
export interface Ranked {
  readonly run: number;
  readonly cost: Cost;
}

/**
 * Rank 0 needs no space, rank 1 deletes a file or takes no net space, and rank 2 is the rest. Directories keep their
 * order.
 */
function rankOf({ step, written, freed, kept, erased }: Cost): 0 | 1 | 2 {
  if (!phaseOf(step) || !isFileState(step.seen)) return 2;
  if (written + kept === 0) return 0;
  return written === 0 || written + kept <= freed + erased ? 1 : 2;
}

/** Returns a function that tells the run of each step, if it is called for all of them in the order of the plan. */
function runCounter(): (cost: Cost) => number {
  let phases = 0;
  let phase: string | undefined;
  return (cost) => {
    const { change } = cost.step;
    if (cost.isAhead) return AHEAD_RUN;
    if (phases === 0 && (!change || change.keepsDirectory)) return 0;
    const before = phase;
    phase = phaseOf(cost.step);
    if (phases === 0 || phase !== before) phases += 1;
    return RANKS * phases + rankOf(cost);
  };
}

const sharedInodeOf = ({ linked, freed }: Cost) => (linked && freed > 0 ? String(linked.inode) : undefined);

/** Assigns each step its run, in plan order. Among the hard links of a file, only the last to run frees its blocks. */
export async function* ranked(spill: Spill, costs: Items<Cost>): AsyncGenerator<Ranked> {
  using lastNames = spill.map<string, { readonly run: number; readonly at: number; readonly names: number }>();
  const findLastNames = async () => {
    const runOf = runCounter();
    let count = 0;
    for await (const cost of costs) {
      const own = { run: runOf(cost), at: count++, names: 0 };
      const inode = sharedInodeOf(cost);
      if (inode)
        await lastNames.update(inode, (last = own) => ({
          ...(own.run < last.run ? last : own),
          names: last.names + 1,
        }));
    }
  };
  const runOf = runCounter();
  let at = 0;
  for await (const cost of costs) {
    const inode = sharedInodeOf(cost);
    if (inode && lastNames.size === 0) await findLastNames();
    const last = inode && (await lastNames.get(inode));
    const frees = !last || (last.at === at && last.names >= cost.linked!.links);
    yield { run: runOf(cost), cost: frees ? cost : { ...cost, freed: 0 } };
    at += 1;
  }
}
