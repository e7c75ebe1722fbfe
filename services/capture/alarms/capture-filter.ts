import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { isWithin } from "../../model/paths/path.js";
import { looksAlike } from "../../volume/unchanged.js";
import { type Item, leaveOut } from "../engine/item.js";

const WHY = "would take space that the cure of an open alarm needs: restore its good state, or close the alarm";

/** An even hash of the state in which a walk has found an entry. */
function stateOf({ walked }: Item): number {
  const stat = walked?.stat;
  return fingerprintOf(stat ? `${stat.inode} ${stat.ctimeNs} ${stat.sizeBytes}` : `${!walked}`) & 0x7fff_fffe;
}

/**
 * Restricts what a capture stores. Before a capture, a loss assessment walks the tree to detect mass deletion or
 * damage. This filter skips the paths that did not differ at that time. After an alarm it also skips files that would
 * use up the space needed to restore the tree.
 */
export class CaptureFilter {
  /** The paths that differed from the history in the assessment, with `stateOf`. An odd value means damage. */
  private readonly judged = new Fingerprints();
  private tight: { readonly trees: readonly string[]; leftBytes: number } | undefined;

  get size(): number {
    return this.judged.size;
  }

  add(item: Item): void {
    this.judged.set(fingerprintOf(item.path), stateOf(item));
  }

  addDamage(path: string): void {
    const key = fingerprintOf(path);
    this.judged.set(key, (this.judged.get(key) ?? 0) | 1);
  }

  /** Whether the assessment has seen the entry in this state. True for the paths that have not fitted the table. */
  hasAssessed(item: Item): boolean {
    const value = this.judged.get(fingerprintOf(item.path));
    return value === undefined ? this.judged.isFull : (value & ~1) === stateOf(item);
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
    if (item.verdict === "open" && (this.judged.get(fingerprintOf(path)) ?? 0) & 1) leaveOut(item, "withheld", WHY);
    // If only the attributes have changed, no content is stored, so the file does not count against `leftBytes`.
    const isSame = item.isMinor || looksAlike(head, stat);
    if (verdict !== "differs" || isSame) return;
    if (stat.sizeBytes <= tight.leftBytes) tight.leftBytes -= stat.sizeBytes;
    else leaveOut(item, "withheld", WHY);
  };
}
