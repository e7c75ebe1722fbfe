import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { type Block, BlockKind } from "./block.js";
import { operationMarkerOf } from "./entries.js";
import { keysOf } from "./key-order.js";
import type { PackRef } from "./pack.js";
import type { PackFile } from "./pack-file.js";
import { StoredChange } from "./stored-change.js";
import { blocksWith, type KeyRange, valuesInBlock } from "./table.js";

/** A change of `path`, by a revision that it has recorded, by the operation that made it, or by both. */
export interface WantedChange {
  readonly path: FilePath;
  readonly revision?: number | undefined;
  readonly operation?: OperationId | undefined;
}

/** The search for one change in the revision table of a pack. */
export class ChangeSearch {
  /** The blocks that may have the change, the likeliest first. */
  readonly blocks: readonly Block[];
  private readonly keys: KeyRange;

  constructor(
    file: PackFile,
    readonly wanted: WantedChange,
  ) {
    const { path, revision } = wanted;
    // A revision that an external program made is stored in the entry of the next revision, so search that key too.
    this.keys =
      revision === undefined
        ? keysOf(file.order, path, 1)
        : keysOf(file.order, path, Math.max(1, revision), revision + 1);
    const blocks = blocksWith(file.blocksOf(BlockKind.revisions), this.keys);
    this.blocks = revision === undefined ? blocks.reverse() : blocks;
  }

  /** Searches the raw bytes of one of `blocks`. */
  in(raw: Buffer, pack: PackRef): StoredChange | undefined {
    const { revision, operation } = this.wanted;
    const values = valuesInBlock(raw, this.keys);
    const marker = operation && values.length > 2 && operationMarkerOf(operation);
    for (const value of values) {
      if (marker && !value.includes(marker)) continue;
      const found = new StoredChange(value, pack);
      if (revision !== undefined && !found.hasMade(revision)) continue;
      if (operation === undefined || found.operation === operation) return found;
    }
    return undefined;
  }
}
