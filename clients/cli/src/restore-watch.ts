import { type RestoreItem, type RestoreProgress, RestoreState, SafefileError } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { type Counts, Progress } from "./progress.js";
import { msOf } from "./shown.js";

/** Shows the progress of a job until it ends, and returns the last one. */
export async function followJob(
  context: CommandContext,
  restoreId: string,
  { label, ...options }: { readonly label: string; readonly cursor?: string; readonly notableOnly?: boolean },
  onItem: (item: RestoreItem, cursor: string) => Promise<void>,
): Promise<RestoreProgress> {
  const { client, output, signal } = context;
  const bar = new Progress(output, label, context.progress);
  const again = `watch it again with ${output.proposal`jobs watch ${restoreId}`}, or stop it with ${output.proposal`jobs cancel ${restoreId}`}`;
  let last: RestoreProgress | undefined;
  try {
    for await (const { event, cursor: seen } of client.watchRestore(restoreId, { ...options, signal })) {
      if (event.case === "item") await onItem(event.value, seen);
      if (event.case !== "progress") continue;
      last = event.value;
      await bar.update(countsOf(last));
    }
  } catch (error) {
    if (signal.aborted) throw new CliError(`The ${label} goes on without you; ${again}.`);
    if (last && error instanceof SafefileError && error.status === "UNAVAILABLE")
      output.note(`The ${label} goes on when a replica runs; ${again}.`);
    throw error;
  } finally {
    bar.stop();
  }
  if (last === undefined)
    throw new CliError(`The server reported nothing about restore ${restoreId}; its state is not known.`);
  return last;
}

/** Throws, with the cause, unless the job has come to all of its files. */
export async function checkComplete(
  { client, signal }: CommandContext,
  restoreId: string,
  { state }: RestoreProgress,
): Promise<void> {
  if (state === RestoreState.SUCCEEDED || state === RestoreState.PARTIALLY_FAILED) return;
  const rest = "files it had not reached are as they were.";
  if (state === RestoreState.CANCELLED) throw new CliError(`The restore was cancelled; ${rest}`, EXIT.failed);
  // An older replica does not tell the cause.
  const found = await client.getRestore(restoreId, { signal }).catch(() => undefined);
  throw new CliError(`The restore could not go on; ${rest} ${found?.error?.message ?? ""}`.trim(), EXIT.failed);
}

export const countsOf = (progress: RestoreProgress): Counts => ({
  filesTotal: Number(progress.filesTotal),
  filesDone: Number(progress.filesDone),
  bytesTotal: Number(progress.bytesTotal),
  bytesDone: Number(progress.bytesDone),
  ...(progress.counting && { filesExamined: Number(progress.filesExamined) }),
  filesPerSecond: progress.filesPerSecond,
  bytesPerSecond: progress.bytesPerSecond,
  ...(progress.remainingDuration && { remainingMs: msOf(progress.remainingDuration) }),
});
