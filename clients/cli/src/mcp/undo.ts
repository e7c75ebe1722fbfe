import { RestoreAction, type Revision, RevisionKind } from "@safefile/client";
import { z } from "zod";
import { filePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { undoLast } from "../undo/undo.js";
import { lastOwnChange } from "./authors.js";
import { adviceFor } from "./host-path.js";
import { Job } from "./job.js";
import { RESTORE_LABEL } from "./snapshot-tools.js";
import { type AgentContext, type Answer, defaulted, PATH, tool } from "./tool.js";

/** How many of the caller's newest jobs are searched to find the restore that made a change. */
const JOBS_MAX = 2_000;
const NAMED_MAX = 10;

export const undo = tool({
  description:
    "Take back your last change of a path; call it again for the one before. A file that you created is deleted, " +
    "and a file or directory that you deleted or moved comes back. It fails if somebody else has changed it since.",
  input: z.strictObject({
    path: PATH,
    whole: defaulted(z.boolean(), false).describe("Take back the whole transaction or restore that made this change"),
    partly: defaulted(z.boolean(), false).describe("With whole or a directory: go on although some files must stay"),
  }),
  async run(context, { path: typed, whole, partly }) {
    const path = filePath(typed);
    const last = await lastOwnChange(context, path);
    const isDirectory = last?.kind === RevisionKind.MAKE_DIRECTORY || last?.kind === RevisionKind.REMOVE_DIRECTORY;
    if (last && (whole || isDirectory)) return await undoCall(context, last, { whole, partly });
    const item = whole ? undefined : await undoLast(context, path, context.labels);
    const move = { movedBackTo: last?.movedFrom?.path, movedBackFrom: last?.movedTo?.path };
    if (item?.action === RestoreAction.DELETED) return { path, deleted: last?.movedFrom ? undefined : true, ...move };
    if (item?.action === RestoreAction.RESTORED)
      return {
        path,
        restoredRevision: Number(item.sourceRevision),
        ...move,
        ...(item.narrowed && { note: item.note }),
      };
    const why = item?.note ? `${item.note}. Use diff and patch to remove only your part` : "it has no change of yours";
    const advice = item ? undefined : adviceFor(typed);
    throw new CliError(`${path} stays as it is: ${why}.${advice ? ` ${advice}` : ""}`);
  },
});

/**
 * Reverts `change` together with the other changes of the same operation or restore job. If `change` was made by a
 * restore job and `whole` is false, only the job's changes in the directory `change.path` are reverted.
 */
async function undoCall(
  context: AgentContext,
  change: Revision,
  { whole, partly }: { readonly whole: boolean; readonly partly: boolean },
): Promise<Answer> {
  const { client, labels, signal } = context;
  const mark = change.labels[RESTORE_LABEL];
  const changes = mark ? { restoreId: await restoreWith(context, mark) } : { operationId: change.operationId };
  const tree = mark && !whole ? change.path : "";
  const plan = await Job.plan(context, await client.undo(tree, changes, { labels, dryRun: true, signal }));
  const stay = plan.counts.left + plan.counts.failed;
  if (stay + plan.changeCount === 0)
    throw new CliError(`${change.path} stays as it is: it has no change of yours that is still in effect.`);
  if (plan.changeCount > 0 && (plan.isComplete || partly)) return (await plan.apply()).answer();
  const details = plan.problems
    .slice(0, NAMED_MAX)
    .map(({ path, note, error }) => `${path}: ${error?.message ?? note}`);
  const advice = plan.changeCount > 0 ? "; give partly to take back the rest" : "";
  throw new CliError(`${stay} of the paths cannot go back. Nothing was changed${advice}.`, undefined, { details });
}

async function restoreWith({ client, signal }: AgentContext, mark: string): Promise<string> {
  let jobs = 0;
  for await (const { restoreId, request } of client.restores({ signal })) {
    if (request?.labels[RESTORE_LABEL] === mark && !request.dryRun) return restoreId;
    if (++jobs === JOBS_MAX) break;
  }
  throw new CliError("That restore is too long ago to take it back at once. Nothing was changed; undo each file.");
}
