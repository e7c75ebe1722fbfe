import { Borrowing } from "../history/loans/borrowing.js";
import { compared } from "../history/loans/compared.js";
import { PackedLenders } from "../history/loans/lender.js";
import { WHOLE_BYTES_MAX } from "../history/packs/chunker.js";
import type { AddedBody } from "../history/packs/writer.js";
import type { Archive } from "../history/store/archive.js";
import { Layouts } from "../history/store/layouts.js";
import type { Bytes, NewPack } from "../history/writers/new-pack.js";
import type { Content } from "../model/content.js";
import type { RevisionId } from "../model/loan.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { digested } from "../storage/objects/store.js";
import { ignoreDamage } from "../storage/protocol/heads.js";

/** Whether a content of this size is compared with the head that it replaces. */
export const mayBorrowFrom = (head: HeadEntry | undefined, sizeBytes: number): boolean =>
  head?.type === "file" && Math.min(head.sizeBytes, sizeBytes) > WHOLE_BYTES_MAX;

/** Packs the large contents of a transaction as loans from the heads that they replace, where they have much of those. */
export class HeadLoans {
  private readonly lenders: PackedLenders;

  constructor(
    private readonly archive: Archive,
    /** Gets each lender that is no head. */
    private readonly uncertain: RevisionId[],
  ) {
    this.lenders = new PackedLenders(archive);
  }

  /** Undefined for a content that has to be stored whole. */
  async add(
    pack: NewPack,
    id: RevisionId,
    head: HeadEntry | undefined,
    content: Content,
    read: Bytes,
  ): Promise<AddedBody | undefined> {
    if (!head || !mayBorrowFrom(head, content.sizeBytes)) return undefined;
    const { archive } = this;
    const { operation, path, revision } = head;
    const lender = await this.lenders.open({ operation, path, revision }).catch(ignoreDamage);
    const found = lender && (await compared(lender, content, () => digested(read(), content, path)));
    if (!found) return undefined;
    const borrowing = await archive
      .steadily((manifest) => Borrowing.of(new Layouts(archive.packs, manifest), found.loan))
      .catch(ignoreDamage);
    const added = borrowing?.isWhole && (await borrowing.addTo(pack, id, content, found.own));
    if (!added || added instanceof Error) return undefined;
    if (borrowing.ancestor) this.uncertain.push(borrowing.ancestor);
    return added;
  }
}
