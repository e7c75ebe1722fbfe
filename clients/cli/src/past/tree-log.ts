import { FileType, isReason, type LoggedOperation, RevisionKind } from "@safefile/client";
import { type CommandContext, count, volumePath } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { isLastingRefusal } from "../lasting-refusal.js";
import { type LogOptions, log } from "../log.js";
import { shellWord } from "../names.js";
import { authorText, nameOf, revisionDocument, timeText } from "../shown.js";

const PAGE_SIZE = 100;
const OF_DIRECTORIES = new Set([RevisionKind.MAKE_DIRECTORY, RevisionKind.REMOVE_DIRECTORY]);

/** `log PATH`: the operations on a directory, or the revisions of a file. */
export async function logAny(
  context: CommandContext,
  typed: string,
  options: LogOptions & { readonly revisions?: boolean; readonly operations?: boolean },
): Promise<void> {
  const path = volumePath(typed);
  if (options.operations) {
    // If no operation was found and the path is unknown, it is probably mistyped. Call `stat` only to make it throw the
    // service's "not found" error.
    if ((await logTree(context, path, options)) === 0 && (await typeOf(context, path)) === "unknown")
      await context.client.stat(path, { signal: context.signal });
    return;
  }
  const type = options.revisions || options.follow !== undefined ? "file" : await typeOf(context, path);
  if (type === "file") return await log(context, typed, options);
  const shown = await logTree(context, path, options);
  // For an unknown path, `log` throws the service's "not found" error.
  if (shown === 0 && type === "unknown") await log(context, typed, options);
  else if (shown === 0) {
    const { output } = context;
    output.note(`${path || "The volume"} has no history. ${output.proposal`capture ${path}`} protects what is in it.`);
  }
}

/**
 * Returns the type of the path, or its last type if it is deleted, or "unknown" if it neither exists nor has a
 * revision. After another lasting refusal it returns "file". The caller then runs `log`, which gets the same refusal
 * and reports it.
 */
async function typeOf({ client, signal }: CommandContext, path: string): Promise<"file" | "directory" | "unknown"> {
  if (path === "") return "directory";
  try {
    return (await client.stat(path, { signal })).type === FileType.DIRECTORY ? "directory" : "file";
  } catch (error) {
    if (!isLastingRefusal(error)) throw error;
    if (!isReason(error, "PATH_NOT_FOUND")) return "file";
  }
  return await client.getRevision(path, 0, { signal }).then(
    ({ kind }) => (OF_DIRECTORIES.has(kind) ? "directory" : "file"),
    (error: unknown) => {
      if (!isLastingRefusal(error)) throw error;
      return isReason(error, "BACKUP_VERSION") ? "unknown" : "file";
    },
  );
}

/** Returns how many operations it has printed. */
async function logTree(
  { client, output, signal }: CommandContext,
  path: string,
  { limit = Number.POSITIVE_INFINITY }: LogOptions,
): Promise<number> {
  let shown = 0;
  let warning = "";
  const onWarning = (text: string): void => {
    warning = text;
  };
  output.onlyPrints();
  const pageSize = Math.min(limit, PAGE_SIZE);
  for await (const operation of client.history.operations(path, { signal, pageSize, onWarning })) {
    await output.item(documentOf(operation), ...linesOf(operation));
    if (++shown === limit) break;
  }
  if (warning) throw new CliError(warning, EXIT.partial);
  return shown;
}

const documentOf = (operation: LoggedOperation) => ({
  operationId: operation.operationId,
  createTime: timeText(operation.createTime),
  identity: operation.identity,
  ...(operation.capturedBy && { capturedBy: operation.capturedBy }),
  labels: operation.labels,
  capture: operation.capture,
  paths: Number(operation.paths),
  kinds: Object.fromEntries(operation.kinds.map(({ kind, paths }) => [nameOf(RevisionKind, kind), Number(paths)])),
  revisions: operation.revisions.map(revisionDocument),
});

function linesOf(operation: LoggedOperation) {
  const { operationId, createTime, labels, capture, paths, kinds, revisions } = operation;
  const named = revisions.map(({ kind, path, revision, movedFrom, movedTo }) => {
    const end = movedTo ?? movedFrom;
    const move = end?.path ? ` ${movedTo ? "to" : "from"} ${shellWord(end.path)}` : "";
    return `${nameOf(RevisionKind, kind)} ${shellWord(path)} r${revision}${move}`;
  });
  const counts = kinds.map((each) => `${each.paths} ${nameOf(RevisionKind, each.kind)}`).join(", ");
  const isSingle = paths === 1n && !capture;
  const what = isSingle ? named[0] : `${capture ? "capture of " : ""}${count(Number(paths), "path")}: ${counts}`;
  const outside = capture && kinds.some(({ kind }) => kind !== RevisionKind.STORED_AGAIN);
  const by = authorText({ ...operation, outside });
  const labelled = Object.entries(labels).map(([key, value]) => ` ${shellWord(key)}=${shellWord(value)}`);
  const more = Number(paths) - named.length;
  const below = isSingle ? [] : [...named, ...(more > 0 ? [`and ${more} more`] : [])];
  return [
    `${timeText(createTime)}  ${operationId}  ${what}${by}${labelled.join("")}`,
    ...below.map((line) => `    ${line}`),
  ];
}
