/**
 * Decodes the message `OperationRecord` of storage.proto. Only the bytes of a content are views of the encoded record.
 * All else is copied, so that a cached digest or attribute does not keep a read buffer in memory.
 *
 * Optional properties are assigned, because V8 builds an object with conditional spreads several times as slowly.
 */
import * as stored from "../../gen/safefile/storage/v1/storage_pb.js";
import { type DirectoryRights, NO_ACL } from "../../model/attributes/acl.js";
import { NO_XATTRS, type Xattrs } from "../../model/attributes/xattrs.js";
import type { Content } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ChangeKind, ExternalChange, MoveEnd, OperationRecord, PathChange } from "../../model/record.js";
import { WireFields } from "../../model/wire-fields.js";
import { inEra, KINDS } from "./record.js";
import { decodeDelta } from "./stored-delta.js";

const RECORD = stored.OperationRecordSchema.field;
const PART = stored.ReceiptPartSchema.field;
const CHANGE = stored.PathChangeSchema.field;
const CONTENT = stored.ContentSchema.field;
const EXTERNAL = stored.ExternalChangeSchema.field;
const RIGHTS = stored.DirectoryRightsSchema.field;
const SYSTEM = stored.SystemXattrsSchema.field;
const MOVE = stored.MoveEndSchema.field;
const CAPTURED = stored.CapturedSchema.field;
const IN_PLACE = stored.InPlaceSchema.field;
/** The fields of an entry of a map. */
const ENTRY = { key: { number: 1 }, value: { number: 2 } };

const KIND_BY_NUMBER = new Map(Object.entries(KINDS).map(([kind, number]) => [number as number, kind as ChangeKind]));

type Building<T> = { -readonly [Name in keyof T]: T[Name] };

/** Throws RangeError for a malformed record, and for a value that only a newer version of Safefile knows. */
export const decodeOperation = ({ buffer, byteOffset, length }: Uint8Array): OperationRecord =>
  decodeRecord(new WireFields(Buffer.from(buffer, byteOffset, length)));

export function decodeRecord(fields: WireFields, timeMs = fields.number(RECORD.timeMs)): OperationRecord {
  const operation = fields.text(RECORD.operationId) as OperationId;
  const labels = fields.messages(RECORD.labels).map((entry) => [entry.text(ENTRY.key), entry.text(ENTRY.value)]);
  const record: Building<OperationRecord> = {
    operation,
    requestId: fields.text(RECORD.requestId),
    identity: fields.text(RECORD.identity),
    requestSha256: fields.bytes(RECORD.requestSha256),
    timeMs,
    changes: fields.messages(RECORD.changes).map((change) => decodeChange(change, operation)),
    labels: labels.length > 0 ? Object.fromEntries(labels) : {},
    traceId: fields.text(RECORD.traceId, "hex"),
  };
  const large = fields.message(RECORD.large);
  if (large)
    record.large = {
      part: large.number(PART.part),
      changeCount: large.number(PART.changeCount),
      sizeBytes: large.number(PART.sizeBytes),
      trees: large.texts(PART.trees),
    };
  const leader = fields.text(RECORD.carrierOperationId);
  if (leader) record.leader = leader as OperationId;
  return record;
}

function decodeChange(fields: WireFields, operation: OperationId): PathChange {
  const kind = KIND_BY_NUMBER.get(fields.number(CHANGE.kind));
  if (!kind)
    throw new RangeError(
      `the record has a change of kind ${fields.number(CHANGE.kind)}, which this version does not know`,
    );
  const path = fields.text(CHANGE.path) as FilePath;
  const revision = fields.number(CHANGE.revision);
  const external = fields.message(CHANGE.external);
  const content = fields.message(CHANGE.content);
  const rights = fields.message(CHANGE.directoryRights);
  const change: Building<PathChange> = {
    path,
    kind,
    epoch: fields.number(CHANGE.epoch),
    baseOperation: fields.text(CHANGE.baseOperationId) as OperationId,
    baseRevision: fields.number(CHANGE.baseRevision),
    external: external && decodeExternal(external, { operation, path, revision: revision - 1 }),
    revision,
    content: content && decodeContent(content, { operation, path, revision }),
    createOnly: fields.number(CHANGE.createOnly) !== 0,
    inode: fields.uint64(CHANGE.inode),
    mtimeNs: inEra(fields.int64(CHANGE.mtimeNs), fields.sint64(CHANGE.mtimeEra)),
    sourceRevision: fields.number(CHANGE.sourceRevision),
    backupRevision: fields.number(CHANGE.backupRevision),
    directoryMode: fields.number(CHANGE.directoryMode),
    directoryRights: rights && decodeRights(rights),
  };
  const before = fields.message(CHANGE.directoryRightsBefore);
  if (before)
    change.directoryBefore = { mode: fields.number(CHANGE.directoryModeBefore), rights: decodeRights(before) };
  const movedFrom = fields.message(CHANGE.movedFrom);
  if (movedFrom) change.movedFrom = decodeMoveEnd(movedFrom);
  const movedTo = fields.message(CHANGE.movedTo);
  if (movedTo) change.movedTo = decodeMoveEnd(movedTo);
  const captured = fields.message(CHANGE.captured);
  if (captured) {
    const times = { sinceMs: captured.number(CAPTURED.sinceMs), ctimeNs: captured.int64(CAPTURED.ctimeNs) };
    const etag = captured.text(CAPTURED.etag);
    const found = etag ? { ...times, etag } : times;
    change.captured = captured.number(CAPTURED.minor) ? { ...found, isMinor: true } : found;
  }
  const inPlace = fields.message(CHANGE.inPlace);
  if (inPlace) change.inPlace = { offset: inPlace.number(IN_PLACE.offset), mtimeNs: inPlace.int64(IN_PLACE.mtimeNs) };
  const parents = fields.bytes(CHANGE.parents);
  if (parents.length > 0) change.parents = parents;
  if (fields.number(CHANGE.storedAgain)) change.isStoredAgain = true;
  return change;
}

const decodeMoveEnd = (fields: WireFields): MoveEnd => ({
  path: fields.text(MOVE.path) as FilePath,
  revision: fields.number(MOVE.revision),
  depth: fields.number(MOVE.depth),
});

function decodeExternal(fields: WireFields, of: RevisionId): ExternalChange {
  if (fields.number(EXTERNAL.deleted)) return { deleted: true };
  const content = fields.message(EXTERNAL.content);
  if (!content) throw new RangeError("the record has an external change without content");
  const mtimeNs = fields.has(EXTERNAL.mtimeNs)
    ? inEra(fields.int64(EXTERNAL.mtimeNs), fields.sint64(EXTERNAL.mtimeEra))
    : undefined;
  return { deleted: false, content: decodeContent(content, of), timeMs: fields.number(EXTERNAL.timeMs), mtimeNs };
}

function decodeContent(fields: WireFields, of: RevisionId): Content {
  const content: Building<Content> = {
    sha256: fields.bytes(CONTENT.sha256),
    sizeBytes: fields.number(CONTENT.sizeBytes),
    mode: fields.number(CONTENT.mode),
    specialBits: fields.number(CONTENT.specialBits),
    owner: { uid: fields.number(CONTENT.uid), gid: fields.number(CONTENT.gid) },
    xattrs: decodeXattrs(fields.messages(CONTENT.xattrs)),
    acl: decodeAcl(fields.bytes(CONTENT.acl)),
    systemXattrs: decodeSystemXattrs(fields.message(CONTENT.systemXattrs)),
    body: decodeBody(fields, of),
  };
  if (fields.number(CONTENT.unsteady)) content.isUnsteady = true;
  const hardLink = fields.uint64(CONTENT.hardLink);
  if (hardLink !== 0n) content.hardLink = hardLink;
  const link = fields.bytes(CONTENT.linkTarget);
  if (link.length > 0) content.link = link;
  return content;
}

function decodeBody(fields: WireFields, of: RevisionId): Content["body"] {
  if (fields.has(CONTENT.inline)) return { inline: fields.view(CONTENT.inline) };
  const loan = fields.message(CONTENT.loan);
  if (fields.has(CONTENT.own) && loan) return { own: fields.view(CONTENT.own), delta: decodeDelta(loan), of };
  if (!fields.has(CONTENT.object)) throw new RangeError("the record has a content without a body");
  const body: Building<Extract<Content["body"], { object: string }>> = { object: fields.text(CONTENT.object) };
  const blockBytes = fields.number(CONTENT.blockBytes);
  if (blockBytes > 0) body.sums = { blockBytes, crcs: fields.bytes(CONTENT.blockCrc32c) };
  if (loan) body.delta = decodeDelta(loan);
  return body;
}

export function decodeRights(fields: WireFields): DirectoryRights {
  const rights: Building<DirectoryRights> = {
    owner: { uid: fields.number(RIGHTS.uid), gid: fields.number(RIGHTS.gid) },
    setgid: fields.number(RIGHTS.setgid) !== 0,
    acl: decodeAcl(fields.bytes(RIGHTS.acl)) ?? NO_ACL,
    defaultAcl: decodeAcl(fields.bytes(RIGHTS.defaultAcl)) ?? NO_ACL,
    systemXattrs: decodeSystemXattrs(fields.message(RIGHTS.systemXattrs)),
  };
  if (fields.number(RIGHTS.sticky)) rights.sticky = true;
  if (fields.has(RIGHTS.xattrs)) rights.xattrs = decodeXattrs(fields.messages(RIGHTS.xattrs));
  return rights;
}

export const rightsFromText = (text: string): DirectoryRights =>
  decodeRights(new WireFields(Buffer.from(text, "base64")));

/** Undefined if no ACL was recorded. */
function decodeAcl(acl: Uint8Array): Uint8Array | undefined {
  if (acl.length === 0) return undefined;
  return acl.length === NO_ACL.length ? NO_ACL : acl;
}

const decodeXattrs = (entries: readonly WireFields[]): Xattrs =>
  entries.length === 0
    ? NO_XATTRS
    : Object.fromEntries(entries.map((entry) => [entry.text(ENTRY.key), entry.bytes(ENTRY.value)]));

const decodeSystemXattrs = (fields: WireFields | undefined): Xattrs | undefined =>
  fields && decodeXattrs(fields.messages(SYSTEM.values));
