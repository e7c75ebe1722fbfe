import { create, fromJson, type JsonValue } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import type * as v1 from "#gen/recovery_service_pb.js";
import {
  RestoreAction,
  RestoreItemSchema,
  RestoreProgressSchema,
  RestoreSchema,
  RestoreState,
  StartRestoreRequestSchema,
} from "#gen/recovery_service_pb.js";
import { hasEnded, RESTORES, type RestoreJob, type RestoreView } from "../../restore/job.js";
import type { Restores } from "../../restore/restores.js";
import { fits } from "../../restore/space/refusal.js";
import type { Drop, RestoreItem } from "../../restore/step.js";
import { TYPES } from "../grpc/messages.js";
import type { Rights } from "../grpc/rights.js";
import { isQueued, toCompletion, toJobFields, toShownError } from "../jobs.js";

export const askedOf = ({ asked }: RestoreJob): v1.StartRestoreRequest =>
  fromJson(StartRestoreRequestSchema, asked as JsonValue, { ignoreUnknownFields: true });

/**
 * Converts a restore job to its API message. Paths that the caller may not read are omitted, here and in `toProgress`.
 */
export async function toRestore(view: RestoreView, restores: Restores, rights: Rights): Promise<v1.Restore> {
  const { job } = view;
  const remainder = await restores.remainderOf(view);
  const finisher = remainder && (await restores.finisherOf(job.id));
  return create(RestoreSchema, {
    restoreId: job.id,
    request: { ...askedOf(job), requestId: job.requestId || job.id },
    progress: toProgress(view, rights),
    appliedRestoreId: (await restores.applierOf(job))?.job.id ?? "",
    finishable: remainder !== undefined && !finisher,
    finishingRestoreId: finisher?.job.id ?? "",
    warnings: [...(job.request.warnings ?? [])],
    failures: (await restores.failures(view))
      .filter(({ path }) => rights.mayRead(path))
      .map((item) => toItem(item, rights)),
    ...toJobFields(view, rights),
  });
}

export function toProgress(view: RestoreView, rights: Rights, drops: readonly Drop[] = []): v1.RestoreProgress {
  const { progress } = view.status;
  const { room } = progress;
  const processed = (done: number, most = 0) => BigInt(hasEnded(view.status) ? done : Math.max(done, most));
  return create(RestoreProgressSchema, {
    ...toCompletion(RESTORES, view, rights),
    filesProcessed: processed(progress.filesDone, progress.filesProcessed),
    bytesProcessed: processed(progress.bytesDone, progress.bytesProcessed),
    state: RestoreState[progress.state],
    filesTotal: BigInt(progress.filesTotal),
    filesDone: BigInt(progress.filesDone),
    filesRestored: BigInt(progress.filesRestored),
    filesReplaced: BigInt(progress.filesReplaced ?? 0),
    filesSkipped: BigInt(progress.filesSkipped),
    filesDeleted: BigInt(progress.filesDeleted),
    filesFailed: BigInt(progress.filesFailed),
    filesLeft: BigInt(progress.filesLeft),
    filesPartial: BigInt(progress.filesPartial ?? 0),
    ownersNotKept: BigInt(progress.ownersNotKept ?? 0),
    attributesNotKept: BigInt(progress.attributesNotKept ?? 0),
    modesWidened: BigInt(progress.modesWidened ?? 0),
    entriesNarrowed: BigInt(progress.entriesNarrowed ?? 0),
    timesNotKept: BigInt(progress.timesNotKept ?? 0),
    filesExtra: BigInt(progress.filesExtra ?? 0),
    extraPaths: progress.extraPaths?.filter((path) => rights.mayRead(path)) ?? [],
    pointNote: progress.pointNote ?? "",
    filesUnsteady: BigInt(progress.filesUnsteady ?? 0),
    hardLinksNotKept: BigInt(progress.hardLinksNotKept ?? 0),
    directoryTimesNotKept: BigInt(progress.directoryTimesNotKept ?? 0),
    undatedPaths: progress.undatedPaths?.filter((path) => rights.mayRead(path)) ?? [],
    bytesTotal: BigInt(progress.bytesTotal),
    bytesDone: BigInt(progress.bytesDone),
    currentPath: rights.mayRead(progress.currentPath) ? progress.currentPath : "",
    counting: progress.counting,
    queued: isQueued(view.status),
    waitingForLock: progress.isWaiting === true && !hasEnded(view.status),
    room: room && {
      neededBytes: BigInt(room.neededBytes),
      freeBytes: BigInt(room.freeBytes),
      keptBytes: BigInt(room.keptBytes),
      fits: fits(room),
    },
    contentsDropped: BigInt(progress.contentsDropped ?? 0),
    bytesDropped: BigInt(progress.bytesDropped ?? 0),
    filesPossibleWork: progress.filesPossibleWork === undefined ? undefined : BigInt(progress.filesPossibleWork),
    dropped: drops
      .filter(({ path }) => rights.mayRead(path))
      .map(({ path, revision, sizeBytes, signs, listed }) => ({
        path,
        revision: BigInt(revision),
        sizeBytes: BigInt(sizeBytes),
        damaged: signs > 0,
        etag: listed?.etag ?? "",
      })),
    filesExamined: BigInt(progress.filesExamined),
    filesPerSecond: progress.filesPerSecond,
    bytesPerSecond: progress.bytesPerSecond,
    ...(progress.remainingMs !== undefined && { remainingDuration: durationFromMs(progress.remainingMs) }),
  });
}

export const toItem = (item: RestoreItem, rights: Rights): v1.RestoreItem =>
  create(RestoreItemSchema, {
    path: item.path,
    action: RestoreAction[item.action],
    replaces: item.action === "RESTORED" && item.replaces === true,
    revision: BigInt(item.revision),
    sourceRevision: BigInt(item.sourceRevision),
    sizeBytes: BigInt(item.sizeBytes),
    type: TYPES[item.type],
    note: item.note ?? "",
    unsteady: item.action === "RESTORED" && item.isUnsteady === true,
    partial: item.isPartial ?? false,
    mayBeWork: item.action === "RESTORED" && item.mayLoseWork === true,
    narrowed: item.isNarrowed ?? false,
    opened: item.action === "RESTORED" && item.type === "directory" && item.isOpened === true,
    ...(item.error ? { error: toShownError(item.error, rights) } : {}),
  });
