/**
 * Replaces an error message of the service with one that names the underlying cause. For example, `rollback` of a
 * directory fails because the revision is not found. A stat after the failure often shows why: the path is a directory,
 * has no history, or does not exist.
 */
import { type FileInfo, FileType, isReason, SafefileError } from "@safefile/client";
import type { Command } from "commander";
import { type CommandContext, volumePath } from "./command-context.js";
import { asOfFrom } from "./commands/point.js";
import { hasMetLink, resolutionOf } from "./deployed-path.js";
import { CliError, failureOf } from "./failure.js";
import { inCommandWords, withWaitOption } from "./field-words.js";
import { shownName } from "./names.js";
import { withOtherSpelling } from "./other-spelling.js";
import type { Output } from "./output.js";

/** The time limit of the calls that look for the cause. It is short, because they delay the error message. */
const PROBE_MS_MAX = 2_000;

type Advice = (output: Output, path: string, isTarget: boolean) => string;

const list: Advice = (output, path) => `Name a file in it: ${output.proposal`ls ${path}`} lists them.`;
const into: Advice = (_, path) => `To put something into it, write ${shownName(`${path}/`)} or name the new file.`;
const keep: Advice = (output, path) => `${output.proposal`snapshot create ${path} NAME`} keeps the state of a tree.`;

/** The commands that expect a single file, each with the advice to print if the path is a directory. */
const FOR_DIRECTORY: Readonly<Record<string, Advice>> = {
  cat: list,
  edit: list,
  append: list,
  patch: list,
  chmod: list,
  attr: list,
  get: () => "Add -r to copy it with all that is in it.",
  rm: () => "Add -r to delete it with all that is in it.",
  put: into,
  mv: (output, path, isTarget) =>
    isTarget ? into(output, path, true) : "Move it without a condition on its revision.",
  cp: (output, path, isTarget) => (isTarget ? into(output, path, true) : "Add -r to copy it with all that is in it."),
  diff: () => "Say with --from since when to compare it.",
  rollback: (output, path) => `${output.proposal`restore ${path} --as-of TIME`} brings a directory back.`,
  restore: (_, __, isTarget) =>
    isTarget ? "Name the new file with --to." : "A directory goes back to a point: give --as-of or --snapshot.",
  pin: keep,
  unpin: (output, path) => `${output.proposal`snapshot list ${path}`} shows what keeps states of it.`,
  purge: () => "Add -r for the files below it.",
};

interface Cause {
  readonly sentence: string;
  readonly advice: string;
}

/** Returns the error with a more helpful message, if one is found. Its reason and exit code do not change. */
export async function withRealCause(error: unknown, context: CommandContext, command: Command): Promise<unknown> {
  const other = await withOtherSpelling(error, context);
  if (other) return other;
  // A command such as `sync` wraps the error of the service, to add its own advice.
  if (error instanceof CliError && error.failure?.reason === "LOCK_TIMEOUT") {
    const message = withWaitOption(error.failure.message, command);
    return new CliError(message, error.exitCode, { cause: error.cause, failure: { ...error.failure, message } });
  }
  // The rewritten messages say "Nothing was changed", so they must not be used if the change may have committed.
  if (!(error instanceof SafefileError) || error.outcome === "UNKNOWN" || error.outcome === "COMMITTED") return error;
  // Nor for a purge that finds no revisions: an earlier attempt may have removed them.
  if (command.name() === "purge" && error.metadata.lacks === "revisions") return error;
  const probing = { ...context, signal: AbortSignal.any([context.signal, AbortSignal.timeout(PROBE_MS_MAX)]) };
  const isAboutOne = Object.hasOwn(FOR_DIRECTORY, command.name()) && !command.opts().recursive;
  const probe = hasMetLink(error) ? linkCauseOf : isAboutOne && causeOf;
  const cause = probe ? await probe(error, probing, command).catch(() => undefined) : undefined;
  const message = cause ? `${cause.sentence} Nothing was changed.` : inCommandWords(error, command);
  if (message === undefined) return error;
  const failure = { ...failureOf(error, context.address), message, ...(cause && { advice: cause.advice }) };
  return new CliError(message, failure.exitCode, { cause: error, failure });
}

async function linkCauseOf(
  { metadata }: SafefileError,
  context: CommandContext,
  command: Command,
): Promise<Cause | undefined> {
  const found = await resolutionOf(context, metadata.path ?? "");
  if (!found) return undefined;
  const { linkPath, linkTarget, releasePath } = found;
  // `releasePath` is set if the link was made by `safefile deploy`. For `purge` through such a link, the service's own
  // error already has the right advice, so keep it.
  if (releasePath && command.name() === "purge") return undefined;
  const rule = releasePath ? "this call does not follow it" : "the service follows no link";
  const sentence = `${linkPath} is a symbolic link to ${shownName(linkTarget)}, and ${rule}.`;
  if (releasePath) return { sentence, advice: `Deploy a new release, or name ${shownName(releasePath)}.` };
  return { sentence, advice: `Name the ${linkPath === metadata.path ? "file" : "path"} that it leads to.` };
}

async function causeOf(error: SafefileError, context: CommandContext, command: Command): Promise<Cause | undefined> {
  const { output, signal } = context;
  const { reason, metadata } = error;
  // The service has named the deleted link of a deployed path.
  if (reason === "PATH_NOT_FOUND" && metadata.link) return undefined;
  // The snapshot is missing, whatever is at the path.
  if (metadata.snapshot) return undefined;
  const operand = (...names: string[]): string | undefined => {
    const typed = command.args[command.registeredArguments.findIndex((each) => names.includes(each.name()))];
    return typed && volumePath(typed);
  };
  const path = metadata.path ?? operand("path", "paths", "source");
  const wantsRevision =
    reason === "BACKUP_VERSION" ||
    (reason === "PATH_NOT_FOUND" && command.name() === "restore" && !asOfFrom(command.opts())) ||
    (reason === "ARGUMENT_INVALID" && metadata.lacks !== undefined) ||
    (reason === "PRECONDITION_FAILED" && metadata.condition === "if_revision");
  const isObstacle =
    (reason === "PATH_INVALID" && metadata.what !== undefined) ||
    (reason === "DIRECTORY_NOT_EMPTY" && command.name() === "rm");
  if (!path || !(wantsRevision || isObstacle || reason === "ALREADY_EXISTS")) return undefined;
  const file = await context.client.stat(path, { signal }).catch((failure: unknown) => {
    if (!isReason(failure, "PATH_NOT_FOUND")) throw failure;
  });
  if (!file) {
    if (await wasDirectory(context, path))
      return { sentence: `${path} was a directory.`, advice: `${output.proposal`restore ${path}`} brings it back.` };
    if (!["BACKUP_VERSION", "PATH_NOT_FOUND"].includes(reason ?? "") || (await hasRevisions(context, path, signal)))
      return undefined;
    const advice = "Check the path. What other programs delete can come back only if it was captured before.";
    return { sentence: `Nothing is at ${path}, and it has no history.`, advice };
  }
  if (file.type === FileType.DIRECTORY) {
    const advice = FOR_DIRECTORY[command.name()]!(output, path, [operand("target"), command.opts().to].includes(path));
    return { sentence: `${path} is a directory.`, advice };
  }
  return wantsRevision ? noRevision(file, reason === "PRECONDITION_FAILED", output) : undefined;
}

function noRevision({ path, type, revision, externallyChanged }: FileInfo, isCondition: boolean, output: Output) {
  if (revision > 0n || type !== FileType.FILE || (externallyChanged && !isCondition)) return undefined;
  const sentence = externallyChanged
    ? `${path} is at no revision: another program has changed it since its last one.`
    : `${path} has no history: another program wrote it, and it has not been captured.`;
  const advice = isCondition
    ? `Read it again, and give --etag from ${output.proposal`stat ${path}`}.`
    : `${output.proposal`capture ${path}`} protects it from now on. Its earlier contents are not known.`;
  return { sentence, advice };
}

async function wasDirectory({ client, signal }: CommandContext, path: string): Promise<boolean> {
  const first = await client.history
    .deleted(path, { signal })
    .next()
    .catch(() => undefined);
  return first?.done === false && (first.value.path !== path || first.value.type === FileType.DIRECTORY);
}

const hasRevisions = ({ client }: CommandContext, path: string, signal: AbortSignal): Promise<boolean> =>
  client
    .revisions(path, { pageSize: 1, signal })
    .next()
    .then(
      ({ done }) => !done,
      (error: unknown) => !isReason(error, "PATH_NOT_FOUND"),
    );
