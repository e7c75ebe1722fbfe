import { type RestoreItem, type RestoreProgress, RestoreState, restoreError, SafefileError } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { type Counts, Progress, QUEUED_LINE } from "../progress.js";
import { msOf } from "../shown.js";
import { DropReport } from "./space.js";

/** Shows the progress of a job until it ends, and returns the last progress message. */
export async function followJob(
  context: CommandContext,
  restoreId: string,
  {
    label,
    dryRun = false,
    savesDrops = false,
    ...options
  }: {
    readonly label: string;
    readonly dryRun?: boolean;
    readonly savesDrops?: boolean;
    readonly notableOnly?: boolean;
  },
  onItem: (item: RestoreItem, cursor: string) => Promise<void>,
): Promise<RestoreProgress> {
  const { client, output, signal } = context;
  const bar = new Progress(output, label, context.progress);
  const again = `watch it again with ${output.proposal`jobs watch ${restoreId}`}, or stop it with ${output.proposal`jobs cancel ${restoreId}`}`;
  const drops = new DropReport(output, dryRun, savesDrops);
  let last: RestoreProgress | undefined;
  try {
    for await (const { event, cursor: seen } of client.watchRestore(restoreId, { ...options, signal })) {
      if (event.case === "item") await onItem(event.value, seen);
      if (event.case !== "progress") continue;
      if (event.value.queued && !last?.queued) output.note(QUEUED_LINE);
      if (event.value.waitingForLock && !last?.waitingForLock) output.note(waitLine(output, event.value));
      last = event.value;
      await drops.add(last);
      await bar.update({
        ...countsOf(last),
        filesDone: Number(last.filesProcessed),
        bytesDone: Number(last.bytesProcessed),
      });
    }
  } catch (error) {
    if (signal.aborted) throw new CliError(`The ${label} goes on without you; ${again}.`);
    if (last && error instanceof SafefileError && error.status === "UNAVAILABLE")
      output.note(`The ${label} goes on when a replica runs; ${again}.`);
    throw error;
  } finally {
    bar.stop();
    await drops.end();
  }
  if (last === undefined)
    throw new CliError(`The server reported nothing about restore ${restoreId}; its state is not known.`);
  return last;
}

export const waitLine = (output: CommandContext["output"], { currentPath }: RestoreProgress): string =>
  `waiting for a lock on ${shownName(currentPath || "its tree")}; ${output.proposal`locks`} names the holder`;

/** Throws, with the cause, unless the job has processed all its files. */
export function checkFinished(restoreId: string, last: RestoreProgress): void {
  if (last.state !== RestoreState.SUCCEEDED && last.state !== RestoreState.PARTIALLY_FAILED)
    checkComplete(restoreId, last, {});
}

const EXITS: Readonly<Record<string, (typeof EXIT)[keyof typeof EXIT]>> = {
  inside_damage: EXIT.partial,
  paths_left: EXIT.partial,
  paths_in_doubt: EXIT.partial,
  hard_links_not_kept: EXIT.partial,
  link_only: EXIT.partial,
  parts_missing: EXIT.partial,
  nothing_selected: EXIT.notFound,
};

/** If the job is incomplete, throws the service's message, followed by the `advice` for its cause. */
export function checkComplete(
  restoreId: string,
  last: RestoreProgress,
  advice: Readonly<Record<string, string | undefined>>,
): void {
  const error = restoreError(restoreId, last);
  if (!error) return;
  const { cause = "" } = error.metadata;
  throw new CliError(`${error.message} ${advice[cause] ?? ""}`.trim(), EXITS[cause] ?? EXIT.failed);
}

export const countsOf = (progress: RestoreProgress): Counts => ({
  filesTotal: Number(progress.filesTotal),
  filesDone: Number(progress.filesDone),
  bytesTotal: Number(progress.bytesTotal),
  bytesDone: Number(progress.bytesDone),
  ...(progress.queued && { queued: true }),
  ...(progress.counting && { filesExamined: Number(progress.filesExamined) }),
  filesPerSecond: progress.filesPerSecond,
  bytesPerSecond: progress.bytesPerSecond,
  ...(progress.remainingDuration && { remainingMs: msOf(progress.remainingDuration) }),
});
