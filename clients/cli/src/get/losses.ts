import type { Download } from "@safefile/client";
import { hasChosenOwner, type Uncopied, withoutZeros } from "@safefile/client/internal/sync/uncopied";
import type { Rights } from "./entry.js";

/**
 * Counts the entries for which `get` could not reproduce the owner, or an attribute such as an ACL. An owner or SELinux
 * label counts as lost only if it differs from the volume's default (`defaults`).
 */
export class Losses {
  /**
   * The number of entries for each combination of mode and ownership. `add` cannot yet decide what is lost, because
   * `defaults` arrives only with the first download. So `counts` decides that at the end, per group.
   */
  readonly #groups = new Map<string, Rights & { count: number }>();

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
