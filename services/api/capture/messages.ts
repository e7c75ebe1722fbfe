import { create } from "@bufbuild/protobuf";
import { durationFromMs, timestampFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "#gen/capture_service_pb.js";
import type { CaptureRoom } from "../../capture/engine/space.js";
import { CAPTURES, type CaptureJobRequest, type CaptureView, type JobProgress, NO_COUNTS } from "../../capture/job.js";
import type { Problem } from "../../capture/problems.js";
import type { Schedule } from "../../capture/schedule-store.js";
import type { MayFollow } from "../../jobs/jobs.js";
import { abbreviationOf, shownExclude, splitExclude } from "../../model/patterns/exclude.js";
import type { CallContext } from "../grpc/call.js";
import type { Rights } from "../grpc/rights.js";
import { followedBy, isQueued, toCompletion, toJobFields } from "../jobs.js";

/** A tree inherits the excludes of all schedules below it. Those beyond this size are abbreviated as one entry. */
const INHERITED_BYTES_MAX = 1024 * 1024;

/**
 * Returns a test for whether the caller may see a capture, which is a job that records a tree's current files in the
 * history. Its creator and administrators may. If a schedule started it, so may every reader of the whole tree.
 */
export const captureFollowedBy =
  (context: CallContext): MayFollow<CaptureJobRequest> =>
  (request) =>
    (request.isScheduled === true && context.rights.mayReadAll(request.path)) || followedBy(context)(request);

/**
 * Selects the exclude patterns to show in a response. Some patterns are inherited from the capture schedule of an
 * ancestor directory, and may reveal names anywhere below it. Those are shown only if the caller may read all of that
 * directory.
 */
export function shownExcludes(exclude: readonly string[], rights: Rights): string[] {
  const shown: string[] = [];
  const abbreviated: string[] = [];
  let inheritedBytes = 0;
  for (const entry of exclude.map(shownExclude)) {
    const { tree } = splitExclude(entry);
    if (tree === undefined) shown.push(entry);
    else if (rights.mayReadAll(tree)) {
      inheritedBytes += Buffer.byteLength(entry);
      (inheritedBytes > INHERITED_BYTES_MAX ? abbreviated : shown).push(entry);
    }
  }
  return abbreviated.length > 0 ? [...shown, abbreviationOf(abbreviated.join("\n"))] : shown;
}

/** It takes the right to read the whole tree, because a schedule's globs and counts tell of all of it. */
export const mayKnowSchedule = (path: string, rights: Rights): boolean =>
  rights.mayAdminister() || rights.mayReadAll(path);

export const toRoom = ({ neededBytes, freeBytes }: CaptureRoom): v1.CaptureRoom =>
  create(v1.CaptureRoomSchema, { neededBytes: BigInt(neededBytes), freeBytes: BigInt(freeBytes) });

export const toProblem = ({ path, name = "", reason, isSkipped }: Problem): v1.CaptureProblem =>
  create(v1.CaptureProblemSchema, {
    path,
    name: Buffer.from(name, "base64"),
    reason,
    skipped: isSkipped,
  });

function toProgress(progress: JobProgress): v1.CaptureProgress {
  const { state, counting, room } = progress;
  const counts = (Object.keys(NO_COUNTS) as (keyof typeof NO_COUNTS)[]).map((name) => [name, BigInt(progress[name])]);
  return create(v1.CaptureProgressSchema, {
    ...Object.fromEntries(counts),
    state: v1.CaptureState[state],
    counting,
    room: room && toRoom(room),
    entriesUnsteady: BigInt(progress.entriesUnsteady ?? 0),
  });
}

/** Converts a capture job to its API message, omitting the paths that the caller may not read. */
export function toCapture(volume: string, { job, status }: CaptureView, rights: Rights): v1.Capture {
  const { path, exclude, labels, isScheduled = false } = job.request;
  const mayRead = ({ path, name }: Problem) =>
    name === undefined ? rights.mayRead(path) : rights.mayReadUnnamed(path);
  return create(v1.CaptureSchema, {
    captureId: job.id,
    request: { volume, path, exclude: shownExcludes(exclude, rights), labels, requestId: job.requestId || job.id },
    progress: {
      ...toProgress(status.progress),
      queued: isQueued(status),
      ...toCompletion(CAPTURES, { job, status }, rights),
    },
    problems: status.problems?.filter(mayRead).map(toProblem),
    unsteadyPaths: status.unsteadyPaths?.filter((each) => rights.mayRead(each)),
    ...toJobFields({ job, status }, rights),
    scheduled: isScheduled,
    excludeWarnings: job.request.excludeWarnings ?? [],
  });
}

/** A capture as an item of a list: without its per-path details. */
export const toListedCapture = (volume: string, { job, status }: CaptureView, rights: Rights): v1.Capture =>
  toCapture(volume, { job, status: { ...status, problems: [], unsteadyPaths: [] } }, rights);

export const toSchedule = ({ request, intervalMs, updateTimeMs }: Schedule, lastCapture?: v1.Capture) =>
  create(v1.CaptureScheduleSchema, {
    path: request.path,
    exclude: request.exclude.map(shownExclude),
    interval: durationFromMs(intervalMs),
    identity: request.identity,
    updateTime: timestampFromMs(updateTimeMs),
    lastCapture,
    keep: request.keep,
    excludeWarnings: request.excludeWarnings ?? [],
  });
