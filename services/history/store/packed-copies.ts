import type { RevisionId } from "../../model/delta.js";
import type { PackRef, Piece } from "../packs/pack.js";
import { HOPS_MAX, lookUpPieces, type Step } from "./layouts.js";
import { decoder, type LocatedChange, type TreeReader } from "./tree-reader.js";

/** Where all that a read of a revision needs lies in the packs. Such a revision is whole, and not `isScattered`. */
export interface PackedCopy {
  readonly sizeBytes: number;
  readonly pieces: readonly Piece[];
  /** The revision and its delta bases, each with the pack that has its record. */
  readonly records: readonly PackedRecord[];
}

interface PackedRecord {
  readonly id: RevisionId;
  readonly pack: PackRef;
}

export interface ChangeWithCopy extends LocatedChange {
  /** Undefined for all that is rare or damaged. `Layouts` then finds the bytes, or the error. */
  copy: PackedCopy | undefined;
}

/** `TreeReader.changes`, which also follows the delta chain of each change. */
export function changesWithCopies(reader: TreeReader, ids: readonly (RevisionId | undefined)[]) {
  const decode = decoder();
  const begun = new Map<number, { found: ChangeWithCopy; records: PackedRecord[]; steps: Step[] }>();
  return reader.map(ids, (id, lookup, at): ChangeWithCopy | undefined => {
    if (!id) return undefined;
    if (!begun.has(at)) {
      const stored = lookup.find(id);
      const located = decode(stored);
      if (!stored || !located) return undefined;
      const { record, change, body, generation } = located;
      const found = { record, change, body, generation, copy: undefined };
      begun.set(at, { found, records: [{ id, pack: stored.pack }], steps: [] });
    }
    const { found, records, steps } = begun.get(at)!;
    const pieces = lookUpPieces(lookup, found.body, (base, pack) => records.push({ id: base, pack }), steps);
    begun.delete(at);
    const sizeBytes = found.change.content?.sizeBytes;
    if (pieces && pieces.length <= HOPS_MAX && pieces.reduce((sum, { length }) => sum + length, 0) === sizeBytes)
      found.copy = { sizeBytes, pieces, records };
    return found;
  });
}
