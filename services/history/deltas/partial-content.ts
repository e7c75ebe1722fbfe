/**
 * When a repair finds no copy of a damaged content, it keeps the intact blocks, because deltas against that content may
 * need only those. The partial content is itself stored as a delta, in which the damaged ranges refer to a base that
 * does not exist. A read of the content then reports it as lost. A dependent delta is lost only if it needs a damaged
 * range.
 */
import { addRun, isFromBase, type Run } from "../../model/delta.js";
import type { ByteSource } from "../store/layouts.js";
import type { BlockVerifier } from "./block-verifier.js";

/**
 * Replaces the damaged runs (byte ranges) by references to the nonexistent base. Undefined if all runs are damaged.
 * Also undefined if no run fails its check, since it is then unknown which bytes are wrong.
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
