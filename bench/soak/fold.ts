import { createHash } from "node:crypto";
import type { Reported } from "./reported.js";

const MODULUS = 1n << 128n;

/**
 * A set of revisions, stored as their number and the sum of their hashes. So it does not grow, and the order of
 * additions does not matter. This allows to compare a whole history with everything that was acknowledged.
 */
export class Fold {
  constructor(
    public count = 0,
    public sum = 0n,
  ) {}

  add({ path, revision, id, sha256 }: Reported): void {
    const digest = createHash("sha256").update(`${path}\n${revision}\n${id}\n${sha256}`).digest("hex");
    this.merge({ count: 1, sum: BigInt(`0x${digest.slice(0, 32)}`) });
  }

  merge({ count, sum }: Pick<Fold, "count" | "sum">): void {
    this.count += count;
    this.sum = (this.sum + sum) % MODULUS;
  }

  equals({ count, sum }: Pick<Fold, "count" | "sum">): boolean {
    return this.count === count && this.sum === sum;
  }
}
