/** Formats captures, their problems and their disk space, as text and as JSON. */

import { type Capture, type CaptureProblem, type CaptureRoom, CaptureState } from "@safefile/client";
import { spelled } from "#services/model/paths/spelling.js";
import { sizeText } from "#services/model/size-text.js";
import { shownName, textOfName } from "../names.js";
import { shownState } from "../progress.js";
import { nameOf, timeText } from "../shown.js";
import { unsteadyLines } from "../unsteady.js";

/** `1 entry`, `2 entries`. */
export const entries = (number: bigint | number): string => `${number} ${Number(number) === 1 ? "entry" : "entries"}`;

export const treeText = (path = ""): string => (path === "" ? "the volume" : shownName(path));

export const spaceDocument = (room: CaptureRoom | undefined) =>
  room ? { neededBytes: Number(room.neededBytes), freeBytes: Number(room.freeBytes) } : null;

export function spaceText({ neededBytes, freeBytes }: CaptureRoom): string {
  const text = `up to ${sizeText(Number(neededBytes))} of space; a capture may use ${sizeText(Number(freeBytes))}`;
  return neededBytes > freeBytes ? `${text}, so it may stop early, before the volume is full` : text;
}

/**
 * The JSON form of an entry that a capture could not store. Usually `path` is the entry's path. If the entry has no
 * valid path, `path` is its parent directory and `name` is its name: a string, or base64 if it is not UTF-8.
 */
export const problemDocument = ({ path, name, reason, skipped }: CaptureProblem) => ({
  path,
  ...(name.length > 0 && { name: textOfName(name) ?? { base64: Buffer.from(name).toString("base64") } }),
  reason,
  skipped,
});

export function problemLine({ path, name, reason, skipped }: CaptureProblem): string {
  const whole = name.length === 0 ? path || "." : `${path && `${path}/`}${spelled(name)}`;
  return `${(skipped ? "skipped" : "left out").padEnd(12)} ${shownName(whole)} ${reason}`;
}

export function captureDocument(capture: Capture) {
  const { captureId, request, progress, identity, incarnation, takeovers, scheduled } = capture;
  const counts = Object.entries(progress ?? {}).filter(([, value]) => typeof value === "bigint");
  return {
    captureId,
    path: request?.path,
    exclude: request?.exclude,
    state: nameOf(CaptureState, progress?.state ?? 0),
    ...(progress?.queued && { queued: true }),
    ...Object.fromEntries(counts.map(([name, value]) => [name, Number(value)])),
    room: spaceDocument(progress?.room),
    scheduled,
    createTime: timeText(capture.createTime),
    endTime: timeText(capture.endTime),
    identity,
    incarnation,
    takeovers,
    error: capture.error?.message ?? null,
    problems: capture.problems.map(problemDocument),
    unsteadyPaths: capture.unsteadyPaths,
  };
}

export function captureLine({ captureId, request, progress, createTime, scheduled }: Capture): string {
  const state = shownState({ state: nameOf(CaptureState, progress?.state ?? 0), queued: progress?.queued }).padEnd(16);
  const done = `${progress?.entriesDone}/${progress?.entriesTotal}`.padStart(15);
  return `${captureId}  ${timeText(createTime)}  ${state}${done}  ${shownName(request?.path || ".")}${scheduled ? " (scheduled)" : ""}`;
}

/** The problems of a capture, each on its line, then its counts. */
export function resultLines({ request, progress, problems, unsteadyPaths }: Capture): string[] {
  if (!progress) return [];
  const { entriesExamined, entriesNew, entriesChanged, entriesDeleted, entriesFailed, entriesSkipped } = progress;
  const unnamed = Number(entriesFailed + entriesSkipped) - problems.length;
  const counts = [
    `${entriesNew} new`,
    `${entriesChanged} changed`,
    `${entriesDeleted} deleted`,
    progress.entriesUnsteady > 0n && `${progress.entriesUnsteady} unsteady`,
    entriesFailed > 0n && `${entriesFailed} left out`,
    entriesSkipped > 0n && `${entriesSkipped} skipped`,
  ];
  const isWhole = progress.state === CaptureState.SUCCEEDED;
  return [
    ...problems.map(problemLine),
    ...(unnamed > 0 && problems.length > 0 ? [`and ${unnamed} more`] : []),
    ...unsteadyLines(unsteadyPaths, unsteadyPaths.length && progress.entriesUnsteady),
    `captured ${isWhole ? "" : "part of "}${treeText(request?.path)}: ${counts.filter(Boolean).join(", ")}; ${entries(entriesExamined)} examined`,
  ];
}
