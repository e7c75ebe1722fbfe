/** Helpers for the changes in a pack. The bytes of a packed content are a list of "pieces": byte ranges in blocks. */

import type { Content } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import { isDelta, isSamePack, type PackedBody, type PackedChange, type PackRef, type Piece } from "./pack.js";

/**
 * The most pieces or runs that a content remembers, since no cache accounts for that memory. Those of a larger content
 * are looked up again, which is negligible next to reading its data.
 */
const PIECES_KEPT_MAX = 8;

type SeenBody = Exclude<PackedBody, "lost">;

/**
 * The property of `body.packed` in which `recordOf` leaves the location of the bytes. It is not enumerable, so that a
 * revision compares equal whichever pack it came from. A WeakMap would get an entry for each file of a tree, and V8
 * stops the thread while it rehashes or collects such a map.
 */
const SEEN = Symbol("body");

/** Where the bytes of a content lay when its record was read, if that is known. The pack may have been replaced since. */
export const bodySeenOf = ({ body }: Content): SeenBody | undefined =>
  "object" in body && body.packed ? Reflect.get(body.packed, SEEN) : undefined;

/** Whether `packs` are still those in which a body was seen. */
export function isListedIn({ packs }: { readonly packs: readonly PackRef[] }, body: SeenBody): boolean {
  const isListed = ({ pack }: Pick<Piece, "pack">): boolean => packs.some((each) => isSamePack(each, pack));
  return isDelta(body) ? isListed(body) : body.every(isListed);
}

/** The only change in a packed record. A pack stores each change of an operation as a separate record. */
export const changeIn = ({ record }: { readonly record: OperationRecord }): PathChange =>
  record.changes[0] as PathChange;

export const externalOf = ({ external }: PathChange): Content | undefined =>
  external?.deleted === false ? external.content : undefined;

/** The record of a packed change. Each content gets a `body` that tells the content store to read it from the packs. */
export function recordOf({ record, body: own, externalBody }: PackedChange): OperationRecord {
  const change = changeIn({ record });
  const { path, revision, content, external } = change;
  const placed = (of: Content, pieces: PackedBody): Content => {
    const packed = { path, revision };
    if (pieces !== "lost" && (isDelta(pieces) ? pieces.runs : pieces).length <= PIECES_KEPT_MAX)
      Object.defineProperty(packed, SEEN, { value: pieces });
    return { ...of, body: { object: `${record.operation}.0`, packed } };
  };
  const found =
    external?.deleted === false ? { ...external, content: placed(external.content, externalBody) } : external;
  return { ...record, changes: [{ ...change, content: content && placed(content, own), external: found }] };
}

/** Sorts ranges of revisions, and joins neighbours that are alike. */
export function joinRanges<T extends { readonly first: number; readonly last: number }>(
  ranges: readonly T[],
  isAlike: (left: T, right: T) => boolean,
): T[] {
  const all: T[] = [];
  for (const range of ranges.toSorted((left, right) => left.first - right.first)) {
    const before = all.at(-1);
    if (before && before.last + 1 === range.first && isAlike(before, range))
      all[all.length - 1] = { ...before, last: range.last };
    else all.push(range);
  }
  return all;
}

/** A revision that has a content. */
export interface RevisionContent {
  readonly path: FilePath;
  readonly revision: number;
  readonly content: Content;
}

export const heldBy = ({ path, revision, content, external }: PathChange): RevisionContent[] => [
  ...(external?.deleted === false ? [{ path, revision: revision - 1, content: external.content }] : []),
  ...(content ? [{ path, revision, content }] : []),
];

export function heldIn({
  record,
  body,
  externalBody,
}: PackedChange): (RevisionContent & { readonly body: PackedBody })[] {
  return record.changes.flatMap((change) =>
    heldBy(change).map((held) => ({ ...held, body: held.revision === change.revision ? body : externalBody })),
  );
}
