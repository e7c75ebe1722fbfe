import type { Content } from "../../model/content.js";
import { isLent, keyOf, lengthOf, lostPartOf, type RevisionId, type Run } from "../../model/loan.js";
import type { FilePath } from "../../model/path.js";
import { allows } from "../../old-formats/capabilities.js";
import { isPackDamage } from "../packs/failures.js";
import { type BorrowedBody, isBorrowed, type PackedBody } from "../packs/pack.js";
import type { Throttle } from "../packs/throttle.js";
import type { AddedBody } from "../packs/writer.js";
import { type Layout, type Layouts, type Place, piecesIn } from "../store/layouts.js";
import type { Bytes, NewPack } from "../writers/new-pack.js";
import { differenceOf } from "./difference.js";
import { remnantOf } from "./remnant.js";
import { Soundness } from "./soundness.js";

/**
 * Stores a content whole from `bytes`, which compare its digest themselves, or else from a copy. Undefined stands for bytes
 * that were lost before.
 */
export type AddWhole = (content: Content, path: FilePath, bytes: Bytes | undefined) => Promise<AddedBody | "lost">;

export interface RelendingOptions {
  /** Whether a revision is about to be removed, from any pack. */
  isGoing(id: Omit<RevisionId, "operation">): boolean;
  readonly addWhole: AddWhole;
  /** Set in a repair: whether a damaged content has a copy somewhere. */
  readonly hasCopy: ((content: Content, path: FilePath) => Promise<boolean>) | undefined;
  readonly throttle: Throttle;
}

interface Offer {
  readonly lender: RevisionId;
  readonly runs: readonly Run<Place>[];
  readonly lentBytes: number;
}

/**
 * Carries contents from old packs into a new one. A content that borrows gets the lender that has most of its bytes among
 * those that stay, and the rest as its own. So a lender that goes hands its bytes to the first of its heirs, and the
 * later ones borrow from that.
 */
export class Relending {
  private before: RevisionId | undefined;
  /** In a repair: the revisions that read back from the new pack. */
  private readonly sound = new Set<string>();
  private readonly soundness: Soundness;

  constructor(
    private readonly layouts: Layouts,
    private readonly pack: NewPack,
    private readonly options: RelendingOptions,
  ) {
    this.soundness = new Soundness(layouts.packs, (sizeBytes) => options.throttle.spend(sizeBytes));
  }

  /** Call this for the revisions of each path in their order. */
  async add(id: RevisionId, content: Content, body: PackedBody): Promise<AddedBody | "lost"> {
    const { packs } = this.layouts;
    const added = isBorrowed(body)
      ? await this.addBorrower(id, content, body)
      : await this.addWhole(id, content, body === "lost" ? undefined : () => packs.read(content, body));
    this.before = id;
    return added === "lost" && body !== "lost" ? await this.addRemnant(id, content, body) : added;
  }

  private async addRemnant(id: RevisionId, content: Content, body: Exclude<PackedBody, "lost">) {
    const { layouts } = this;
    if (!this.options.hasCopy || !allows(layouts.manifest, "loans")) return "lost";
    const runs = await remnantOf((await layouts.of(body, content)).runs, this.soundness);
    return (runs && (await this.addLoan(id, content, { lender: lostPartOf(id), runs }))) ?? "lost";
  }

  /** Undefined if the bytes that it does not borrow cannot be read. */
  private async addLoan(id: RevisionId, content: Content, { lender, runs }: Omit<Offer, "lentBytes">) {
    const own = piecesIn(runs.filter((run) => !isLent(run)));
    const bytes = own && this.layouts.packs.read({ sizeBytes: lengthOf(own) }, own);
    const added = bytes && (await this.pack.addLoan(id, content, lender, runs, bytes));
    return added instanceof Error ? undefined : added;
  }

  private async addBorrower(id: RevisionId, content: Content, body: BorrowedBody): Promise<AddedBody | "lost"> {
    const { hasCopy, throttle } = this.options;
    await throttle.spend(0);
    const layout = await this.layouts.of(body);
    const offer = await this.bestOffer(id, body, layout);
    const isSound = !hasCopy || (offer && this.sound.has(keyOf(offer.lender))) || (await this.soundness.of(layout));
    // Without a copy it goes on borrowing, so that a later repair of its lender repairs it, too.
    if (offer && (isSound || !(await hasCopy?.(content, id.path)))) {
      const added = await this.addLoan(id, content, offer);
      if (added) {
        if (hasCopy && isSound) this.sound.add(keyOf(id));
        return added;
      }
    }
    const pieces = piecesIn(layout.runs);
    if (pieces) return await this.addWhole(id, content, () => this.layouts.packs.read(content, pieces));
    const { damage } = layout;
    return await this.addWhole(id, content, damage && (() => failing(damage)));
  }

  private async addWhole(id: RevisionId, content: Content, bytes: Bytes | undefined): Promise<AddedBody | "lost"> {
    const added = await this.options.addWhole(content, id.path, bytes);
    if (this.options.hasCopy && added !== "lost") this.sound.add(keyOf(id));
    return added;
  }

  /** All that are asked are older than `id`, so loans never form a cycle. Undefined if none has any of its bytes. */
  private async bestOffer(id: RevisionId, body: BorrowedBody, layout: Layout): Promise<Offer | undefined> {
    const { isGoing } = this.options;
    let best: Offer | undefined;
    const ask = async (lender: RevisionId | undefined): Promise<void> => {
      if (!lender || (best && keyOf(best.lender) === keyOf(lender))) return;
      const runs = differenceOf(layout.runs, (await this.layouts.at(lender)).runs);
      const lentBytes = lengthOf(runs.filter(isLent));
      if (lentBytes > (best?.lentBytes ?? 0)) best = { lender, runs, lentBytes };
    };
    const before = this.before?.path === id.path ? this.before : undefined;
    const isOrphan = isGoing(body.lender);
    await ask(isOrphan && before?.revision !== id.revision - 1 ? await this.keptBefore(id) : before);
    if (isOrphan && body.lender.path !== id.path) await ask(await this.keptBefore(body.lender));
    if (isOrphan || (best?.lentBytes ?? 0) < lengthOf(body.runs.filter(isLent)))
      await ask(layout.lenders.find((each) => !isGoing(each)));
    return best;
  }

  /** The newest revision of the path before this one that stays, in any pack. */
  private async keptBefore({ path, revision: limit }: RevisionId): Promise<RevisionId | undefined> {
    const { packs, manifest } = this.layouts;
    let kept: RevisionId | undefined;
    for (const pack of manifest.packs)
      try {
        let newest = 0;
        for (const { first, last, isRemoved } of await packs.ranges(pack, path)) {
          let revision = isRemoved ? 0 : Math.min(last, limit - 1);
          while (revision >= first && this.options.isGoing({ path, revision })) revision -= 1;
          if (revision >= first) newest = Math.max(newest, revision);
        }
        const found = newest > (kept?.revision ?? 0) && (await packs.find(pack, path, { revision: newest }));
        if (found) kept = { operation: found.record.operation, path, revision: newest };
      } catch (error) {
        // Another lender will do.
        if (!isPackDamage(error)) throw error;
      }
    return kept;
  }
}

// biome-ignore lint/correctness/useYield: it stands for bytes that cannot be read.
async function* failing(error: Error): AsyncGenerator<Uint8Array> {
  throw error;
}
