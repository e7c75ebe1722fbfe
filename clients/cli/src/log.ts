import { type MoveEnd, type Revision, RevisionKind } from "@safefile/client";
import { releaseOf } from "@safefile/client/internal/paths/release-link";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { shellWord } from "./names.js";
import { arrowText, authorText, nameOf, revisionDocument, timeText } from "./shown.js";

const PAGE_SIZE = 1_000;

export interface LogOptions {
  readonly limit?: number;
  /**
   * Whether to continue with the file's former paths after a move. The default is true for text output. It is false for
   * --json, because a script would assume that every revision number belongs to the given path.
   */
  readonly follow?: boolean;
}

/** `log PATH` */
export async function log(
  { client, output, signal }: CommandContext,
  typed: string,
  options: LogOptions,
): Promise<void> {
  const { limit = Number.POSITIVE_INFINITY, follow = !output.json } = options;
  const path = filePath(typed);
  let shown = 0;
  let isShort = false;
  const onNotFollowed = (): void => {
    isShort = true;
  };
  output.onlyPrints();
  const pageSize = Math.min(limit, PAGE_SIZE);
  for await (const revision of client.revisions(path, { signal, pageSize, follow, onNotFollowed })) {
    if (shown === 0 && releaseOf(path, revision.linkTarget))
      output.note(
        `These are the revisions of the link. ${output.proposal`log ${path} --operations`} has the files, too.`,
      );
    await output.item(revisionDocument(revision), logLine(revision, path));
    if (++shown === limit) break;
  }
  if (shown === 0) output.note(`${path} has no history. ${output.proposal`capture ${path}`} protects it.`);
  const lack = "The replica did not follow every move. Ask for the log of the old name.";
  if (isShort && options.follow) throw new CliError(lack, EXIT.partial);
  if (isShort) output.note(lack);
}

/**
 * Formats one revision. `own` is the path that the user asked for. A revision of another path is shown as PATH@NUMBER,
 * a form that `diff` and `rollback` accept.
 */
function logLine(revision: Revision, own: string): string {
  const kind = nameOf(RevisionKind, revision.kind);
  const source = revision.sourceRevision > 0n ? ` of r${revision.sourceRevision}` : "";
  const labels = Object.entries(revision.labels).map(([key, value]) => ` ${shellWord(key)}=${shellWord(value)}`);
  const size = revision.sha256.length > 0 ? sizeText(Number(revision.sizeBytes)) : arrowText(revision) && "link";
  const time = timeText(revision.createTime) ?? "-".padEnd(24);
  return (revision.path === own ? `r${revision.revision}` : endText(revision))
    .padEnd(7)
    .concat(
      ` ${time}  ${`${kind}${source}`.padEnd(16)} ${size.padStart(10)}  ${revision.operationId}`,
      arrowText(revision),
      authorText(revision),
      revision.movedFrom ? ` from ${endText(revision.movedFrom)}` : "",
      revision.movedTo ? ` to ${endText(revision.movedTo)}` : "",
      revision.unsteady ? " unsteady" : "",
      revision.minor ? " minor" : "",
      revision.pinned ? " pinned" : "",
      ...labels,
    );
}

function endText({ path, revision }: Pick<MoveEnd, "path" | "revision">): string {
  if (path === "") return "a path that you may not read";
  return shellWord(revision > 0n ? `${path}@${revision}` : path);
}
