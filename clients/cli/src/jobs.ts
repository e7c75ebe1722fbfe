/**
 * The `jobs` command. The service has separate APIs for restores, captures and batched tree changes. This module
 * presents all three as one list of jobs.
 */

import { SafefileError } from "@safefile/client";
import { watchCapture } from "./capture/capture.js";
import { cancelCapture, showCapture } from "./capture/jobs.js";
import { captureDocument } from "./capture/shown.js";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { shownName } from "./names.js";
import { shownState } from "./progress.js";
import { finishLines } from "./restore/finish.js";
import { cancelRestore, restoreDocument, showRestore, stateText } from "./restore/jobs.js";
import { watchRestore } from "./restore/restore.js";
import { cancelTreeJob, showTreeJob, treeJobDocument, watchTreeJob } from "./tree-jobs.js";

/** A job in the list. `document` also has the fields that are specific to its kind. */
interface Listed {
  readonly document: {
    jobId: string;
    kind: string;
    state?: string;
    queued?: boolean;
    createTime: string | null;
    path?: string;
  };
  readonly done: bigint | undefined;
  readonly total: bigint | undefined;
  readonly remark: string;
  /** Takes the place of the document's state in the text. */
  readonly state?: string;
}

type OfJob = (context: CommandContext, jobId: string) => Promise<unknown>;

interface Kind {
  /** Newest first. */
  list(context: CommandContext, activeOnly: boolean): AsyncGenerator<Listed>;
  readonly get: OfJob;
  readonly show: OfJob;
  readonly watch: OfJob;
  readonly cancel: OfJob;
}

const KINDS: readonly Kind[] = [
  {
    async *list({ client, output, signal }, activeOnly) {
      for await (const job of client.restores({ activeOnly, signal })) {
        const document = { jobId: job.restoreId, ...restoreDocument(job) };
        const remark = [document.dryRun ? " (dry run)" : "", ...finishLines(output, job)].join("; ");
        yield {
          document,
          done: job.progress?.filesDone,
          total: job.progress?.filesTotal,
          remark,
          state: stateText(job),
        };
      }
    },
    get: ({ client, signal }, id) => client.getRestore(id, { signal }),
    show: showRestore,
    async watch(context, id) {
      const { request } = await context.client.getRestore(id, { signal: context.signal });
      await watchRestore(context, id, { dryRun: request?.dryRun ?? false });
    },
    cancel: cancelRestore,
  },
  {
    async *list({ client, signal }, activeOnly) {
      for await (const job of client.captures.list({ activeOnly, signal })) {
        const document = { jobId: job.captureId, kind: "capture", ...captureDocument(job) };
        const remark = job.scheduled ? " (scheduled)" : "";
        yield { document, done: job.progress?.entriesDone, total: job.progress?.entriesTotal, remark };
      }
    },
    get: ({ client, signal }, id) => client.captures.get(id, { signal }),
    show: showCapture,
    watch: watchCapture,
    cancel: cancelCapture,
  },
  {
    async *list({ client, signal }, activeOnly) {
      for await (const job of client.treeJobs.list({ activeOnly, signal })) {
        const own = treeJobDocument(job);
        const remark = own.target ? ` to ${shownName(own.target)}` : "";
        const document = { kind: own.action, ...own };
        yield { document, done: job.progress?.entriesDone, total: job.progress?.entriesTotal, remark };
      }
    },
    get: ({ client, signal }, id) => client.treeJobs.get(id, { signal }),
    show: showTreeJob,
    watch: watchTreeJob,
    cancel: cancelTreeJob,
  },
];

/** `jobs [JOB_ID]` */
export async function jobs(context: CommandContext, jobId: string | undefined, flags: { readonly active?: boolean }) {
  const { output } = context;
  output.onlyPrints();
  if (jobId !== undefined) return await withJob("show")(context, jobId);
  const lists = KINDS.map((kind) => kind.list(context, flags.active ?? false));
  const next = async (list: AsyncGenerator<Listed>): Promise<Listed | undefined> => (await list.next()).value;
  const heads = await Promise.all(lists.map(next));
  if (!heads.some(Boolean)) output.note(flags.active ? "No job is running." : "There is no recent job.");
  while (heads.some(Boolean)) {
    const times = heads.map((head) => head && (head.document.createTime ?? ""));
    const at = times.indexOf(
      times
        .filter((time) => time !== undefined)
        .sort()
        .at(-1),
    );
    // `item` would repeat the warnings of every old job.
    await output.items([heads[at]!], ({ document }) => document, lineOf);
    heads[at] = await next(lists[at]!);
  }
}

function lineOf({ document, done = 0n, total = 0n, remark, state = document.state ?? "" }: Listed): string {
  const { jobId, createTime, kind, path } = document;
  const counts = `${done}/${total}`.padStart(15);
  return `${jobId}  ${createTime}  ${shownState({ ...document, state }).padEnd(16)}${counts}  ${kind} ${shownName(path || ".")}${remark}`;
}

/** `jobs watch JOB_ID` and `jobs cancel JOB_ID`. An id does not reveal the kind of job, so each kind is tried. */
export const withJob =
  (action: "show" | "watch" | "cancel") =>
  async (context: CommandContext, jobId: string): Promise<void> => {
    for (const kind of KINDS) {
      const isFound = await kind.get(context, jobId).then(Boolean, (error: unknown) => {
        if (!(error instanceof SafefileError && error.status === "NOT_FOUND")) throw error;
      });
      if (isFound) return void (await kind[action](context, jobId));
    }
    throw new CliError(
      `There is no job ${shownName(jobId)} that you may see; ${context.output.proposal`jobs`} lists them. A job is kept for 30 days, and of scheduled captures only the newest.`,
      EXIT.notFound,
    );
  };
