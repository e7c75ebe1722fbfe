/**
 * Converts journal records and checkpoints to the protobuf messages of storage.proto; record-decoder.ts reads records.
 * Each journal belongs to one incarnation (one run of a replica process).
 */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as stored from "../../gen/safefile/storage/v1/storage_pb.js";
import type { DirectoryRights } from "../../model/attributes/acl.js";
import type { Xattrs } from "../../model/attributes/xattrs.js";
import type { Content } from "../../model/content.js";
import type { OperationId } from "../../model/operation.js";
import type {
  ChangeKind,
  ExternalChange,
  MoveEnd,
  OperationRecord,
  PathChange,
  ReceiptPart,
} from "../../model/record.js";
import { toWire } from "../../model/wire.js";
import type { Mark } from "./position.js";
import { encodeDelta } from "./stored-delta.js";

/** What a checkpoint says of one journal (storage.proto). */
export interface Checkpoint {
  /**
   * The journal position at which crash recovery starts to read. Every operation before it is durably applied or
   * aborted.
   */
  readonly at: Mark;
  readonly isFinal: boolean;
  readonly foreignAborts: readonly OperationId[];
  /**
   * The newest barrier that this checkpoint acknowledges. A barrier is a numbered request to all replicas to finish the
   * work that they have begun. The records of that work all precede `at`.
   */
  readonly barrier?: number;
  /**
   * For the newest snapshot: the position up to which the snapshot includes this journal. The positions of all journals
   * form a consistent cut, which `id` names. `sequence` is the last record that was durable when this incarnation
   * learned of the cut (history/snapshots/consistent-cuts.ts).
   */
  readonly instant?: { readonly id: number; readonly sequence: number } | undefined;
}

export const KINDS: Record<ChangeKind, stored.ChangeKind> = {
  WRITE: stored.ChangeKind.WRITE,
  DELETE: stored.ChangeKind.DELETE,
  ROLLBACK: stored.ChangeKind.ROLLBACK,
  RESTORE: stored.ChangeKind.RESTORE,
  MOVE: stored.ChangeKind.MOVE,
  COPY: stored.ChangeKind.COPY,
  APPEND: stored.ChangeKind.APPEND,
  PATCH: stored.ChangeKind.PATCH,
  ATTRIBUTES: stored.ChangeKind.ATTRIBUTES,
  MAKE_DIRECTORY: stored.ChangeKind.MAKE_DIRECTORY,
  REMOVE_DIRECTORY: stored.ChangeKind.REMOVE_DIRECTORY,
};

const NO_BYTES = new Uint8Array();

function encodeBody(body: Content["body"]): stored.Content["body"] {
  if ("inline" in body) return { case: "inline", value: body.inline };
  return "own" in body ? { case: "own", value: body.own } : { case: "object", value: body.object };
}

const encodeSystemXattrs = (values: Xattrs | undefined): stored.SystemXattrs | undefined =>
  values && { $typeName: "safefile.storage.v1.SystemXattrs", values };

export function encodeContent(content: Content): stored.Content {
  const { body } = content;
  const sums = "object" in body ? body.sums : undefined;
  return {
    $typeName: "safefile.storage.v1.Content",
    sha256: content.sha256,
    sizeBytes: BigInt(content.sizeBytes),
    mode: content.mode,
    specialBits: content.specialBits,
    unsteady: content.isUnsteady ?? false,
    hardLink: content.hardLink ?? 0n,
    uid: content.owner.uid,
    gid: content.owner.gid,
    xattrs: content.xattrs,
    acl: content.acl ?? NO_BYTES,
    systemXattrs: encodeSystemXattrs(content.systemXattrs),
    linkTarget: content.link ?? NO_BYTES,
    body: encodeBody(body),
    blockBytes: sums?.blockBytes ?? 0,
    blockCrc32c: sums?.crcs ?? NO_BYTES,
    loan: "inline" in body ? undefined : body.delta && encodeDelta(body.delta),
  };
}

/**
 * File times can overflow 64 bits of nanoseconds, so a record stores the low 64 bits and an "era" with the high bits.
 */
const withinEra = (timeNs: bigint): bigint => BigInt.asIntN(64, timeNs);
const eraOf = (timeNs = 0n): bigint => (timeNs - withinEra(timeNs)) >> 64n;
export const inEra = (timeNs: bigint, era: bigint): bigint => (era ? timeNs + (era << 64n) : timeNs);

const encodeExternal = (external: ExternalChange): stored.ExternalChange => ({
  $typeName: "safefile.storage.v1.ExternalChange",
  deleted: external.deleted,
  content: external.deleted ? undefined : encodeContent(external.content),
  timeMs: external.deleted ? 0n : BigInt(external.timeMs),
  ...(!external.deleted && external.mtimeNs !== undefined && { mtimeNs: withinEra(external.mtimeNs) }),
  mtimeEra: external.deleted ? 0n : eraOf(external.mtimeNs),
});

const encodeMoveEnd = ({ path, revision, depth }: MoveEnd): stored.MoveEnd => ({
  $typeName: "safefile.storage.v1.MoveEnd",
  path,
  revision: BigInt(revision),
  depth,
});

export const encodeRights = ({
  owner,
  setgid,
  acl,
  defaultAcl,
  sticky = false,
  xattrs = {},
  systemXattrs,
}: DirectoryRights): stored.DirectoryRights => ({
  $typeName: "safefile.storage.v1.DirectoryRights",
  ...owner,
  setgid,
  acl,
  defaultAcl,
  sticky,
  xattrs,
  systemXattrs: encodeSystemXattrs(systemXattrs),
});

export const encodeChange = (change: PathChange): stored.PathChange => ({
  $typeName: "safefile.storage.v1.PathChange",
  path: change.path,
  kind: KINDS[change.kind],
  epoch: BigInt(change.epoch),
  baseOperationId: change.baseOperation,
  baseRevision: BigInt(change.baseRevision),
  external: change.external && encodeExternal(change.external),
  revision: BigInt(change.revision),
  content: change.content && encodeContent(change.content),
  createOnly: change.createOnly,
  inode: change.inode,
  mtimeNs: withinEra(change.mtimeNs),
  mtimeEra: eraOf(change.mtimeNs),
  sourceRevision: BigInt(change.sourceRevision),
  backupRevision: BigInt(change.backupRevision),
  directoryMode: change.directoryMode,
  directoryRights: change.directoryRights && encodeRights(change.directoryRights),
  directoryRightsBefore: change.directoryBefore && encodeRights(change.directoryBefore.rights),
  directoryModeBefore: change.directoryBefore?.mode ?? 0,
  parents: change.parents ?? NO_BYTES,
  storedAgain: change.isStoredAgain ?? false,
  movedFrom: change.movedFrom && encodeMoveEnd(change.movedFrom),
  movedTo: change.movedTo && encodeMoveEnd(change.movedTo),
  inPlace: change.inPlace && {
    $typeName: "safefile.storage.v1.InPlace",
    offset: BigInt(change.inPlace.offset),
    mtimeNs: change.inPlace.mtimeNs,
  },
  captured: change.captured && {
    $typeName: "safefile.storage.v1.Captured",
    sinceMs: BigInt(change.captured.sinceMs),
    ctimeNs: change.captured.ctimeNs,
    minor: change.captured.isMinor ?? false,
    etag: change.captured.etag ?? "",
  },
});

const encodePart = ({ part, changeCount, sizeBytes, trees }: ReceiptPart): stored.ReceiptPart =>
  create(stored.ReceiptPartSchema, { part, changeCount, sizeBytes: BigInt(sizeBytes), trees: [...trees] });

export const rightsToText = (rights: DirectoryRights): string =>
  Buffer.from(toBinary(stored.DirectoryRightsSchema, encodeRights(rights))).toString("base64");

/**
 * Encodes the payload of an operation frame. The messages are built as object literals, because the protobuf library's
 * `create` would take as long as the encoding itself.
 */
export const encodeOperation = (record: OperationRecord): Uint8Array =>
  toWire(stored.OperationRecordSchema, {
    $typeName: "safefile.storage.v1.OperationRecord",
    operationId: record.operation,
    requestId: record.requestId,
    identity: record.identity,
    requestSha256: record.requestSha256,
    timeMs: BigInt(record.timeMs),
    labels: record.labels,
    traceId: Buffer.from(record.traceId, "hex"),
    changes: record.changes.map(encodeChange),
    large: record.large && encodePart(record.large),
    carrierOperationId: record.leader ?? "",
  });

export const encodeAbort = (operation: OperationId, reason: string): Uint8Array =>
  toBinary(stored.AbortRecordSchema, create(stored.AbortRecordSchema, { operationId: operation, reason }));

/** The payload of a checkpoint's frame, whose sequence is `checkpoint.at.sequence`. */
export const encodeCheckpoint = ({ at, isFinal, foreignAborts, barrier = 0, instant }: Checkpoint): Uint8Array =>
  toBinary(
    stored.CheckpointSchema,
    create(stored.CheckpointSchema, {
      segment: at.segment,
      offset: BigInt(at.offset),
      isFinal,
      foreignAborts: [...foreignAborts],
      barrier: BigInt(barrier),
      instant: BigInt(instant?.id ?? 0),
      instantSequence: BigInt(instant?.sequence ?? 0),
    }),
  );

export function decodeCheckpoint(sequence: number, payload: Uint8Array): Checkpoint {
  const read = fromBinary(stored.CheckpointSchema, payload);
  const { segment, offset, isFinal, foreignAborts, barrier, instant, instantSequence } = read;
  return {
    at: { sequence, segment, offset: Number(offset) },
    isFinal,
    foreignAborts: foreignAborts as OperationId[],
    ...(barrier > 0n && { barrier: Number(barrier) }),
    ...(instant > 0n && { instant: { id: Number(instant), sequence: Number(instantSequence) } }),
  };
}

export const decodeAbort = (payload: Uint8Array): OperationId =>
  fromBinary(stored.AbortRecordSchema, payload).operationId as OperationId;
