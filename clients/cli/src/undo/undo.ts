import { randomUUID } from "node:crypto";
import { RecoveryService, type RestoreItem, SafefileError } from "@safefile/client";
import { type CommandContext, volumePath } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { checkFinished, followJob } from "../restore/watch.js";
import { treeExcludes, treeIncludes } from "../tree-excludes.js";
import { Report } from "./report.js";

type Labels = Readonly<Record<string, string>>;

export interface UndoFlags {
  readonly identity?: string;
  readonly label?: Labels;
  readonly restore?: string;
  readonly operation?: string;
  readonly since?: Date;
  readonly until?: Date;
  readonly include?: string[];
  readonly exclude?: string[];
  readonly excludeFrom?: string[];
  readonly keepTimes?: boolean;
  readonly dryRun?: boolean;
  readonly lockId?: string;
}

/** `undo [PATH]` */
export async function undo(context: CommandContext, typed: string | undefined, flags: UndoFlags): Promise<void> {
  const { client, signal } = context;
  const { identity, label: labels, restore: restoreId, operation: operationId, since, until, dryRun = false } = flags;
  // An empty name, as from a variable that is not set, must not widen the undo to all callers.
  if (identity === "")
    throw new CliError("--identity needs a caller, such as token:worker. Nothing was done.", EXIT.usage);
  if (identity && !since)
    throw new CliError(
      "--identity needs --since, the time of the first change to take back. Nothing was done.",
      EXIT.usage,
    );
  const [changes, ...more] = [
    identity && since ? { identity, labels, since, until } : labels && { labels, since, until },
    restoreId && { restoreId },
    operationId && { operationId },
  ].filter((each) => each !== undefined);
  if (!changes || more.length > 0)
    throw new CliError(
      "Say what to take back with --restore, or --operation, or one or both of --identity and --label.",
      EXIT.usage,
      {
        details: [
          `To bring back a file or directory instead, use ${context.output.proposal`restore ${typed ?? "PATH"}`}.`,
        ],
      },
    );
  if ((since || until) && !identity && !labels)
    throw new CliError(
      "--since and --until go only with --identity or --label. `safefile restore --as-of` goes back to a time.",
      EXIT.usage,
    );
  const include = await treeIncludes(context, volumePath(typed ?? ""), flags);
  const exclude = await treeExcludes(context, volumePath(typed ?? ""), flags);
  const { restoreId: undoId } = await client.undo(volumePath(typed ?? ""), changes, {
    ...flags,
    include,
    exclude,
    signal,
  });
  const report = new Report(context.output, dryRun);
  const last = await followJob(context, undoId, { label: "undo" }, (item) => report.item(item));
  checkFinished(undoId, last);
  await report.end(undoId, last);
}

/** Takes back the newest change of one path that has `labels`. Undefined when there is none. */
export async function undoLast(
  context: CommandContext,
  path: string,
  labels: Labels,
): Promise<RestoreItem | undefined> {
  const { client, volume, signal } = context;
  const point = { case: "undo" as const, value: { labels, lastOnly: true } };
  const request = { volume, path, point, labels, requestId: randomUUID() };
  const { restoreId } = await client.call(RecoveryService.method.startRestore, request, { signal });
  let found: RestoreItem | undefined;
  const last = await followJob({ ...context, progress: false }, restoreId, { label: "undo" }, async (item) => {
    // The undo of a move reports both the source and the target, so pick the item for `path`.
    if (item.path === path) found = item;
  });
  checkFinished(restoreId, last);
  if (found?.error) throw SafefileError.fromStatus(found.error);
  return found;
}
