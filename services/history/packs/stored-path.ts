import type { FilePath } from "../../model/paths/path.js";
import { decodePath } from "./entries.js";
import type { PackedChange, PackedPath, PackRef } from "./pack.js";
import { StoredChange } from "./stored-change.js";

/** The still encoded table entries of one path in a pack. Decoding is deferred, since it multiplies their memory. */
export class StoredPath {
  constructor(
    private readonly pack: PackRef,
    private readonly head: Buffer | undefined,
    /** Oldest first. */
    private readonly values: readonly Buffer[],
    /** False if a block with entries of the path was skipped. */
    private readonly isWhole: boolean,
  ) {}

  get path(): FilePath {
    return (this.head ? decodePath(this.head) : this.decode()).path;
  }

  /** Oldest first. Each use reads them anew. */
  get changes(): StoredChange[] {
    return this.values.map((value) => new StoredChange(value, this.pack));
  }

  /** The change that made `revision`. Decodes from the newest change, and stops on reaching that number. */
  changeAt(revision: number): PackedChange | undefined {
    for (let at = this.values.length - 1; at >= 0; at--) {
      const found = new StoredChange(this.values[at]!, this.pack);
      if (found.revision <= revision) return found.revision === revision ? found.decode() : undefined;
    }
    return undefined;
  }

  decode(): PackedPath {
    const head = this.head && decodePath(this.head);
    const changes = this.values.map((value) => new StoredChange(value, this.pack).decode()).reverse();
    const { path } = head ?? changes[0]!.record.changes[0]!;
    return { path, ranges: head && this.isWhole ? head.ranges : [], changes };
  }
}
