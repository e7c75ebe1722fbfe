import { fromBinary } from "@bufbuild/protobuf";
import { ContentPackSchema, PackedBodySchema, PackedChangeSchema } from "../../gen/safefile/storage/v1/pack_pb.js";
import * as stored from "../../gen/safefile/storage/v1/storage_pb.js";
import type { Digested } from "../../model/content.js";
import type { RevisionId, Run } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { WireFields } from "../../model/wire-fields.js";
import { decodeRecord } from "../../storage/journal/record-decoder.js";
import { decodeRevisionId } from "../../storage/journal/stored-delta.js";
import { piecesOfContentPack } from "./content-pack.js";
import { decodeContentPack } from "./entries.js";
import { isPathKey } from "./key-order.js";
import type { PackedBody, PackedChange, PackRef, Piece } from "./pack.js";
import { stampOf } from "./stamp.js";
import { entriesInBlock } from "./table.js";

const PACKED = PackedChangeSchema.field;
const BODY = PackedBodySchema.field;
const RECORD = stored.OperationRecordSchema.field;
const CHANGE = stored.PathChangeSchema.field;
const CONTENT = stored.ContentSchema.field;
const EMPTY = new WireFields(Buffer.alloc(0));

export interface StoredRevision {
  readonly revision: number;
  /** Undefined for a deletion or a directory. */
  readonly content: Digested | undefined;
  readonly body: PackedBody;
}

/**
 * An entry of a pack's revision table, of which each field is decoded only when it is asked for. It keeps its
 * whole block in memory, unlike its `revisions` and the result of `decode`.
 */
export class StoredChange {
  private readonly packed: WireFields;
  private readonly record: WireFields;
  private changeFields: WireFields | undefined;
  private knownRevisions: readonly StoredRevision[] | undefined;

  constructor(
    value: Buffer,
    readonly pack: PackRef,
  ) {
    this.packed = new WireFields(value);
    this.record = this.packed.message(PACKED.record) ?? EMPTY;
  }

  get operation(): OperationId {
    return this.record.text(RECORD.operationId) as OperationId;
  }

  get timeMs(): number {
    return stampOf(this.pack)?.timeMs ?? this.record.number(RECORD.timeMs);
  }

  get path(): FilePath {
    return this.change.text(CHANGE.path) as FilePath;
  }

  get revision(): number {
    return this.change.number(CHANGE.revision);
  }

  /** The generation of the first manifest that had it; 0 if it was packed before format 3. */
  get generation(): number {
    return stampOf(this.pack)?.generation ?? this.packed.number(PACKED.generation);
  }

  /** The change before this one; its revision is 0 if there is none. */
  get base(): Omit<RevisionId, "path"> {
    const operation = this.change.text(CHANGE.baseOperationId) as OperationId;
    return { operation, revision: this.change.number(CHANGE.baseRevision) };
  }

  /** Whether the service has deleted the path or moved it away, and has found no change of another program there. */
  get isOwnRemoval(): boolean {
    const { change } = this;
    const isOwn = !change.has(CHANGE.content) && !change.has(CHANGE.captured) && !change.has(CHANGE.external);
    return isOwn && REMOVALS.includes(change.number(CHANGE.kind));
  }

  get isDirectory(): boolean {
    return OF_DIRECTORY.includes(this.change.number(CHANGE.kind));
  }

  get isCaptured(): boolean {
    return this.change.has(CHANGE.captured);
  }

  /** Whether its content was made from that of the revision before. */
  get isEdit(): boolean {
    return EDITS.includes(this.change.number(CHANGE.kind));
  }

  get movedFrom(): FilePath | undefined {
    return this.change.message(CHANGE.movedFrom)?.text(stored.MoveEndSchema.field.path) as FilePath | undefined;
  }

  get movedTo(): FilePath | undefined {
    return this.change.message(CHANGE.movedTo)?.text(stored.MoveEndSchema.field.path) as FilePath | undefined;
  }

  /** The change's own revision comes last. Before it may be one that another program has made. */
  get revisions(): readonly StoredRevision[] {
    if (this.knownRevisions) return this.knownRevisions;
    const { change, revision } = this;
    const external = change.message(CHANGE.external);
    const own = { revision, content: digestedOf(change.message(CHANGE.content)), body: this.bodyIn(PACKED.body) };
    const content = digestedOf(external?.message(stored.ExternalChangeSchema.field.content));
    const before = external && { revision: revision - 1, content, body: this.bodyIn(PACKED.externalBody) };
    this.knownRevisions = before ? [before, own] : [own];
    return this.knownRevisions;
  }

  /** The bodies of `revisions`, for less work. Some may be empty. */
  get bodies(): PackedBody[] {
    return [this.bodyIn(PACKED.body), this.bodyIn(PACKED.externalBody)];
  }

  /** Whether `revision` is one of `revisions`. */
  hasMade(revision: number): boolean {
    return revision === this.revision || (revision === this.revision - 1 && this.change.has(CHANGE.external));
  }

  decode(): PackedChange {
    return {
      record: decodeRecord(this.record, this.timeMs),
      body: this.bodyIn(PACKED.body),
      externalBody: this.bodyIn(PACKED.externalBody),
      generation: this.generation,
    };
  }

  private get change(): WireFields {
    this.changeFields ??= this.record.message(RECORD.changes) ?? EMPTY;
    return this.changeFields;
  }

  private bodyIn(field: typeof PACKED.body): PackedBody {
    const body = this.packed.message(field);
    return body ? bodyOf(body, this.pack) : [];
  }
}

/** The changes in a block of revisions. */
export function changesInBlock(raw: Buffer, pack: PackRef): StoredChange[] {
  const changes: StoredChange[] = [];
  for (const { key, value } of entriesInBlock(raw)) if (!isPathKey(key)) changes.push(new StoredChange(value, pack));
  return changes;
}

const EDITS = [stored.ChangeKind.APPEND, stored.ChangeKind.PATCH, stored.ChangeKind.ATTRIBUTES];
const REMOVALS = [stored.ChangeKind.DELETE, stored.ChangeKind.MOVE, stored.ChangeKind.REMOVE_DIRECTORY];
const OF_DIRECTORY = [stored.ChangeKind.MAKE_DIRECTORY, stored.ChangeKind.REMOVE_DIRECTORY];

const digestedOf = (content: WireFields | undefined): Digested | undefined =>
  content && { sha256: content.bytes(CONTENT.sha256), sizeBytes: content.number(CONTENT.sizeBytes) };

function bodyOf(body: WireFields, pack: PackRef): PackedBody {
  if (body.number(BODY.isLost)) return "lost";
  const object = body.text(BODY.object);
  if (object) return [{ pack, object, block: 0, offset: 0, length: body.number(BODY.objectSizeBytes) }];
  const lender = body.message(BODY.lender);
  const deltaBase = lender && decodeRevisionId(lender);
  /** Three for each piece or run. */
  const numbers = body.numbers(lender ? BODY.runs : BODY.pieces);
  const contentPack = body.has(BODY.contentPack)
    ? decodeContentPack(fromBinary(ContentPackSchema, body.view(BODY.contentPack)), pack)
    : undefined;
  if (deltaBase) {
    const runs: Run<number>[] = [];
    for (let at = 0; at < numbers.length; at += 3)
      runs.push({
        source: numbers[at] ? numbers[at]! - 1 : undefined,
        offset: numbers[at + 1]!,
        length: numbers[at + 2]!,
      });
    return { pack: contentPack ?? pack, deltaBase, runs };
  }
  if (contentPack) return piecesOfContentPack(contentPack);
  const pieces: Piece[] = [];
  for (let at = 0; at < numbers.length; at += 3)
    pieces.push({ pack, block: numbers[at]!, offset: numbers[at + 1]!, length: numbers[at + 2]! });
  return pieces;
}
