import {
  EntryState,
  FileType,
  Protection,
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
import { excludeText, excludeWords, treeExcludes } from "../tree-excludes.js";
import { unsteadyDocument } from "../unsteady.js";
import { safetyOf, withHint } from "./safety.js";
import { entries, problemDocument, problemLine, spaceDocument, spaceText, treeText } from "./shown.js";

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
  const safety = await safetyOf(context, path);
  // An alarm means that a capture has found signs of damage, such as a mass deletion. Once the capture has stored the
  // damaged state, the tree matches its history again. Calling it "protected" would mislead, so name the alarm instead.
  const hasAlarm = summary.alarmOpen || safety.document.alarms?.length;
  const verdict = hasAlarm ? "has an open alarm" : summary.damageKnown ? "has known damage" : "is protected";
  await output.item(
    {
      ...summaryDocument(summary),
      protected: isProtected,
      safe: summary.safe,
      ...(summary.damageKnown && { damageKnown: true }),
      ...safety.document,
      ...(summary.directoriesUnrestorable > 0n && { directoriesUnrestorable: Number(summary.directoriesUnrestorable) }),
      ...(summary.restoreWarnings.length > 0 && { restoreWarnings: summary.restoreWarnings }),
    },
    unlisted > 0n ? `and ${unlisted} more, which --all lists` : undefined,
    storedExclude.length > 0
      ? `without what a schedule excludes: ${storedExclude.map(excludeText).join(", ")}`
      : undefined,
    gone ? `${treeText(path)} is gone: nothing is there. ${output.proposal`log ${path}`} has its history` : undefined,
    isProtected
      ? `${treeText(path)} ${verdict}: ${entries(entriesExamined)}, none differs from its history`
      : `${treeText(path)}: ${countsText(summary)}; ${entries(entriesExamined)} examined`,
    differing > 0n && room ? `${command} stores them, in ${spaceText(room)}` : undefined,
    ...safety.lines,
    ...summary.restoreWarnings.map((warning) => `${"WARNING".padEnd(16)}${shownName(warning)}`),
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
