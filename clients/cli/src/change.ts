import { type ChangeOptions, type MutationResult, RevisionKind } from "@safefile/client";
import type { ChangeFlags } from "./change-flags.js";
import { type CommandContext, count, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import type { Output } from "./output.js";
import type { RevisionName } from "./revision-name.js";
import { resultDocument } from "./shown.js";
import { type BatchFlags, inBatches } from "./tree-jobs.js";

type RmFlags = ChangeFlags & BatchFlags & { readonly recursive?: boolean };

/** `rm PATH…` */
export async function rm(context: CommandContext, typed: readonly string[], options: RmFlags): Promise<void> {
  const { client, output, signal, timeoutMs } = context;
  const [path = "", ...more] = typed.map(filePath);
  if (more.length > 0) return await removeAll(context, [path, ...more], options);
  if (options.inBatches) return await inBatches(context, { action: "remove", path }, options);
  const recursive = options.recursive ?? false;
  const result = await client.remove(path, { ...changeOptions(options), deadlineMs: timeoutMs, recursive, signal });
  const undo = undoOf(output, path, result);
  await output.result(resultDocument(result), `${path} is deleted${undo === undefined ? "" : `; undo with ${undo}`}`);
}

/** Deletes several paths in one transaction. */
async function removeAll(context: CommandContext, paths: readonly string[], options: RmFlags): Promise<void> {
  const { client, output, signal } = context;
  const recursive = options.recursive ?? false;
  const named = new Set(paths);
  const isBelowAnother = (path: string): boolean =>
    [...path.matchAll(/\//g)].some(({ index }) => named.has(path.slice(0, index)));
  const tops = [...named].filter((path) => !recursive || !isBelowAnother(path));
  const steps = tops.map((path) => ({ action: "remove", path, recursive }) as const);
  const { result } = await client.changeTree(steps, { ...changeOptions(options), signal });
  const undo = undoOfOperation(output, result);
  await output.result(
    { ...resultDocument(result), paths: tops },
    `${count(named.size, "path")} deleted; undo with ${undo}`,
  );
  output.warn(result.warnings);
}

/** The command that brings back what was deleted. */
function undoOf(output: Output, path: string, result: MutationResult): string | undefined {
  const { revision, backupRevision } = result;
  if (backupRevision > 0n) return output.proposal`restore ${path} --revision ${backupRevision}`;
  return revision?.kind === RevisionKind.REMOVE_DIRECTORY ? undoOfOperation(output, result) : undefined;
}

export const undoOfOperation = (output: Output, { operationId }: MutationResult): string =>
  output.proposal`undo --operation ${operationId} --keep-times`;

/** `rollback PATH REVISION` */
export async function rollback(
  { client, output, signal }: CommandContext,
  typed: string,
  name: RevisionName,
  options: ChangeFlags & { readonly dryRun?: boolean; readonly keepTimes?: boolean },
): Promise<void> {
  const path = filePath(typed);
  const { path: source = path, number } = name;
  const { dryRun: validateOnly = false, keepTimes = false } = options;
  const { ifRevision, etag, ...change } = { ...changeOptions(options), validateOnly, signal };
  const condition = { ...(ifRevision !== undefined && { ifRevision }), ...(etag !== undefined && { etag }) };
  const result = await (source === path
    ? client.rollback(path, number, { ...change, ...condition, keepTimes })
    : client.copy(source, path, { ...change, revision: number, overwrite: true, targetPrecondition: condition }));
  const revision = source === path ? number : `${source}@${number}`;
  const undo = result.backupRevision > 0n ? `; revision ${result.backupRevision} holds what was there before` : "";
  const planned = result.file ? `would replace ${path} with` : `would restore ${path} to`;
  const line = validateOnly
    ? `${planned} revision ${revision}`
    : `${path} is revision ${result.revision?.revision}, with the content of ${revision}${undo}`;
  await output.result(resultDocument(result), line);
  warnOfRestored(output, result);
}

/** Prints the warnings of a change that has brought back a revision. Throws if that has the damage of an alarm. */
export function warnOfRestored(output: Output, { warnings, alarmId }: MutationResult): void {
  output.warn(warnings);
  if (alarmId)
    throw new CliError(`That content seems damaged; see the alarm ${alarmId} in \`safefile incidents\`.`, EXIT.partial);
}

/** `rebuild-index` */
export async function rebuildIndex({ client, output, timeoutMs, signal }: CommandContext): Promise<void> {
  const deadline = timeoutMs === undefined ? {} : { deadlineMs: timeoutMs };
  const { paths, revisions, journals, records, duration } = await client.rebuildIndex({ ...deadline, signal });
  const durationMs = duration === undefined ? 0 : Number(duration.seconds) * 1_000 + duration.nanos / 1_000_000;
  await output.result(
    {
      paths: Number(paths),
      revisions: Number(revisions),
      journals: Number(journals),
      records: Number(records),
      durationMs,
    },
    `${paths} paths and ${revisions} revisions from ${records} records of ${journals} journals`,
  );
}

/** Says which revision a path is at after a change, and which revision holds the replaced content. */
export const changedLine = (path: string, result: MutationResult): string => `${path} is ${revisionLine(result)}`;

export function revisionLine({ revision, backupRevision, replayed }: MutationResult): string {
  const undo = backupRevision > 0n ? `; revision ${backupRevision} holds what was there before` : "";
  const again = replayed ? " (already done by an earlier call)" : "";
  return `revision ${revision?.revision}${undo}${again}`;
}

export function changeOptions({ requestId, ifRevision, etag, label, lockId }: ChangeFlags): ChangeOptions {
  return {
    ...(requestId === undefined ? {} : { requestId }),
    ...(ifRevision === undefined ? {} : { ifRevision }),
    ...(etag === undefined ? {} : { etag }),
    ...(label === undefined ? {} : { labels: label }),
    ...(lockId === undefined ? {} : { lockId }),
  };
}
