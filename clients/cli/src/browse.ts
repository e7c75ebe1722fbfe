import { type FileInfo, FileType, type LeftOutEntry } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, volumePath } from "./command-context.js";
import type { PointFlags } from "./commands/point.js";
import { noteRelease } from "./deployed-path.js";
import { CliError, EXIT } from "./failure.js";
import { leftOutDocument, leftOutIn, leftOutLine, leftOutOf, leftOutSentence, nameless } from "./left-out.js";
import { shownName } from "./names.js";
import { viewOf } from "./past/view.js";
import { Reasons } from "./reasons.js";
import {
  arrowText,
  entryDocument,
  fileDocument,
  hex,
  modeText,
  nameOf,
  secondText,
  timeText,
  xattrText,
} from "./shown.js";
import { UNSTEADY, unsteadyLines } from "./unsteady.js";

export interface LsOptions extends PointFlags {
  readonly recursive?: boolean;
  readonly long?: boolean;
}

/**
 * `stat` of a directory also names the entries that the service omits from listings, such as those with too long a
 * path. To find them, it has to list the directory. It gives up after this many entries, so that it stays fast.
 */
const ENTRIES_MAX = 10_000;
const PAGE_SIZE = 1_000;

/** `ls [PATH]` */
export async function ls(context: CommandContext, typed: string, options: LsOptions): Promise<void> {
  const { output } = context;
  const view = viewOf(context, options);
  const path = volumePath(typed);
  output.onlyPrints();
  const line = (file: FileInfo, name: string): string => {
    if (options.long) return longLine(file, name) + (file.unsteady ? "  (unsteady)" : "");
    // Scripts read the names from stdout, so this warning goes to stderr.
    if (file.unsteady) output.note(unsteadyLines([file.path]).join());
    return shortLine(file, name);
  };
  // Stat the path first, because the service cannot list a live path that is a single file. A listing of a past state
  // needs no such stat: for a file, it returns that file's own entry.
  if (path !== "" && !view.isPast) {
    const file = await view.stat(path);
    if (file.releasePath) return await ls(context, noteRelease(context, path, file.releasePath), options);
    if (file.type !== FileType.DIRECTORY) return output.item(entryDocument(file), line(file, path));
  }
  const leftOut: LeftOutEntry[] = [];
  let leftOutCount = 0;
  let reporting = Promise.resolve();
  const unknown = new Reasons("safefile: ", "paths", ": left out");
  // Reports the entries that the service omitted from the listing. The text goes to stderr, because scripts read the
  // names from stdout.
  const report = async (): Promise<void> => {
    for (const entry of leftOut.splice(0)) {
      await output.item(leftOutDocument(entry));
      const shown = leftOutOf(entry, path);
      if (view.isPast) unknown.add(shown.path, shown.reason);
      else output.note(`safefile: ${leftOutLine(shown)}`);
    }
  };
  // Omitted entries are buffered and reported after the listing, so that they do not scroll out of view. To bound the
  // buffer, it is also flushed whenever it reaches PAGE_SIZE entries.
  const onLeftOut = (entry: LeftOutEntry): void => {
    leftOutCount += 1;
    if (leftOut.push(entry) !== PAGE_SIZE) return;
    reporting = reporting.then(report);
    reporting.catch(() => undefined); // reported at the end
  };
  // Entries are printed a page at a time, because one write per line would take longer than the listing itself.
  const page: FileInfo[] = [];
  const lineOf = (file: FileInfo) =>
    line(file, path === "" || file.path === path ? file.path : file.path.slice(path.length + 1));
  const print = () => output.items(page.splice(0), entryDocument, lineOf);
  try {
    for await (const file of view.list(path, options.recursive ?? false, onLeftOut)) {
      if (page.push(file) === PAGE_SIZE) await print();
    }
  } finally {
    await print();
  }
  await reporting.then(report);
  for (const line of unknown.lines) output.note(line);
  if (leftOutCount > 0) throw new CliError(leftOutSentence(leftOutCount), EXIT.partial);
}

/** `stat PATH` */
export async function stat(context: CommandContext, typed: string, flags: PointFlags = {}): Promise<void> {
  const { output } = context;
  const view = viewOf(context, flags);
  const path = volumePath(typed);
  let file: FileInfo;
  try {
    file = await view.stat(path);
  } catch (error) {
    const entry = view.isPast ? undefined : await nameless(context, path, error);
    if (entry === undefined) throw error;
    const { type, reason, path: shown } = leftOutOf(entry);
    return output.result(leftOutDocument(entry), `path      ${shown}`, `type      ${type}`, `left out  ${reason}`);
  }
  if (file.releasePath) return await stat(context, noteRelease(context, path, file.releasePath), flags);
  const rows: [string, string][] = [
    ["path", file.path || "."],
    ["type", nameOf(FileType, file.type)],
  ];
  // The service does not report the attributes of the root directory.
  if (path !== "") rows.push(["mode", modeText(file.mode)], ["changed", timeText(file.updateTime) ?? "unknown"]);
  if (file.uid !== undefined) rows.push(["owner", `${file.uid}:${file.gid}`]);
  if (file.type === FileType.SYMLINK)
    rows.push(["target", shownName(file.linkTarget)], ["revision", revisionText(file)], ["etag", file.etag]);
  if (file.type === FileType.FILE) {
    rows.push(
      ["size", `${file.sizeBytes} bytes`],
      ["revision", revisionText(file)],
      ["operation", file.operationId || "none"],
      ["etag", file.etag],
      ["sha256", hex(file.sha256) || "unknown until it is read"],
      ...Object.entries(file.xattrs).map(([name, value]): [string, string] => [
        "xattr",
        `${shownName(name)}=${xattrText(value)}`,
      ]),
    );
  }
  const leftOut = file.type === FileType.DIRECTORY && !view.isPast ? await leftOutIn(context, path, ENTRIES_MAX) : [];
  if (leftOut === undefined)
    rows.push(["left out", `not counted in so large a directory; see ${output.proposal`ls ${path}`}`]);
  for (const entry of leftOut ?? []) rows.push(["left out", leftOutLine(leftOutOf(entry, path))]);
  const documents = file.type === FileType.DIRECTORY ? { leftOut: leftOut?.map(leftOutDocument) ?? null } : {};
  await output.result(
    { ...fileDocument(file), ...documents },
    ...rows.map(([name, value]) => `${name.padEnd(10)}${value}`),
  );
}

function revisionText(file: FileInfo): string {
  if (file.revision > 0n) return `${file.revision}${file.unsteady ? `, unsteady: the file ${UNSTEADY}` : ""}`;
  return file.externallyChanged
    ? "none: changed from outside since"
    : "none: not protected until `safefile capture` stores it";
}

function shortLine(file: FileInfo, name: string): string {
  if (file.type === FileType.DIRECTORY) return `${name}/`;
  return file.type === FileType.SYMLINK ? `${name}@` : name;
}

const TYPE_LETTERS: Readonly<Partial<Record<FileType, string>>> = {
  [FileType.FILE]: "-",
  [FileType.DIRECTORY]: "d",
  [FileType.SYMLINK]: "l",
};

function longLine(file: FileInfo, name: string): string {
  const type = TYPE_LETTERS[file.type] ?? "?";
  const size = file.type === FileType.FILE ? sizeText(Number(file.sizeBytes)) : "";
  const revision = file.revision > 0n ? `r${file.revision}` : file.externallyChanged ? "outside" : "-";
  const time = secondText(file.updateTime) ?? "";
  const shown = file.linkTarget.length > 0 ? name + arrowText(file) : shortLine(file, name);
  return `${type} ${modeText(file.mode)} ${size.padStart(10)} ${revision.padStart(8)} ${time} ${shown}`;
}
