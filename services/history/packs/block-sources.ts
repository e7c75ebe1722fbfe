/**
 * The *sources* of a revision are where its own bytes lie, without those that it takes from a delta base. A pack's
 * directory lists them for each block of revisions. So the revisions that share stored bytes with a given one are found
 * without reading the whole table.
 */
import type { Block } from "./block.js";
import { isContentPack } from "./content-pack.js";
import { isDelta, type PackedBody, type Piece } from "./pack.js";

/** Stands for all objects and content packs. Any other source is the number of a block of contents. */
export const IN_FILES = -1;

export const sourceOf = ({ pack, block, object }: Pick<Piece, "pack" | "block" | "object">): number =>
  object || isContentPack(pack) ? IN_FILES : block;

export function sourcesOf(body: PackedBody): number[] {
  if (body === "lost") return [];
  if (!isDelta(body)) return body.flatMap((piece) => (piece.length > 0 ? sourceOf(piece) : []));
  const { pack } = body;
  return body.runs.flatMap(({ source: block, length }) =>
    block !== undefined && length > 0 ? sourceOf({ pack, block }) : [],
  );
}

/** Whether a block of revisions may have one with bytes in `sources`. An older or salvaged pack does not tell. */
export const mayUse = (block: Block, sources: ReadonlySet<number>): boolean =>
  block.sources?.some((each) => sources.has(each)) ?? true;
