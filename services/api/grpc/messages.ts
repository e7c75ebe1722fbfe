import { create } from "@bufbuild/protobuf";
import { type Duration, DurationSchema, type Timestamp, timestampFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "#gen/common_pb.js";
import { shownKindOf } from "../../index/redis/entries.js";
import { plainModeOf, shownAttributesOf } from "../../model/attributes/file-metadata.js";
import type { FileInfo, RevisionInfo } from "../../model/file-info.js";
import { typeOfContent } from "../../model/link.js";
import { UNKNOWN_OPERATION } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { StageName, StageTiming } from "../../model/receipt.js";
import { changeOf, leavesNothing, type MoveEnd, type OperationRecord, type PathChange } from "../../model/record.js";
import { isOutside } from "../../read/query/timeline.js";
import { etagOf, externalEtagOf } from "../../storage/protocol/heads.js";
import type { Finished } from "../../write/pipeline/pipeline.js";
import { SECONDS_MAX, SECONDS_MIN } from "./fields.js";
import type { Rights } from "./rights.js";

export const TYPES: Record<FileInfo["type"], v1.FileType> = {
  file: v1.FileType.FILE,
  directory: v1.FileType.DIRECTORY,
  symlink: v1.FileType.SYMLINK,
  other: v1.FileType.OTHER,
};
const STAGES: Record<Exclude<StageName, "prepare">, v1.Stage> = {
  validate: v1.Stage.VALIDATE,
  lock: v1.Stage.LOCK,
  backup: v1.Stage.BACKUP,
  execute: v1.Stage.EXECUTE,
  verify: v1.Stage.VERIFY,
  commit: v1.Stage.COMMIT,
  recover: v1.Stage.RECOVER,
};
const NO_BYTES = new Uint8Array();

export const toFileInfo = (volume: string, info: FileInfo): v1.FileInfo => ({
  $typeName: "safefile.v1.FileInfo",
  volume,
  path: info.path,
  type: TYPES[info.type],
  sizeBytes: BigInt(info.type === "file" ? info.sizeBytes : 0),
  mode: info.mode,
  updateTime: timestampFromNs(info.mtimeNs),
  etag: info.etag,
  revision: BigInt(info.revision),
  operationId: info.operation ?? "",
  sha256: (info.type === "file" && info.sha256) || NO_BYTES,
  linkTarget: info.link ?? NO_BYTES,
  externallyChanged: info.externallyChanged,
  xattrs: info.xattrs ?? {},
  plainMode: info.plainMode,
  sticky: info.isSticky ?? false,
  selinuxType: info.selinuxType,
  unsteady: info.isUnsteady ?? false,
  hardLinkId: info.hardLinkId ?? "",
  releasePath: "",
  uid: info.owner?.uid,
  gid: info.owner?.gid,
});

/**
 * Converts nanoseconds since 1970 to a Timestamp. `nanos` must not be negative, even before 1970. Times outside the
 * years 1 to 9999 are clamped.
 */
function timestampFromNs(ns: bigint): Timestamp {
  const nanos = ((ns % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
  const exact = (ns - nanos) / 1_000_000_000n;
  const seconds = exact < SECONDS_MIN ? SECONDS_MIN : exact > SECONDS_MAX ? SECONDS_MAX : exact;
  return { $typeName: "google.protobuf.Timestamp", seconds, nanos: Number(nanos) };
}

/**
 * Converts milliseconds to a Duration. Unlike the library's `durationFromMs`, it accepts fractions of a millisecond.
 */
export const toDuration = (ms: number): Duration =>
  create(DurationSchema, { seconds: BigInt(Math.floor(ms / 1000)), nanos: Math.trunc((ms % 1000) * 1e6) });

/**
 * Converts a revision to its message. The other path of a move is included only if `rights` are given and allow reading
 * it.
 */
export function toRevision(volume: string, info: RevisionInfo, rights?: Pick<Rights, "mayRead">): v1.Revision {
  const { record } = info;
  const link = info.content?.link;
  // Find the change that created this revision. There is none for an EXTERNAL revision that backs up another program's
  // write: it is stored in the record of the later change that detected the write. `made` is then undefined, so that
  // the revision does not show the labels and identity of that later change.
  const made = record.changes.find(({ path, revision }) => path === info.path && revision === info.revision);
  const etag = info.kind === "EXTERNAL" && !info.isCaptured ? externalEtagOf(info.operation) : etagOf(info.operation);
  return create(v1.RevisionSchema, {
    volume,
    path: info.path,
    revision: BigInt(info.revision),
    operationId: info.operation === UNKNOWN_OPERATION ? "" : info.operation,
    kind: v1.RevisionKind[shownKindOf(info)],
    baseRevision: BigInt(info.revision - 1),
    // Report no size or digest for a symlink. A client without symlink support would otherwise mistake it for a file
    // that contains the link's target.
    sizeBytes: BigInt(link ? 0 : info.sizeBytes),
    sha256: (!link && info.sha256) || NO_BYTES,
    linkTarget: link ?? NO_BYTES,
    mode: info.mode,
    createTime: info.kind === "LOST" ? undefined : timestampFromMs(info.timeMs),
    updateTime: info.mtimeNs === undefined ? undefined : timestampFromNs(info.mtimeNs),
    etag: info.sha256 ? etag : "",
    labels: made ? { ...record.labels } : {},
    identity: made && !info.isCaptured ? record.identity : "",
    outside: isOutside(info) && !info.isStoredAgain,
    capturedBy: info.isCaptured ? record.identity : "",
    directoryMode: (made?.directoryMode ?? 0) & 0o777,
    sourceRevision: BigInt(made?.sourceRevision ?? 0),
    unsteady: info.content?.isUnsteady ?? false,
    minor: made?.captured?.isMinor ?? false,
    plainMode: plainModeOf(info.content),
    ...(rights && made && toMoveEnds(made, rights)),
  });
}

export const toMoveEnds = (
  { movedFrom, movedTo }: Pick<PathChange, "movedFrom" | "movedTo">,
  rights: Pick<Rights, "mayRead">,
) => ({
  ...(movedFrom && { movedFrom: toMoveEnd(movedFrom, rights) }),
  ...(movedTo && { movedTo: toMoveEnd(movedTo, rights) }),
});

const toMoveEnd = ({ path, revision }: MoveEnd, rights: Pick<Rights, "mayRead">): v1.MoveEnd =>
  create(v1.MoveEndSchema, rights.mayRead(path) ? { path, revision: BigInt(revision) } : {});

/**
 * The response fields for the change that `record` made to `path`: the resulting file, its revision, and the number of
 * the backup revision. Undefined if the record did not change the path.
 */
export function toMade(volume: string, record: OperationRecord, path: FilePath) {
  const change = changeOf(record, path);
  return change && { ...changed(volume, record, change), backupRevision: BigInt(change.backupRevision) };
}

/** Builds the messages for the revision that `change` created, and for the resulting file or directory, if any. */
function changed(volume: string, record: OperationRecord, change: PathChange) {
  const { path, content, kind, revision } = change;
  const { operation, timeMs } = record;
  const plain = { sizeBytes: content?.sizeBytes ?? 0, mode: content?.mode ?? 0, sha256: content?.sha256 };
  const mtimeNs = content && change.mtimeNs;
  const info = { path, revision, kind, operation, timeMs, mtimeNs, ...plain, record, content };
  const made = toRevision(volume, info);
  if (leavesNothing(change)) return { revision: made, file: undefined };
  const file: FileInfo = {
    path,
    type: content ? typeOfContent(content) : "directory",
    link: content?.link,
    ...plain,
    ...(!content && { mode: change.directoryMode }),
    mtimeNs: content ? change.mtimeNs : BigInt(timeMs) * 1_000_000n,
    etag: content ? etagOf(operation) : "",
    revision: content ? revision : 0,
    operation: content && operation,
    ...shownAttributesOf(content),
    isUnsteady: content?.isUnsteady,
    owner: content ? content.owner : change.directoryRights?.owner,
    externallyChanged: false,
  };
  return { revision: made, file: toFileInfo(volume, file) };
}

/** The result of a change. With a `path` it has the file and revision that the change left there. */
export function toResult(
  volume: string,
  traceId: string,
  { receipt, timings }: Finished,
  path: FilePath | undefined,
): v1.MutationResult {
  const { record } = receipt;
  const made = record && path !== undefined && toMade(volume, record, path);
  return create(v1.MutationResultSchema, {
    ...(made || undefined),
    operationId: record ? receipt.operation : "",
    requestId: receipt.requestId,
    traceId,
    stages: toStageTimings(timings),
    replayed: receipt.replayed,
    validatedOnly: record === undefined,
    ownersNotKept: BigInt(receipt.unowned?.size ?? 0),
    attributesNotKept: BigInt(receipt.stripped?.size ?? 0),
    modesWidened: BigInt(receipt.modesWidened ?? 0),
    hardLinksSplit: BigInt(receipt.hardLinksSplit ?? 0),
    inPlace: receipt.inPlace ?? false,
    warnings: receipt.warnings?.sentences ?? [],
  });
}

export const toStage = (stage: StageName): v1.Stage => STAGES[stage === "prepare" ? "lock" : stage];

/**
 * Converts the timings of the write pipeline's stages. The API has no stage `prepare`. Its time is added to `execute`,
 * because both stages work on creating the new file.
 */
function toStageTimings(timings: readonly StageTiming[]) {
  const prepareMs = timings.find(({ stage }) => stage === "prepare")?.durationMs ?? 0;
  return timings.flatMap(({ stage, durationMs }) =>
    stage === "prepare"
      ? []
      : { stage: STAGES[stage], duration: toDuration(stage === "execute" ? prepareMs + durationMs : durationMs) },
  );
}
