/**
 * When a repair finds no copy of a damaged content, it keeps the intact blocks, which may be all that dependent deltas
 * need. This partial content is stored as a delta whose damaged ranges refer to a nonexistent base. So it reads as
 * lost, and so do exactly the dependents that need those ranges.
 */
import { addRun, isFromBase, type Run } from "../../model/delta.js";
import type { ByteSource } from "../store/layouts.js";
import type { BlockVerifier } from "./block-verifier.js";

/**
 * Replaces the damaged runs by references to the base. Undefined if all runs are damaged, or if none is, so that the
 * damage cannot be located.
 */
export async function partialContentOf(
  runs: readonly Run<ByteSource>[],
  verifier: BlockVerifier,
): Promise<Run<ByteSource>[] | undefined> {
  const partialContent: Run<ByteSource>[] = [];
  let offset = 0;
  for (const run of runs) {
    addRun(
      partialContent,
      (await verifier.of({ runs: [run] })) ? run : { source: undefined, offset, length: run.length },
    );
    offset += run.length;
  }
  return partialContent.some(isFromBase) && !partialContent.every(isFromBase) ? partialContent : undefined;
}
