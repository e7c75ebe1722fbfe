import { setTimeout as sleep } from "node:timers/promises";
import { type Restore, RestoreState } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { shownName } from "../names.js";
import { paceText, shownState } from "../progress.js";
import { itemDocument, nameOf, progressDocument, timeText } from "../shown.js";
import { finishLines, isStopped } from "./finish.js";
import { failureLine, remarksOn, summary } from "./restore.js";
import { countsOf, waitLine } from "./watch.js";

const KINDS = {
  asOfTime: "restore",
  asOfOperation: "restore",
  asOfSnapshot: "restore",
  undo: "undo",
  planId: "apply-plan",
  finishId: "restore",
};
const POLL_MS = 200;

export async function showRestore(context: CommandContext, restoreId: string): Promise<void> {
  await show(context, await context.client.getRestore(restoreId, { signal: context.signal }));
}

/** Returns when the job has ended, so that an undo can follow. */
export async function cancelRestore(context: CommandContext, restoreId: string): Promise<void> {
  const { client, signal } = context;
  let restore = await client.cancelRestore(restoreId, { signal });
  while (restore.progress?.state === RestoreState.RUNNING) {
    await sleep(POLL_MS);
    restore = await client.getRestore(restoreId, { signal });
  }
  await show(context, restore);
}

async function show(context: CommandContext, restore: Restore): Promise<void> {
  if (!restore.progress) return;
  const { output } = context;
  const { progress, request, appliedRestoreId, failures } = restore;
  const sums = `${summary(progress, request?.dryRun ?? false)}${paceText(countsOf(progress))}`;
  await output.result(
    restoreDocument(restore),
    lineOf(restore),
    sums,
    ...remarksOn(progress, request?.dryRun ?? false),
    ...(progress.waitingForLock ? [waitLine(output, progress)] : []),
    ...(appliedRestoreId ? [`Its plan was applied by job ${appliedRestoreId}.`] : []),
    ...(progress.incompleteError ? [progress.incompleteError.message] : []),
    ...finishLines(output, restore),
    ...failures.map(failureLine),
  );
}

const kindOf = ({ request }: Restore): string => (request?.point.case ? KINDS[request.point.case] : "import");

export function restoreDocument(restore: Restore) {
  const { restoreId, request, progress, identity, incarnation, takeovers } = restore;
  return {
    restoreId,
    kind: kindOf(restore),
    path: request?.path,
    ...(request?.targetPath && { target: request.targetPath }),
    dryRun: request?.dryRun,
    ...(restore.appliedRestoreId && { appliedRestoreId: restore.appliedRestoreId }),
    ...(restore.finishable && { finishable: true }),
    ...(restore.finishingRestoreId && { finishingRestoreId: restore.finishingRestoreId }),
    ...(progress && { ...progressDocument(progress), ...countsOf(progress) }),
    createTime: timeText(restore.createTime),
    endTime: timeText(restore.endTime),
    identity,
    incarnation,
    takeovers,
    error: restore.error?.message ?? null,
    failures: restore.failures.map(itemDocument),
  };
}

/** The state for people. A job that has left work has not succeeded, and nothing fails in a dry run. */
export function stateText({ request, progress }: Restore): string {
  const isShort =
    progress?.incompleteError &&
    (progress.state === RestoreState.SUCCEEDED || (request?.dryRun && !isStopped(progress)));
  return isShort ? "incomplete" : nameOf(RestoreState, progress?.state ?? 0);
}

function lineOf(restore: Restore): string {
  const { restoreId, request, progress, createTime } = restore;
  const state = shownState({ state: stateText(restore), queued: progress?.queued }).padEnd(16);
  const changed = progress ? progress.filesRestored + progress.filesDeleted : 0n;
  const files = `${changed}/${progress?.filesTotal}`.padStart(13);
  const target = request?.targetPath ? ` to ${shownName(request.targetPath)}` : "";
  return `${restoreId}  ${timeText(createTime)}  ${state}${files}  ${kindOf(restore)}${request?.dryRun ? " (dry run)" : ""} ${shownName(request?.path || ".")}${target}`;
}
