/**
 * Decides which contents compaction stores as deltas when it packs a batch of journal records. A journal has two kinds
 * of deltas. An "inline" delta has only its new (literal) bytes, inside the record. The other kind has the whole
 * content in an object file, and the record says which ranges equal the base.
 */

import { type Content, sameBytes } from "../../model/content.js";
import { type Delta, inPlace, isFromBase, keyOf, lengthOf, type RevisionId } from "../../model/delta.js";
import { changeOf, contentAt, type OperationRecord } from "../../model/record.js";
import type { HistoryDependencies } from "../dependencies.js";
import { WHOLE_BYTES_MAX } from "../packs/chunker.js";
import { isPackDamage } from "../packs/failures.js";
import { heldBy } from "../packs/packed-change.js";
import type { Throttle } from "../packs/throttle.js";
import type { AddedBody } from "../packs/writer.js";
import type { Layouts } from "../store/layouts.js";
import type { Bytes, NewPack } from "../writers/new-pack.js";
import { computeDelta } from "./computed-delta.js";
import { type DeltaBase, PackedDeltaBases, unpackedDeltaBase } from "./delta-base.js";
import { type OwnBytes, PendingDelta } from "./pending-delta.js";

/**
 * Up to this size, no delta is computed against a version that the same pack stores whole. The pack places such
 * versions next to each other, and compression then saves more than a delta would.
 */
const CHUNKED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * The content that was last added to the pack, as a candidate base for the path's next revision. Inline deltas are not
 * candidates.
 */
interface Last {
  readonly id: RevisionId;
  readonly content: Content;
  readonly isWhole: boolean;
}

/** Packs contents of one batch as deltas: those journaled as deltas, and those similar to the previous revision. */
export class NewDeltas {
  /** The contents in this batch that a delta in this batch uses as its base. */
  private readonly inBatch = new Map<string, Content | undefined>();
  private readonly deltaBases: PackedDeltaBases;
  private last: Last | undefined;
  /**
   * The base of the current path's first inline delta. `packedBefore` tries it first, when this batch has no earlier
   * content of the path to compare with.
   */
  private firstBase: { readonly path: string; readonly deltaBase: RevisionId } | undefined;

  constructor(
    private readonly dependencies: Pick<HistoryDependencies, "archive" | "store">,
    private readonly layouts: Layouts,
    private readonly pack: NewPack,
    records: readonly OperationRecord[],
    /** Set on a full volume: no new deltas are computed, and no bytes are copied to shorten a delta chain. */
    private readonly isTight: boolean,
  ) {
    this.deltaBases = new PackedDeltaBases(dependencies.archive);
    const deltaBases = new Set<string>();
    for (const { changes } of records)
      for (const { content } of changes.flatMap(heldBy)) {
        const delta = deltaOf(content);
        if (delta) deltaBases.add(nameOf(delta.deltaBase));
      }
    for (const { operation, changes } of deltaBases.size > 0 ? records : [])
      for (const change of changes)
        for (const revision of [change.revision - 1, change.revision]) {
          const name = nameOf({ operation, path: change.path, revision });
          if (deltaBases.has(name)) this.inBatch.set(name, contentAt(change, revision));
        }
  }

  /**
   * Packs a content that was journaled as a delta, reading only its literal bytes. Undefined if that is not possible.
   */
  async add(id: RevisionId, content: Content): Promise<AddedBody | undefined> {
    const { body } = content;
    const delta = deltaOf(content);
    if (!delta) return undefined;
    const own = () => ("own" in body ? [body.own] : this.ownInObject(content, delta));
    const inBatch = this.inBatch.get(nameOf(delta.deltaBase));
    const isInBatch = inBatch !== undefined && sameBytes(inBatch.sha256, delta.baseSha256);
    const added = await this.addDelta(id, content, { delta, own }, isInBatch);
    if (added && !("own" in body)) this.last = { id, content, isWhole: false };
    else if (added && this.firstBase?.path !== id.path) this.firstBase = { path: id.path, deltaBase: delta.deltaBase };
    return added;
  }

  /**
   * Packs a large content as a delta against an earlier revision of its path, if they are similar enough. Call this in
   * the order of the revisions of a path. `read` checks the digest.
   */
  async addCompared(id: RevisionId, record: OperationRecord, content: Content, read: Bytes, throttle: Throttle) {
    if (this.isTight || content.sizeBytes <= WHOLE_BYTES_MAX) return undefined;
    const last = this.last?.id.path === id.path ? this.last : undefined;
    if (last?.isWhole && content.sizeBytes <= CHUNKED_BYTES_MAX) return undefined;
    const deltaBase = last
      ? unpackedDeltaBase(this.dependencies.store, last.id, last.content)
      : // Whatever is wrong with an older revision must not keep this one from being packed.
        await this.packedBefore(id, record).catch(() => undefined);
    const found = deltaBase && (await computeDelta(deltaBase, content, read, throttle));
    const added = found && (await this.addDelta(id, content, found, last !== undefined));
    if (added) this.last = { id, content, isWhole: false };
    return added;
  }

  /** Records that a content was added to the pack whole, so that the path's next revision can use it as a base. */
  noteWhole(id: RevisionId, content: Content): void {
    if (content.sizeBytes > WHOLE_BYTES_MAX && !("own" in content.body)) this.last = { id, content, isWhole: true };
  }

  /**
   * Chooses a base in the existing packs, normally the path's newest packed revision. If that is empty or a deletion,
   * it takes the revision before: many programs remove or truncate a file before they rewrite it.
   */
  private async packedBefore({ path }: RevisionId, record: OperationRecord): Promise<DeltaBase | undefined> {
    const { archive } = this.dependencies;
    const firstBase = this.firstBase?.path === path && (await this.deltaBases.open(this.firstBase.deltaBase));
    if (firstBase) return firstBase;
    const head = changeOf(record, path)?.baseRevision ? await archive.headOf(path) : undefined;
    if (!head) return undefined;
    const { operation, revision } = head;
    if (head.sizeBytes > WHOLE_BYTES_MAX) return await this.deltaBases.open({ operation, path, revision });
    const before = revision > 1 && head.sizeBytes === 0 && (await archive.at(path, revision - 1));
    return before
      ? await this.deltaBases.open({ operation: before.operation, path, revision: revision - 1 })
      : undefined;
  }

  /**
   * Adds the delta to the pack; undefined if the content should be stored whole instead. An inline delta is added even
   * if its base is damaged, since no full copy exists. A later repair of the base then makes it readable again.
   */
  private async addDelta(
    id: RevisionId,
    content: Content,
    { delta, own }: { delta: Delta; own: OwnBytes },
    isInBatch: boolean,
  ) {
    const { pack, layouts } = this;
    const isNeeded = "own" in content.body;
    const pendingDelta = isInBatch
      ? "as it is"
      : await PendingDelta.of(layouts, delta, this.isTight).catch((error: unknown) => {
          if (!isPackDamage(error)) throw error;
          return isNeeded ? ("as it is" as const) : undefined;
        });
    const added =
      pendingDelta === "as it is"
        ? await pack.addDelta(id, content, delta.deltaBase, delta.runs, own())
        : pendingDelta && (pendingDelta.isWhole || isNeeded) && (await pendingDelta.addTo(pack, id, content, own));
    return added && !(added instanceof Error) ? added : undefined;
  }

  private async *ownInObject(content: Content, { runs }: Delta): AsyncGenerator<Uint8Array> {
    const { store } = this.dependencies;
    for (const run of inPlace(runs, "own")) if (!isFromBase(run)) yield* store.read(content, run.offset, run.length);
  }
}

/** How many bytes of contents a record is expected to bring into its pack. */
export function bytesToPack({ changes }: OperationRecord): number {
  let sizeBytes = 0;
  for (const { content } of changes.flatMap(heldBy))
    sizeBytes += content.sizeBytes - lengthOf(deltaOf(content)?.runs.filter(isFromBase) ?? []);
  return sizeBytes;
}

const deltaOf = ({ body }: Content): Delta | undefined => ("inline" in body ? undefined : body.delta);
const nameOf = (id: RevisionId): string => `${id.operation} ${keyOf(id)}`;
