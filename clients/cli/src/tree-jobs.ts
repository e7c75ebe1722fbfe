import { SafefileError, type TreeJob, TreeJobAction, TreeJobState, type TreeWork } from "@safefile/client";
import { entries } from "./capture/shown.js";
import type { ChangeFlags } from "./change-flags.js";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { shownName } from "./names.js";
import type { Output } from "./output.js";
import { Progress, QUEUED_LINE, shownState } from "./progress.js";
import { nameOf, ownersDocument, timeText } from "./shown.js";

export interface BatchFlags extends Pick<ChangeFlags, "requestId" | "label" | "lockId"> {
  readonly inBatches?: boolean;
  readonly merge?: boolean;
  readonly watch?: boolean;
}

/** `mv`, `rm -r` and `cp -r` with `--in-batches` */
export async function inBatches(context: CommandContext, work: TreeWork, flags: BatchFlags) {
  const { client, output, signal } = context;
  const { requestId, lockId, label: labels, watch = true } = flags;
  const { jobId } = await client.treeJobs.start(work, { requestId, lockId, labels, signal });
  const line = `started job ${jobId}; follow it with ${output.proposal`jobs watch ${jobId}`}`;
  await output.item({ event: "started", jobId }, watch ? undefined : line);
  if (watch) await watchTreeJob(context, jobId);
}

/** Follows a job to its end, and throws unless it is complete. */
export async function watchTreeJob(context: CommandContext, jobId: string): Promise<void> {
  const { output } = context;
  const job = await follow(context, jobId);
  const { state, batchesDone, incompleteError } = job.progress ?? {};
  const isDone = !incompleteError && state === TreeJobState.SUCCEEDED;
  await output.item({ event: "end", ...treeJobDocument(job) }, isDone ? resultOf(output, job) : undefined);
  output.warn(job.progress?.warnings);
  if (isDone) return;
  const details = job.error ? [`${batchesDone ? "The next batch failed: " : ""}${job.error.message}`] : [];
  throw new CliError(resultOf(output, job), batchesDone ? EXIT.partial : EXIT.failed, { details });
}

export async function showTreeJob({ client, output, signal }: CommandContext, jobId: string): Promise<void> {
  await show(output, await client.treeJobs.get(jobId, { signal }));
}

/** Returns when the job has ended. */
export async function cancelTreeJob({ client, output, signal }: CommandContext, jobId: string): Promise<void> {
  let job = await client.treeJobs.cancel(jobId, { signal });
  for await (const each of client.treeJobs.watch(jobId, { signal })) job = each;
  await show(output, job);
}

/** Shows the progress of a job, and returns it when it has ended. */
async function follow(context: CommandContext, jobId: string): Promise<TreeJob> {
  const { client, output, signal } = context;
  const again = `watch it again with ${output.proposal`jobs watch ${jobId}`}, or stop it with ${output.proposal`jobs cancel ${jobId}`}`;
  let bar: Progress | undefined;
  let last: TreeJob | undefined;
  try {
    for await (const job of client.treeJobs.watch(jobId, { signal })) {
      if (job.progress?.queued && !last?.progress?.queued) output.note(QUEUED_LINE);
      last = job;
      const { state, counting, entriesTotal, entriesDone } = last.progress ?? {};
      if (state === TreeJobState.RUNNING && !counting) bar ??= new Progress(output, actionOf(last), context.progress);
      await bar?.update({ filesTotal: Number(entriesTotal), filesDone: Number(entriesDone) });
    }
  } catch (error) {
    if (signal.aborted) throw new CliError(`The job goes on without you; ${again}.`);
    if (last && error instanceof SafefileError && error.status === "UNAVAILABLE")
      output.note(`The job goes on when a replica runs; ${again}.`);
    throw error;
  } finally {
    bar?.stop();
  }
  if (!last || last.progress?.state === TreeJobState.RUNNING)
    throw new CliError(`The server did not report the end of the job; ${again}.`);
  return last;
}

function show(output: Output, job: TreeJob): Promise<void> {
  output.warn(job.progress?.warnings);
  const result = job.progress?.state === TreeJobState.RUNNING ? [] : [resultOf(output, job)];
  return output.result(treeJobDocument(job), lineOf(job), ...result, ...(job.error ? [job.error.message] : []));
}

const actionOf = ({ request }: TreeJob): string => nameOf(TreeJobAction, request?.action ?? 0).toLowerCase();

export function treeJobDocument(job: TreeJob) {
  const { jobId, request, progress, identity, incarnation, takeovers } = job;
  return {
    jobId,
    action: actionOf(job),
    path: request?.path,
    target: request?.targetPath || null,
    state: nameOf(TreeJobState, progress?.state ?? 0),
    ...(progress?.queued && { queued: true }),
    entriesTotal: Number(progress?.entriesTotal),
    entriesDone: Number(progress?.entriesDone),
    batchesDone: Number(progress?.batchesDone),
    ...ownersDocument(progress),
    createTime: timeText(job.createTime),
    endTime: timeText(job.endTime),
    identity,
    incarnation,
    takeovers,
    error: job.error?.message ?? null,
  };
}

function lineOf(job: TreeJob): string {
  const { jobId, createTime, entriesDone, entriesTotal, action, path = "", target, ...rest } = treeJobDocument(job);
  const what = `${action} ${shownName(path)}${target ? ` to ${shownName(target)}` : ""}`;
  return `${jobId}  ${createTime}  ${shownState(rest).padEnd(10)}${`${entriesDone}/${entriesTotal}`.padStart(17)}  ${what}`;
}

/** The result of a finished job, with the commands that continue or undo it. */
function resultOf(output: Output, job: TreeJob): string {
  const { jobId, action, path = "", target, entriesDone, entriesTotal, batchesDone } = treeJobDocument(job);
  const label = `tree-job=${jobId}`;
  const tree = treeAround(path, target ?? path);
  const undo = tree
    ? output.proposal`undo ${tree} --label ${label} --keep-times`
    : output.proposal`undo --label ${label} --keep-times`;
  if (job.progress?.state === TreeJobState.SUCCEEDED) {
    const done = target ? `${action === "move" ? "moved" : "copied"} to ${shownName(target)}` : "deleted";
    return `${shownName(path)} is ${done}: ${entries(entriesDone)}${batchesDone > 0 ? `; undo with ${undo}` : ""}`;
  }
  const end = job.progress?.state === TreeJobState.CANCELLED ? "was cancelled" : "could not go on";
  if (batchesDone === 0) return `The job ${end}. Nothing was changed.`;
  const rest = !target
    ? output.proposal`rm -r ${path} --in-batches`
    : action === "move"
      ? output.proposal`mv ${path} ${target} --in-batches --merge`
      : output.proposal`cp -r ${path} ${target} --in-batches --merge`;
  return `The job ${end} after ${entriesDone} of ${entries(entriesTotal)}, which stay done. Do the rest with ${rest}, or go back with ${undo}.`;
}

/**
 * Returns the deepest common ancestor of two paths. The suggested `undo` command is limited to that directory to make
 * it faster: an undo by label scans the history of the whole tree that it is given.
 */
function treeAround(one: string, other: string): string {
  const names = one.split("/");
  const others = other.split("/");
  const shared = names.findIndex((name, at) => name !== others[at]);
  return shared < 0 ? one : names.slice(0, shared).join("/");
}
