import { type Content, sameBytes } from "../../model/content.js";
import { inPlace, isLent, keyOf, type Loan, lengthOf, type RevisionId } from "../../model/loan.js";
import { contentAt, type OperationRecord } from "../../model/record.js";
import type { Store } from "../../storage/objects/store.js";
import { isPackDamage } from "../packs/failures.js";
import { externalOf } from "../packs/packed-change.js";
import type { AddedBody } from "../packs/writer.js";
import type { Layouts } from "../store/layouts.js";
import type { NewPack } from "../writers/new-pack.js";

/** Packs the contents of one batch that borrow. It reads only their own bytes. */
export class NewLoans {
  /** The contents of the batch that one of its others borrows from. */
  private readonly inBatch = new Map<string, Content | undefined>();

  constructor(
    private readonly store: Store,
    private readonly layouts: Layouts,
    private readonly pack: NewPack,
    records: readonly OperationRecord[],
  ) {
    const lenders = new Set<string>();
    for (const { changes } of records)
      for (const { content } of changes) {
        const loan = content && loanOf(content);
        if (loan) lenders.add(nameOf(loan.lender));
      }
    for (const { operation, changes } of lenders.size > 0 ? records : [])
      for (const change of changes)
        for (const revision of [change.revision - 1, change.revision]) {
          const name = nameOf({ operation, path: change.path, revision });
          if (lenders.has(name)) this.inBatch.set(name, contentAt(change, revision));
        }
  }

  /** Undefined for a content that has to be stored whole. */
  async add(id: RevisionId, content: Content): Promise<AddedBody | undefined> {
    const loan = loanOf(content);
    if (!loan || !(await this.hasLender(loan, "own" in content.body))) return undefined;
    const own = "own" in content.body ? [content.body.own] : this.ownInObject(content, loan);
    const added = await this.pack.addLoan(id, content, loan.lender, loan.runs, own);
    return added instanceof Error ? undefined : added;
  }

  /**
   * Whether the lender is packed with or before this batch. A damaged one counts if nothing else has the bytes: its
   * repair then repairs the borrower, too.
   */
  private async hasLender({ lender, lenderSha256 }: Loan, isNeeded: boolean): Promise<boolean> {
    const isIt = (content: Content | undefined) => content !== undefined && sameBytes(content.sha256, lenderSha256);
    if (isIt(this.inBatch.get(nameOf(lender)))) return true;
    try {
      const found = await this.layouts.find(lender);
      return isIt(found?.content) && (isNeeded || found?.body !== "lost");
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      return isNeeded;
    }
  }

  private async *ownInObject(content: Content, { runs }: Loan): AsyncGenerator<Uint8Array> {
    for (const run of inPlace(runs, "own")) if (!isLent(run)) yield* this.store.read(content, run.offset, run.length);
  }
}

/** How many bytes of contents a record is expected to bring into its pack. */
export function bytesToPack({ changes }: OperationRecord): number {
  let sizeBytes = 0;
  for (const change of changes) {
    const { content } = change;
    const loan = content && loanOf(content);
    sizeBytes +=
      (content?.sizeBytes ?? 0) - lengthOf(loan?.runs.filter(isLent) ?? []) + (externalOf(change)?.sizeBytes ?? 0);
  }
  return sizeBytes;
}

const loanOf = ({ body }: Content): Loan | undefined => ("inline" in body ? undefined : body.loan);
const nameOf = (id: RevisionId): string => `${id.operation} ${keyOf(id)}`;
