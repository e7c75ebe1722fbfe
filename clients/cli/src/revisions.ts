import type { DiffRevisionsResponse } from "@safefile/client";
import { changeOptions, warnOfRestored } from "./change.js";
import type { ChangeFlags } from "./change-flags.js";
import { type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { shownContent } from "./names.js";
import type { RevisionName } from "./revision-name.js";
import { modeText, resultDocument, revisionDocument } from "./shown.js";
import { unsteadyLines } from "./unsteady.js";

/** `diff PATH [OLDER] [NEWER]` */
export async function diff(
  { client, output, signal }: CommandContext,
  typed: string,
  base: RevisionName | undefined,
  target: RevisionName | undefined,
  options: { readonly unified?: number },
): Promise<void> {
  const path = target?.path ?? filePath(typed);
  const basePath = base?.path ?? filePath(typed);
  const sides = { base: base?.number, target: target?.number, ...(basePath !== path && { basePath }) };
  const contextLines = options.unified && Math.min(options.unified, 2 ** 31 - 1);
  const found = await client.diff(path, { ...sides, contextLines, signal });
  const { identical, binary, diff: text, truncated, note } = found;
  const [older, newer] = [found.base, found.target].map((each) => (each ? revisionDocument(each) : null));
  const hasLink = [found.base, found.target].some((side) => side?.linkTarget.length);
  if (output.json) await output.result({ base: older, target: newer, identical, binary, diff: text, truncated, note });
  else if (text !== "") await output.bytes(Buffer.from(output.streams.stdout.isTTY ? shownContent(text) : text));
  // The files differ, but there is no diff to print, as for binary files. Say so on stdout and not on stderr, because a
  // script would take empty output to mean that the files are identical.
  else if (!identical)
    await output.result({}, `${binary && !hasLink ? "Binary files" : "Files"} a/${basePath} and b/${path} differ`);
  const unsteady = [found.base, found.target].flatMap((side) =>
    side?.unsteady ? `${side.path}@${side.revision}` : [],
  );
  for (const line of [note, modeLine(found), ...unsteadyLines(unsteady)]) if (line) output.note(line);
  if (truncated)
    throw new CliError(
      "the diff was cut after 1 MiB; for all of it, compare copies from `safefile get --revision`",
      EXIT.partial,
    );
}

function modeLine({ base, target }: DiffRevisionsResponse): string | undefined {
  if (!base?.sha256.length || !target?.sha256.length || base.mode === target.mode) return undefined;
  return `The mode changed from ${modeText(base.mode)} to ${modeText(target.mode)}.`;
}

/** `restore PATH` of a deleted file. It never replaces anything. */
export async function undelete(
  { client, output, signal }: CommandContext,
  typed: string,
  options: ChangeFlags,
): Promise<void> {
  const path = filePath(typed);
  const result = await client.undelete(path, { ...changeOptions(options), signal });
  const { revision, sourceRevision } = result.revision ?? {};
  await output.result(
    resultDocument(result),
    `${path} is back as revision ${revision}, with the content of ${sourceRevision}`,
  );
  warnOfRestored(output, result);
}

/** `pin PATH [REVISION]` */
export async function pin(
  { client, output, signal }: CommandContext,
  typed: string,
  name: RevisionName | undefined,
): Promise<void> {
  const path = name?.path ?? filePath(typed);
  const wanted = name?.number ?? (await client.getRevision(path, 0, { signal })).revision;
  const revision = await client.pin(path, wanted, { signal });
  await output.result(revisionDocument(revision), `revision ${wanted} of ${path} is pinned: retention keeps it`);
}

/** `unpin PATH REVISION` */
export async function unpin(
  { client, output, signal }: CommandContext,
  typed: string,
  name: RevisionName,
): Promise<void> {
  const { path = filePath(typed), number } = name;
  const revision = await client.unpin(path, number, { signal });
  await output.result(
    revisionDocument(revision),
    `revision ${number} of ${path} is not pinned: retention may remove it`,
  );
}
