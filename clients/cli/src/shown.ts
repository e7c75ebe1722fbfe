import {
  AlarmEvidenceKind,
  type FileInfo,
  FileType,
  type Incident,
  IncidentKind,
  type MoveEnd,
  type MutationResult,
  Outcome,
  RestoreAction,
  type RestoreItem,
  type RestoreProgress,
  RestoreState,
  type Revision,
  RevisionKind,
  SafefileError,
} from "@safefile/client";
import { shellWord, shownJson, shownName } from "./names.js";
import { unsteadyDocument } from "./unsteady.js";

/** Converts messages of the API for --json: plain numbers, hex digests, ISO times, names in lower case. */

/** Control characters, which could move the cursor of a terminal. */
const CONTROL = /\p{Cc}/u;

interface WireTime {
  readonly seconds: bigint;
  readonly nanos: number;
}

export function fileDocument(file: FileInfo) {
  return {
    path: file.path,
    type: nameOf(FileType, file.type),
    sizeBytes: Number(file.sizeBytes),
    mode: modeText(file.mode),
    ...(file.sticky && { sticky: true }),
    uid: file.uid ?? null,
    gid: file.gid ?? null,
    updateTime: timeText(file.updateTime),
    etag: file.etag,
    revision: Number(file.revision),
    operationId: file.operationId,
    sha256: hex(file.sha256),
    ...linkDocument(file.linkTarget),
    externallyChanged: file.externallyChanged,
    ...unsteadyDocument(file),
    ...(file.hardLinkId !== "" && { hardLinkId: file.hardLinkId }),
    volume: file.volume,
    xattrs: Object.fromEntries(Object.entries(file.xattrs).map(([name, value]) => [name, xattrDocument(value)])),
  };
}

/**
 * The `linkTarget` field, present only for a symbolic link. The target is a string if it is UTF-8, and otherwise
 * base64.
 */
export const linkDocument = (target: Uint8Array): { linkTarget?: ReturnType<typeof xattrDocument> } =>
  target.length > 0 ? { linkTarget: xattrDocument(target) } : {};

/** What follows the name of a symbolic link in a line; empty for everything else. */
export const arrowText = ({ linkTarget }: Pick<FileInfo, "linkTarget">): string =>
  linkTarget.length > 0 ? ` -> ${shownName(linkTarget)}` : "";

/** The JSON form of an entry in a listing. It has no `xattrs`, because the service does not read them for listings. */
export function entryDocument(file: FileInfo) {
  const { xattrs: _, ...entry } = fileDocument(file);
  return entry;
}

/**
 * The JSON form of an extended attribute's value: a string if it is UTF-8, otherwise base64. `tx` reads the same form.
 */
export function xattrDocument(value: Uint8Array): string | { readonly base64: string } {
  const bytes = Buffer.from(value);
  const text = bytes.toString();
  return Buffer.from(text).equals(bytes) ? text : { base64: bytes.toString("base64") };
}

/** Formats an extended attribute's value as one line, with control characters escaped and binary data in base64. */
export function xattrText(value: Uint8Array): string {
  const shown = xattrDocument(value);
  if (typeof shown !== "string") return `base64:${shown.base64}`;
  return CONTROL.test(shown) ? shownJson(shown) : shown;
}

export function revisionDocument(revision: Revision) {
  return {
    path: revision.path,
    revision: Number(revision.revision),
    kind: nameOf(RevisionKind, revision.kind),
    createTime: timeText(revision.createTime),
    sizeBytes: Number(revision.sizeBytes),
    mode: modeText(revision.mode),
    sha256: hex(revision.sha256),
    ...linkDocument(revision.linkTarget),
    etag: revision.etag,
    baseRevision: Number(revision.baseRevision),
    sourceRevision: Number(revision.sourceRevision),
    operationId: revision.operationId,
    identity: revision.identity,
    ...(revision.outside && { outside: true }),
    ...(revision.capturedBy && { capturedBy: revision.capturedBy }),
    labels: revision.labels,
    pinned: revision.pinned,
    ...unsteadyDocument(revision),
    ...(revision.minor && { minor: true }),
    ...(revision.movedFrom && { movedFrom: moveEndDocument(revision.movedFrom) }),
    ...(revision.movedTo && { movedTo: moveEndDocument(revision.movedTo) }),
    volume: revision.volume,
  };
}

/** The " by …" suffix that names the author of a change. Empty for an anonymous caller. */
export function authorText({
  outside,
  identity,
  capturedBy,
}: Pick<Revision, "outside" | "identity" | "capturedBy">): string {
  if (outside) return ` by another program${capturedBy && ` (capture: ${shellWord(capturedBy)})`}`;
  return identity && ` by ${shellWord(identity)}`;
}

const moveEndDocument = ({ path, revision }: MoveEnd) => ({ path, revision: Number(revision) });

type Counted = Pick<MutationResult, "ownersNotKept" | "attributesNotKept"> & {
  readonly modesWidened?: bigint;
  readonly warnings?: readonly string[];
};

/**
 * Sums up, over several results, the entries whose owner or other attributes could not be preserved and the files
 * that were opened, and collects the warnings. `Output` prints a warning for each count that is present.
 */
export function ownersDocument(...counted: readonly (Counted | undefined)[]) {
  const attributesNotKept = counted.reduce((sum, each) => sum + Number(each?.attributesNotKept ?? 0), 0);
  const ownersNotKept = counted.reduce((sum, each) => sum + Number(each?.ownersNotKept ?? 0), 0);
  const modesWidened = counted.reduce((sum, each) => sum + Number(each?.modesWidened ?? 0), 0);
  const warnings = counted.flatMap((each) => each?.warnings ?? []);
  return {
    ...(ownersNotKept > 0 && { ownersNotKept }),
    ...(attributesNotKept > 0 && { attributesNotKept }),
    ...(modesWidened > 0 && { modesWidened }),
    ...(warnings.length > 0 && { warnings }),
  };
}

export function resultDocument(result: MutationResult) {
  return {
    file: result.file === undefined ? null : fileDocument(result.file),
    revision: result.revision === undefined ? null : revisionDocument(result.revision),
    backupRevision: Number(result.backupRevision),
    operationId: result.operationId,
    requestId: result.requestId,
    traceId: result.traceId,
    replayed: result.replayed,
    validatedOnly: result.validatedOnly,
    ...(result.hardLinksSplit > 0n && { hardLinksSplit: Number(result.hardLinksSplit) }),
    ...ownersDocument(result),
  };
}

export function progressDocument(progress: RestoreProgress) {
  return {
    state: nameOf(RestoreState, progress.state),
    ...(progress.incompleteError && { incomplete: progress.incompleteError.message }),
    filesTotal: Number(progress.filesTotal),
    filesDone: Number(progress.filesDone),
    filesRestored: Number(progress.filesRestored),
    ...(progress.filesReplaced > 0n && { filesReplaced: Number(progress.filesReplaced) }),
    filesSkipped: Number(progress.filesSkipped),
    filesDeleted: Number(progress.filesDeleted),
    filesFailed: Number(progress.filesFailed),
    filesLeft: Number(progress.filesLeft),
    ...(progress.filesPartial > 0n && { filesPartial: Number(progress.filesPartial) }),
    ...(progress.timesNotKept > 0n && { timesNotKept: Number(progress.timesNotKept) }),
    ...(progress.filesExtra > 0n && { filesExtra: Number(progress.filesExtra), extraPaths: progress.extraPaths }),
    ...(progress.pointNote && { pointNote: progress.pointNote }),
    ...restoreSpaceDocument(progress),
    ...caveatsDocument(progress),
    bytesTotal: Number(progress.bytesTotal),
    bytesDone: Number(progress.bytesDone),
    currentPath: progress.currentPath,
    counting: progress.counting,
    ...(progress.queued && { queued: true }),
    ...(progress.waitingForLock && { waitingForLock: true }),
  };
}

const restoreSpaceDocument = ({ room, contentsDropped, bytesDropped, filesPossibleWork }: RestoreProgress) => ({
  ...(filesPossibleWork !== undefined && { filesPossibleWork: Number(filesPossibleWork) }),
  ...(room && {
    room: {
      neededBytes: Number(room.neededBytes),
      freeBytes: Number(room.freeBytes),
      keptBytes: Number(room.keptBytes),
      fits: room.fits,
    },
  }),
  ...(contentsDropped > 0n && { contentsDropped: Number(contentsDropped), bytesDropped: Number(bytesDropped) }),
});

/** The JSON fields that count what a restore or an undo could not reproduce, such as owners and hard links. */
export function caveatsDocument(progress: RestoreProgress) {
  return {
    ...ownersDocument(progress),
    ...(progress.entriesNarrowed > 0n && { entriesNarrowed: Number(progress.entriesNarrowed) }),
    ...(progress.filesUnsteady > 0n && { filesUnsteady: Number(progress.filesUnsteady) }),
    ...(progress.hardLinksNotKept > 0n && { hardLinksNotKept: Number(progress.hardLinksNotKept) }),
    ...(progress.directoryTimesNotKept > 0n && {
      directoryTimesNotKept: Number(progress.directoryTimesNotKept),
      undatedPaths: progress.undatedPaths,
    }),
  };
}

export const permissionsDocument = ({ narrowed, opened }: RestoreItem) => ({
  ...(narrowed && { narrowed }),
  ...(opened && { opened }),
});

export function itemDocument(item: RestoreItem) {
  const error = item.error === undefined ? undefined : SafefileError.fromStatus(item.error);
  return {
    path: item.path,
    action: nameOf(RestoreAction, item.action),
    revision: Number(item.revision),
    sourceRevision: Number(item.sourceRevision),
    sizeBytes: Number(item.sizeBytes),
    ...(item.replaces && { replaces: true }),
    ...(item.partial && { partial: true }),
    ...(item.mayBeWork && { mayBeWork: true }),
    ...permissionsDocument(item),
    ...unsteadyDocument(item),
    ...(item.note === "" ? {} : { note: item.note }),
    ...(error === undefined ? {} : { error: { message: error.message, reason: error.reason, code: error.status } }),
  };
}

export function incidentDocument(incident: Incident) {
  const { alarm } = incident;
  return {
    incidentId: incident.incidentId,
    kind: nameOf(IncidentKind, incident.kind),
    createTime: timeText(incident.createTime),
    resolveTime: timeText(incident.resolveTime),
    message: incident.message,
    path: incident.path,
    revision: Number(incident.revision),
    operationId: incident.operationId,
    outcome: incident.outcome === Outcome.UNSPECIFIED ? null : nameOf(Outcome, incident.outcome),
    incarnation: incident.incarnation,
    subjectIncarnation: incident.subjectIncarnation,
    traceId: incident.traceId,
    volume: incident.volume,
    ...(alarm && {
      alarm: {
        files: Number(alarm.files),
        filesDeleted: Number(alarm.filesDeleted),
        filesRewritten: Number(alarm.filesRewritten),
        gone: alarm.gone,
        captureId: alarm.captureId,
        snapshot: alarm.snapshot,
        snapshotTime: timeText(alarm.snapshotTime),
        command: alarm.command,
        evidence: alarm.evidence.map(({ kind, files, path, example, suffix, description }) => ({
          kind: nameOf(AlarmEvidenceKind, kind),
          files: Number(files),
          path,
          example,
          suffix,
          description,
        })),
        restorePath: alarm.restorePath || incident.path,
        laterSnapshot: alarm.laterSnapshot,
        ...(alarm.unsettled && { unsettled: true }),
      },
    }),
  };
}

/** The name of an enum value in lower case. An unknown value of a newer server is shown as its number. */
export function nameOf(of: Readonly<Record<number, string>>, value: number): string {
  return of[value]?.toLowerCase() ?? String(value);
}

/** The mode as four octal digits. */
export function modeText(mode: number): string {
  return mode.toString(8).padStart(4, "0");
}

/** The time as RFC 3339 in UTC, to the millisecond. Null when unset. */
export function timeText(time: WireTime | undefined): string | null {
  if (time === undefined) return null;
  return new Date(msOf(time)).toISOString();
}

/** `timeText` to the second, for lists. */
export const secondText = (time: WireTime | undefined): string | undefined =>
  time && `${timeText(time)!.slice(0, -5)}Z`;

/** Whole milliseconds since 1970. */
export function msOf({ seconds, nanos }: WireTime): number {
  return Number(seconds) * 1_000 + Math.floor(nanos / 1_000_000);
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
