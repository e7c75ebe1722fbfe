/**
 * A damaged content without a copy keeps its sound blocks, since its borrowers may need no others. This *remnant* borrows the
 * rest from a revision that no pack has. So it reads as lost, and so does each borrower that needs those bytes.
 */
import { addRun, isLent, type Run } from "../../model/loan.js";
import type { Place } from "../store/layouts.js";
import type { Soundness } from "./soundness.js";

/** `runs` with the damaged ones lent. Undefined if all are damaged, or if none is and so nothing tells which bytes are wrong. */
export async function remnantOf(runs: readonly Run<Place>[], soundness: Soundness): Promise<Run<Place>[] | undefined> {
  const remnant: Run<Place>[] = [];
  let offset = 0;
  for (const run of runs) {
    addRun(remnant, (await soundness.of({ runs: [run] })) ? run : { source: undefined, offset, length: run.length });
    offset += run.length;
  }
  return remnant.some(isLent) && !remnant.every(isLent) ? remnant : undefined;
}
