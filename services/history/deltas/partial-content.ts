/**
 * A damaged content without a copy keeps its sound blocks, since its borrowers may need no others. This *remnant* borrows the
 * rest from a revision that no pack has. So it reads as lost, and so does each borrower that needs those bytes.
 */
import { addRun, isFromBase, type Run } from "../../model/delta.js";
import type { ByteSource } from "../store/layouts.js";
import type { BlockVerifier } from "./block-verifier.js";

/** `runs` with the damaged ones lent. Undefined if all are damaged, or if none is and so nothing tells which bytes are wrong. */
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
