import { randomBytes } from "node:crypto";
import type { RevisionId } from "../../model/delta.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";

/**
 * The packed revisions whose records one verification has read, so that it need not look them up again, as delta bases
 * and as heads. One that finds no room in the table is looked up. The fingerprints have a salt that is new in each run.
 * So among a million, a lost revision passes for a seen one with a chance of 1 in 4 billion, and only in that run.
 */
export class SeenRevisions {
  private readonly salt = randomBytes(6).toString("base64");
  /** Twice the number of bytes that are known to read, plus 1 if a capture made the revision. */
  private readonly table = new Fingerprints();

  /** `soundBytes` is the size of its content if all of that reads, and otherwise 0. */
  add(id: RevisionId, isCaptured: boolean, soundBytes: number): void {
    this.table.set(this.keyOf(id), 2 * soundBytes + Number(isCaptured));
  }

  /** Undefined if the revision was not seen. */
  recordOf(id: RevisionId): { isCaptured: boolean } | undefined {
    const value = this.table.get(this.keyOf(id));
    return value === undefined ? undefined : { isCaptured: value % 2 === 1 };
  }

  /** How many bytes at the beginning of the revision are known to read. */
  soundBytesOf(id: RevisionId): number {
    return Math.floor((this.table.get(this.keyOf(id)) ?? 0) / 2);
  }

  private keyOf({ operation, path, revision }: RevisionId): number {
    return fingerprintOf(`${this.salt} ${operation} ${revision} ${path}`);
  }
}
