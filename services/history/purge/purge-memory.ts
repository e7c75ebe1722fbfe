import { drawFor } from "../../admission/call-memory.js";
import { OWN_WORK } from "../../admission/shares.js";
import { memory } from "../../memory/budget.js";
import type { Items } from "../../model/async/sequences.js";
import { SPILL_LIMITS } from "../../volume/spill/limits.js";

/** The approximate heap size of one revision. */
export const REVISION_BYTES = 420;

/** Splits `items` into arrays, each about as large as the memory limit of a spill (a disk-backed collection). */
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

/** The reservation of one purge in the memory budget. */
export class PurgeMemory implements Disposable {
  /**
   * Set when the purge begins to remove revisions. From then on it may exceed the budget instead of failing: on a
   * full volume, a second attempt could not report the copies of revisions that are already removed.
   */
  isRemoving = false;
  private readonly admitted = drawFor(OWN_WORK, "purges");
  private admittedBytes = 0;
  private readonly further = memory.draw("purges", 0);

  /** Resizes the reservation to the memory that the purge's spill uses, plus one array from `purgePartsOf`. */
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
