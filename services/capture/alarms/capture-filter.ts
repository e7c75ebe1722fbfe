import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { isWithin } from "../../model/paths/path.js";
import { type Item, leaveOut } from "../engine/item.js";

const WHY = "would take space that the cure of an open alarm needs: restore its good state, or close the alarm";

/**
 * Restricts what a capture stores. Before a capture, a loss assessment walks the tree to detect mass deletion or
 * damage. This filter skips the changes that the assessment has not seen. After an alarm it also skips files that would
 * use up the space needed to restore the tree.
 */
export class CaptureFilter {
  /** The paths that differed from the history during the assessment. The value is 1 for suspected damage, else 0. */
  private readonly judged = new Fingerprints();
  private tight: { readonly trees: readonly string[]; leftBytes: number } | undefined;

  get size(): number {
    return this.judged.size;
  }

  add(path: string, isDamage = false): void {
    this.judged.set(fingerprintOf(path), Number(isDamage));
  }

  has(path: string): boolean {
    return this.judged.isFull || this.judged.has(fingerprintOf(path));
  }

  /**
   * Call this when free space is low. From then on, damaged files in `trees` are skipped, and the other files in
   * `trees` are stored only up to a total of `leftBytes`.
   */
  tighten(trees: readonly string[], leftBytes: number): void {
    this.tight = { trees, leftBytes };
  }

  /** The callback for `CaptureRequest.filter`. It skips an item by changing the item's verdict. */
  readonly check = (item: Item): void => {
    const { path, verdict, head } = item;
    const { tight } = this;
    // The item may differ from its history (verdict "open"), but did not differ during the assessment. So the change is
    // newer, and was not checked for damage. Treat the item as unchanged: the next capture will assess and store it.
    if (verdict === "open" && !this.has(path)) item.verdict = "same";
    const stat = item.probed?.is === "entry" ? item.probed.stat : item.walked?.stat;
    if (stat?.type !== "file" || !tight?.trees.some((tree) => isWithin(path, tree))) return;
    if (item.verdict === "open" && this.judged.get(fingerprintOf(path)) === 1) leaveOut(item, "withheld", WHY);
    // If only the attributes have changed, no content is stored, so the file does not count against `leftBytes`.
    const isSame = item.isMinor || (head?.mtimeNs === stat.mtimeNs && head.sizeBytes === stat.sizeBytes);
    if (verdict !== "differs" || isSame) return;
    if (stat.sizeBytes <= tight.leftBytes) tight.leftBytes -= stat.sizeBytes;
    else leaveOut(item, "withheld", WHY);
  };
}
