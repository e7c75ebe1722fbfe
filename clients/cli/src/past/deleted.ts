import { type DeletedEntry, FileType, RevisionKind } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, volumePath } from "../command-context.js";
import { shellWord } from "../names.js";
import { nameOf, revisionDocument, secondText } from "../shown.js";

const PAGE_SIZE = 1_000;
const MARKS: Readonly<Partial<Record<FileType, string>>> = { [FileType.DIRECTORY]: "/", [FileType.SYMLINK]: "@" };

/** `ls --deleted [PATH]` */
export async function lsDeleted(
  { client, output, signal }: CommandContext,
  typed: string,
  { recursive, long }: { readonly recursive?: boolean; readonly long?: boolean },
): Promise<void> {
  const path = volumePath(typed);
  output.onlyPrints();
  const lineOf = (entry: DeletedEntry): string => {
    const name = entry.path.slice(path === "" || entry.path === path ? 0 : path.length + 1) + (MARKS[entry.type] ?? "");
    return long ? longLine(entry, name) : name;
  };
  const page: DeletedEntry[] = [];
  const print = () => output.items(page.splice(0), documentOf, lineOf);
  try {
    for await (const entry of client.history.deleted(path, { recursive, signal }))
      if (page.push(entry) === PAGE_SIZE) await print();
  } finally {
    await print();
  }
}

const documentOf = ({ path, type, last, deletion }: DeletedEntry) => ({
  path,
  type: nameOf(FileType, type),
  last: last ? revisionDocument(last) : null,
  deletion: deletion ? revisionDocument(deletion) : null,
});

function longLine(entry: DeletedEntry, name: string): string {
  const { type, last, deletion } = entry;
  const size = last && type === FileType.FILE ? sizeText(Number(last.sizeBytes)) : "";
  const revision = last ? `r${last.revision}` : "-";
  const time = secondText(deletion?.createTime) ?? "-".padEnd(20);
  return `${size.padStart(10)} ${revision.padStart(8)} ${time} ${name}${causeOf(entry)}`;
}

function causeOf({ last, deletion }: DeletedEntry): string {
  if (!deletion) return last ? "  (by another program, not captured yet)" : "";
  if (deletion.outside || deletion.kind === RevisionKind.EXTERNAL_DELETE) return "  (by another program)";
  const to = deletion.movedTo?.path ? `moved to ${shellWord(deletion.movedTo.path)}` : "";
  const cause = [to, deletion.identity && `by ${shellWord(deletion.identity)}`].filter(Boolean).join(" ");
  return cause && `  (${cause})`;
}
