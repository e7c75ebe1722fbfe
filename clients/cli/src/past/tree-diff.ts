import { type AsOf, type DiffEntry, DiffKind, FileType, isReason } from "@safefile/client";
import { type CommandContext, count, volumePath } from "../command-context.js";
import type { ExcludeFlags } from "../excludes.js";
import { CliError, EXIT } from "../failure.js";
import { shownContent } from "../names.js";
import { Reasons } from "../reasons.js";
import { entryDocument, modeText, nameOf } from "../shown.js";
import { treeExcludes, treeIncludes } from "../tree-excludes.js";
import { UNSTEADY } from "../unsteady.js";
import { parseWhen } from "../when.js";

export interface TreeDiffFlags extends ExcludeFlags {
  readonly include?: readonly string[];
  readonly from?: Date | string;
  readonly to?: Date | string;
  readonly patch?: boolean;
  readonly unified?: number;
}

const OPERATION = /^[0-9A-HJKMNP-TV-Z]{26}\.\d+$/;
/**
 * Matches the values of --from and --to that are always read as times: a time of day with an optional date, or a short
 * duration such as `2h`. Other forms, such as a bare date, could also name a snapshot, so `pointOf` first looks for a
 * snapshot of that name.
 */
const TIME = /^\s*((\d{4}-\d\d-\d\d[Tt ])?\d\d?:\d|(\d+[smhdw])+( ago)?\s*$)/;
const LETTERS: Readonly<Partial<Record<DiffKind, string>>> = {
  [DiffKind.ADDED]: "A",
  [DiffKind.DELETED]: "D",
  [DiffKind.MODIFIED]: "M",
  [DiffKind.TYPE]: "T",
  [DiffKind.ATTRIBUTES]: "P",
};
const MARKS: Readonly<Partial<Record<FileType, string>>> = { [FileType.DIRECTORY]: "/", [FileType.SYMLINK]: "@" };

/** Parses the value of --from or --to. Returns a Date if it is clearly a time, and otherwise the text itself. */
export const parseSide = (text: string, now: Date): Date | string => (TIME.test(text) ? parseWhen(text, now) : text);

/** Resolves one side of the diff. Undefined means the live tree. `snapshot:NAME` forces a snapshot name. */
async function pointOf(context: CommandContext, side: Date | string = "now"): Promise<AsOf | undefined> {
  if (side instanceof Date) return side;
  if (side === "now") return undefined;
  if (OPERATION.test(side)) return { operation: side };
  const time = timeIf(side, context.now());
  if (!time || (await isSnapshot(context, side))) return { snapshot: side.replace(/^snapshot:/, "") };
  context.output.note(`safefile: ${side} is ${time.toISOString()}`);
  return time;
}

async function isSnapshot({ client, signal }: CommandContext, name: string): Promise<boolean> {
  try {
    await client.snapshots.get(name, { signal });
    return true;
  } catch (error) {
    // A time such as "3 days ago" is no valid name.
    if (isReason(error, "BACKUP_VERSION") || isReason(error, "ARGUMENT_INVALID")) return false;
    throw error;
  }
}

function timeIf(text: string, now: Date): Date | undefined {
  try {
    return parseWhen(text, now);
  } catch {
    return undefined;
  }
}

/** `diff PATH --from POINT [--to POINT]` */
export async function diffTree(context: CommandContext, typed: string, flags: TreeDiffFlags): Promise<void> {
  const { client, output, signal } = context;
  const path = volumePath(typed);
  const base = await pointOf(context, flags.from);
  const target = await pointOf(context, flags.to);
  if (!base && !target)
    throw new CliError("Say with --from since when to compare: a time, a snapshot or an operation.", EXIT.usage);
  const { patch = false, unified } = flags;
  const contextLines = unified && Math.min(unified, 2 ** 31 - 1);
  const include = await treeIncludes(context, path, flags);
  const exclude = await treeExcludes(context, path, flags);
  const counts = { problems: 0, unpatched: 0 };
  const reasons = new Reasons();
  output.onlyPrints();
  const answers = client.history.diff(path, { base, target, patch, contextLines, include, exclude, signal });
  for await (const { entries, data, pointNotes } of answers) {
    for (const note of pointNotes) output.pointNote(note);
    if (output.json || !patch) await output.items(entries, documentOf, (entry) => lineOf(entry, path));
    for (const entry of entries) {
      if (entry.problem) counts.problems += 1;
      else if (patch && isBeyondPatch(entry)) counts.unpatched += 1;
      for (const remark of [entry.problem, entry.note]) if (remark) reasons.add(entry.path, remark);
      if (patch && (entry.base?.unsteady || entry.target?.unsteady)) reasons.add(entry.path, `It ${UNSTEADY}.`);
    }
    if (data.length === 0) continue;
    if (output.json) await output.item({ event: "patch", text: Buffer.from(data).toString() });
    else
      await output.bytes(output.streams.stdout.isTTY ? Buffer.from(shownContent(Buffer.from(data).toString())) : data);
  }
  for (const line of reasons.lines) output.note(line);
  if (counts.unpatched > 0)
    output.note(
      `safefile: Git has no form for the other attributes of ${count(counts.unpatched, "path")}; without -p, they are listed.`,
    );
  if (counts.problems === 0) return;
  const lack = patch ? "The patch lacks" : "History cannot compare";
  throw new CliError(`${lack} ${count(counts.problems, "path")}, named above with the reason.`, EXIT.partial);
}

/** Whether the attributes differ in a way that a git patch cannot express. Git records only the executable bit. */
function isBeyondPatch({ kind, base, target }: DiffEntry): boolean {
  if (!base || !target || base.type !== target.type) return false;
  const modes = base.mode ^ target.mode;
  if (base.type === FileType.FILE && modes !== 0) return (modes & ~0o111) !== 0 || (modes & 0o100) === 0;
  return kind === DiffKind.ATTRIBUTES || base.uid !== target.uid || base.gid !== target.gid;
}

const documentOf = ({ path, kind, base, target, problem, note }: DiffEntry) => ({
  event: "entry",
  path,
  kind: nameOf(DiffKind, kind),
  from: base ? entryDocument(base) : null,
  to: target ? entryDocument(target) : null,
  ...(problem && { problem }),
  ...(note && { note }),
});

function lineOf({ path, kind, base, target }: DiffEntry, tree: string): string {
  const name =
    path === tree
      ? (base ?? target)?.type === FileType.DIRECTORY
        ? "."
        : path
      : path.slice(tree === "" ? 0 : tree.length + 1);
  const hasModes = base && target && base.type === target.type && base.mode !== target.mode;
  const modes =
    hasModes && kind !== DiffKind.UNKNOWN ? `  (mode ${modeText(base.mode)} to ${modeText(target.mode)})` : "";
  const unsteady = base?.unsteady || target?.unsteady ? "  (unsteady)" : "";
  return `${LETTERS[kind] ?? "?"} ${name}${MARKS[(target ?? base)?.type ?? FileType.FILE] ?? ""}${modes}${unsteady}`;
}
