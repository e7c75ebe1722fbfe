import type { Download } from "@safefile/client";
import { hasChosenOwner, type Uncopied, withoutZeros } from "@safefile/client/internal/sync/uncopied";
import type { Rights } from "./entry.js";

/** Counts the entries whose local copies lack an attribute or their owner. */
export class Losses {
  /**
   * Counts of entries, grouped by mode and ownership. The groups are compared with the volume's default ownership
   * (`defaults`) only at the end, because that is not known before the first download.
   */
  readonly #groups = new Map<string, Rights & { count: number }>();

  /** A replica up to version 0.4.0 sends no `defaults`. Lost owners and SELinux labels are then not counted. */
  constructor(public defaults?: Download["defaultOwnership"]) {}

  add({ mode, isStripped = false, ownership }: Rights): this {
    const key = `${mode} ${isStripped} ${ownership?.uid} ${ownership?.gid} ${ownership?.selinuxType}`;
    const group = this.#groups.get(key) ?? { mode, isStripped, ownership, count: 0 };
    group.count += 1;
    this.#groups.set(key, group);
    return this;
  }

  get counts(): Uncopied {
    const { defaults } = this;
    const counts = { attributesNotCopied: 0, ownersNotCopied: 0 };
    for (const { mode, isStripped, ownership = {}, count } of this.#groups.values()) {
      const hasOwnLabel = defaults && ownership.selinuxType && ownership.selinuxType !== defaults.selinuxType;
      if (isStripped || hasOwnLabel) counts.attributesNotCopied += count;
      if (defaults && hasChosenOwner(ownership, mode, defaults)) counts.ownersNotCopied += count;
    }
    return withoutZeros(counts);
  }
}
