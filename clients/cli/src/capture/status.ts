import {
  AdminService,
  EntryState,
  FileType,
  Protection,
  SafefileError,
  type StatusEntry,
  type StatusOptions,
  type StatusSummary,
} from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, volumePath } from "../command-context.js";
import type { ExcludeFlags } from "../excludes.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { nameOf } from "../shown.js";
import { excludeWords, storedText, treeExcludes } from "../tree-excludes.js";
import { unsteadyDocument } from "../unsteady.js";
import { entries, problemDocument, problemLine, spaceDocument, spaceText, treeText } from "./shown.js";
import { statusDetails } from "./status-details.js";
import { verdictDocument, verdictLines } from "./verdict.js";

/**
 * The maximum number of entries that the text output lists per state (unprotected, changed or deleted), unless `--all`
 * is given.
 */
const LINES_MAX = 20;

export interface StatusFlags extends ExcludeFlags {
  readonly all?: boolean;
  readonly check?: boolean;
  readonly checkSafe?: boolean;
}

/** `status [PATH]`. Returns the exit code. */
export async function status(context: CommandContext, typed: string | undefined, flags: StatusFlags): Promise<number> {
  const { output } = context;
  const { all = false, check = false, checkSafe = false } = flags;
  const path = volumePath(typed ?? "");
  const exclude = await treeExcludes(context, path, flags);
  // `onlyPrints` lets the command end successfully as soon as stdout is closed. With --check or --check-safe the
  // command must instead run to its end, because a script needs the exit code.
  if (!check && !checkSafe) output.onlyPrints();
  const entriesMax = all || output.json ? 0 : LINES_MAX;
  const { summary, listed } = await list(context, path, { exclude, fold: !all, entriesMax }).catch((error: unknown) =>
    withHint(context, path, error),
  );
  const { entriesExamined, entriesFailed, entriesSkipped, room, gone, storedExclude } = summary;
  const differing = differingIn(summary);
  const unlisted = differing + entriesFailed + entriesSkipped - listed;
  const isProtected = summary.protection === Protection.COMPLETE;
  const command = `${output.proposal`capture ${path}`.slice(0, -1)}${excludeWords(flags)}\``;
  const verdict = summary.verdict!;
  await output.item(
    {
      ...summaryDocument(summary),
      protected: isProtected,
      safe: summary.safe,
      ...(summary.damageKnown && { damageKnown: true }),
      verdict: verdictDocument(verdict),
      ...(output.json && (await statusDetails(context, path, verdict))),
      ...(summary.directoriesUnrestorable > 0n && { directoriesUnrestorable: Number(summary.directoriesUnrestorable) }),
      ...(summary.restoreWarnings.length > 0 && { restoreWarnings: summary.restoreWarnings }),
    },
    unlisted > 0n ? `and ${unlisted} more, which --all lists` : undefined,
    storedExclude.length > 0 ? `without what a schedule excludes: ${storedText(storedExclude)}` : undefined,
    gone ? `${treeText(path)} is gone: nothing is there. ${output.proposal`log ${path}`} has its history` : undefined,
    isProtected
      ? `${treeText(path)}${summary.safe ? " is protected" : ""}: ${entries(entriesExamined)}, none differs from its history`
      : `${treeText(path)}: ${countsText(summary)}; ${entries(entriesExamined)} examined`,
    differing > 0n && room ? `${command} stores them, in ${spaceText(room)}` : undefined,
    ...verdictLines(output, path, verdict),
  );
  return (check && !isProtected) || (checkSafe && !summary.safe) ? EXIT.unprotected : EXIT.ok;
}

/** `capture [PATH] --dry-run` */
export async function dryRun(context: CommandContext, path: string, exclude: readonly string[] = []): Promise<void> {
  const { summary } = await list(context, path, { exclude, fold: true });
  const { entriesExamined, entriesFailed, room } = summary;
  await context.output.item(
    summaryDocument(summary),
    `would capture ${treeText(path)}: ${countsText(summary)}; ${entries(entriesExamined)} examined`,
    differingIn(summary) > 0n && room ? `that takes ${spaceText(room)}` : undefined,
  );
  if (entriesFailed > 0n)
    throw new CliError(`${entries(entriesFailed)} would be left out, named above with the reason.`, EXIT.partial);
}

/**
 * Prints entries and problems as they arrive. Returns the summary and the number of entries that were listed. A line
 * that summarizes a directory also counts for all entries below that directory.
 */
async function list({ client, output, signal }: CommandContext, path: string, options: StatusOptions) {
  let listed = 0n;
  for await (const { event } of client.captures.status(path, { ...options, signal })) {
    if (event.case === "entry") {
      listed += 1n + event.value.entriesBelow;
      await output.item(entryDocument(event.value), entryLine(event.value));
    }
    if (event.case === "problem") {
      listed += 1n;
      await output.item({ event: "left_out", ...problemDocument(event.value) }, problemLine(event.value));
    }
    if (event.case === "summary") return { summary: event.value, listed };
  }
  throw new CliError("The comparison ended before it had seen everything.");
}

/** Rethrows `error`. After PERMISSION_DENIED it first prints the paths that the caller may read. */
async function withHint({ client, output, signal }: CommandContext, path: string, error: unknown): Promise<never> {
  if (error instanceof SafefileError && error.status === "PERMISSION_DENIED") {
    const caller = await client.call(AdminService.method.getVersion, {}, { signal }).catch(() => undefined);
    const [first, ...more] = caller?.readablePaths.filter((each) => each !== "" && each !== path) ?? [];
    if (first)
      output.note(
        `You may read ${[first, ...more].map((each) => shownName(each)).join(", ")}. Try ${output.proposal`status ${first}`}.`,
      );
  }
  throw error;
}

const differingIn = (summary: StatusSummary): bigint =>
  summary.entriesUnprotected + summary.entriesChanged + summary.entriesDeleted;

const countsText = (summary: StatusSummary): string =>
  [
    `${summary.entriesUnprotected} unprotected`,
    `${summary.entriesChanged} changed`,
    `${summary.entriesDeleted} deleted`,
    ...(summary.entriesFailed > 0n ? [`${summary.entriesFailed} left out`] : []),
  ].join(", ");

const entryDocument = ({ path, state, type, sizeBytes, entriesBelow, unsteady }: StatusEntry) => ({
  event: "entry",
  path,
  state: nameOf(EntryState, state),
  type: nameOf(FileType, type),
  sizeBytes: Number(sizeBytes),
  entriesBelow: Number(entriesBelow),
  ...unsteadyDocument({ unsteady }),
});

function entryLine({ path, state, type, sizeBytes, entriesBelow, unsteady }: StatusEntry): string {
  const size = sizeBytes > 0n ? `, ${sizeText(Number(sizeBytes))}` : "";
  const below = entriesBelow > 0n ? `  (with ${entries(entriesBelow)}${size})` : "";
  return `${nameOf(EntryState, state).padEnd(12)} ${shownName(type === FileType.DIRECTORY ? `${path}/` : path)}${below}${unsteady ? "  (unsteady: it kept changing while it was read)" : ""}`;
}

const summaryDocument = (summary: StatusSummary) => ({
  event: "end",
  entriesExamined: Number(summary.entriesExamined),
  entriesUnprotected: Number(summary.entriesUnprotected),
  entriesChanged: Number(summary.entriesChanged),
  entriesDeleted: Number(summary.entriesDeleted),
  ...(summary.entriesUnsteady > 0n && { entriesUnsteady: Number(summary.entriesUnsteady) }),
  entriesFailed: Number(summary.entriesFailed),
  entriesSkipped: Number(summary.entriesSkipped),
  sizeBytes: Number(summary.sizeBytes),
  room: spaceDocument(summary.room),
  gone: summary.gone,
  storedExclude: summary.storedExclude,
});
