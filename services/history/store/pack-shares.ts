/**
 * Computes how much of a pack's size on disk is due to each change. A change's content consists of "pieces", which are
 * byte ranges in compressed blocks. With deduplication, several pieces can cover the same bytes.
 */

import { yieldIfDue } from "../../model/async/event-loop.js";
import type { ListedPack } from "../manifest/manifest.js";
import { CONTENTS_BYTES_MAX } from "../packs/block.js";
import { isContentPack } from "../packs/content-pack.js";
import { isDelta, type PackedBody, type PackedChange, type Piece } from "../packs/pack.js";
import type { Packs } from "../packs/packs.js";
import { SharedBytes } from "./shared-bytes.js";

/**
 * The *source* of a piece, and its offset there. A source is a block of a listed pack, by its number, or a whole object or
 * content pack, by its name.
 */
export function locationOf(piece: Omit<Piece, "length">): [source: number | string, offset: number] {
  const { pack, block, object, offset } = piece;
  return isContentPack(pack) ? [pack.name, block * CONTENTS_BYTES_MAX + offset] : [object ?? block, offset];
}

/** The pieces of one pack, by source. Its other bytes, such as its tables, belong to all its changes in equal parts. */
export class PackShares<User> {
  readonly sources = new Map<number | string, SharedBytes<User>>();
  /** The sizes of the sources that are files. */
  private readonly files = new Map<string, number>();

  constructor(
    private readonly pack: ListedPack,
    private readonly blocks: readonly { readonly length: number }[],
  ) {}

  /** Adds the bytes that a body has itself, without those of its delta base. */
  add(body: PackedBody, user: User): void {
    if (body === "lost") return;
    if (!isDelta(body)) for (const piece of body) this.addPiece(piece, user);
    else
      for (const { source: block, offset, length } of body.runs)
        if (block !== undefined) this.addPiece({ pack: body.pack, block, offset, length }, user);
  }

  /** The space that a source takes. */
  bytesOf(source: number | string): number {
    return (typeof source === "string" ? this.files.get(source) : this.blocks[source]?.length) ?? 0;
  }

  /** Call it only after all bodies were added. */
  get restBytes(): number {
    let rest = this.pack.sizeBytes;
    for (const source of this.sources.keys()) if (typeof source === "number") rest -= this.bytesOf(source);
    return rest;
  }

  private addPiece(piece: Piece, user: User): void {
    const { pack, object, length } = piece;
    if (length === 0) return;
    const [source, offset] = locationOf(piece);
    if (typeof source === "string") this.files.set(source, object ? length : pack.sizeBytes);
    const shared = this.sources.get(source) ?? new SharedBytes<User>();
    this.sources.set(source, shared);
    shared.add(offset, length, user);
  }
}

/**
 * Attributes all stored bytes of a pack to its changes. `ownerOf` is called once per change, and returns the owner to
 * charge, or undefined for none.
 */
export async function sharesOf<Owner>(
  packs: Packs,
  pack: ListedPack,
  ownerOf: (change: PackedChange) => Owner | undefined,
  signal: AbortSignal,
): Promise<Map<Owner, number>> {
  const pieces = new PackShares<number>(pack, (await packs.file(pack)).blocks);
  const owners: (Owner | undefined)[] = [];
  for await (const path of packs.paths(pack))
    for (const change of path.changes) {
      await yieldIfDue();
      signal.throwIfAborted();
      owners.push(ownerOf(change));
      for (const body of [change.body, change.externalBody]) pieces.add(body, owners.length - 1);
    }
  const shares = new Map<Owner, number>();
  const charge = (change: number, bytes: number): void => {
    const owner = owners[change];
    if (owner !== undefined) shares.set(owner, (shares.get(owner) ?? 0) + bytes);
  };
  const changeBytes = pieces.restBytes / owners.length;
  for (const change of owners.keys()) charge(change, changeBytes);
  for (const [source, shared] of pieces.sources) shared.divide(pieces.bytesOf(source), charge);
  return shares;
}
