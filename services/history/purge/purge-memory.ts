import { drawFor } from "../../access/call-memory.js";
import { OWN_WORK } from "../../access/shares.js";
import { memory } from "../../memory/budget.js";
import type { Items } from "../../model/sequences.js";
import { SPILL_LIMITS } from "../../volume/spill/limits.js";

/** About what a revision takes as an object. */
export const REVISION_BYTES = 420;

/** Cuts `items` into parts for the steps that need arrays. A part takes about as much memory as a spill. */
export async function* purgePartsOf<Item>(items: Items<Item>, revisionsOf = (_: Item) => 1): AsyncGenerator<Item[]> {
  const part: Item[] = [];
  let sizeBytes = 0;
  for await (const item of items) {
    part.push(item);
    sizeBytes += REVISION_BYTES * revisionsOf(item);
    if (sizeBytes < SPILL_LIMITS.residentBytes) continue;
    yield part.splice(0);
    sizeBytes = 0;
  }
  if (part.length > 0) yield part;
}

/** What one purge draws from the budget. */
export class PurgeMemory implements Disposable {
  /** Once it removes revisions, a purge is not refused: another attempt could no longer find their copies. */
  isRemoving = false;
  private readonly admitted = drawFor(OWN_WORK, "purges");
  private admittedBytes = 0;
  private readonly further = memory.draw("purges", 0);

  /** For the purge's spill. One part counts, too. */
  readonly onHeld = (spillBytes: number): void => {
    const heldBytes = spillBytes + Math.min(spillBytes, SPILL_LIMITS.residentBytes);
    if (!this.isRemoving) {
      this.admitted.resize(heldBytes);
      this.admittedBytes = heldBytes;
    }
    this.further.resize(Math.max(0, heldBytes - this.admittedBytes));
  };

  [Symbol.dispose](): void {
    this.admitted[Symbol.dispose]();
    this.further[Symbol.dispose]();
  }
}
