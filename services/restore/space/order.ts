/**
 * Orders the steps of a restore plan so that it needs the least space. A *phase* is a consecutive series of deletions,
 * or of creations. Within a phase, each step gets a *rank* by how much space it needs, and low ranks go first. The
 * steps with the same phase and rank form a *run*.
 */
import type { Items } from "../../model/async/sequences.js";
import type { Spill } from "../../volume/spill/spill.js";
import { isFileState } from "../step.js";
import { phaseOf } from "../transactions.js";
import type { Cost } from "./cost.js";

/** The number of ranks, and so of runs in each phase. */
export const RANKS = 3;
/**
 * The index of a special run that precedes all phases. It deletes the files that `--make-room` discards early to free
 * space (`Cost.isAhead`). Only run 0 comes before it, with the plan's leading steps that neither create nor remove
 * anything.
 */
export const AHEAD_RUN = 1;

/**
 * A step's cost with the number of its run. Runs execute in ascending order. The steps of a run may share a
 * transaction.
 */
export interface RankedCost {
  readonly run: number;
  readonly cost: Cost;
}

/**
 * A step takes space for its new file (`written`), and for a backup of the old file if the history lacks that (`kept`).
 * Rank 0: the step takes none. Rank 1: it takes space only for the backup, as a deletion may, or it frees at least as
 * much as it takes. Rank 2: all others. Directories always get rank 2, which preserves their order.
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

/**
 * Yields each step's cost with its run number, in plan order. A file with several hard links is freed only when its
 * last link is removed. So `freed` is set to 0 for every link but the one whose step executes last.
 */
export async function* ranked(spill: Spill, costs: Items<Cost>): AsyncGenerator<RankedCost> {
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
