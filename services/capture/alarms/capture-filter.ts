import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { isWithin } from "../../model/path.js";
import { type Item, leaveOut } from "../engine/item.js";

const WHY = "would take space that the cure of an open alarm needs: restore its good state, or close the alarm";

/**
 * Keeps a capture from storing changes that the loss assessment has not seen, and files that would use up the space for
 * a restore after an alarm.
 */
export class CaptureFilter {
  /** The paths that differed during the assessed walk. The value is 1 for suspected damage. */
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

  /** For low free space: skips damaged files in `trees` from now on, and limits their other files to `leftBytes`. */
  tighten(trees: readonly string[], leftBytes: number): void {
    this.tight = { trees, leftBytes };
  }

  /** As `CaptureRequest.filter`. */
  readonly check = (item: Item): void => {
    const { path, verdict, head } = item;
    const { tight } = this;
    // The path has changed after the assessed walk. The next capture assesses and stores it.
    if (verdict === "open" && !this.has(path)) item.verdict = "same";
    const stat = item.probed?.is === "entry" ? item.probed.stat : item.walked?.stat;
    if (stat?.type !== "file" || !tight?.trees.some((tree) => isWithin(path, tree))) return;
    if (item.verdict === "open" && this.judged.get(fingerprintOf(path)) === 1) leaveOut(item, "withheld", WHY);
    // New attributes alone need no space for the content.
    const isSame = item.isMinor || (head?.mtimeNs === stat.mtimeNs && head.sizeBytes === stat.sizeBytes);
    if (verdict !== "differs" || isSame) return;
    if (stat.sizeBytes <= tight.leftBytes) tight.leftBytes -= stat.sizeBytes;
    else leaveOut(item, "withheld", WHY);
  };
}
