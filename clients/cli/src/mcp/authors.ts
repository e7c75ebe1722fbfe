/**
 * Finds the authors of a path's changes. The MCP tools need them, because by default they revert only the agent's own
 * changes.
 */
import { FileType, isReason, type RestoreItem, type Revision, RevisionKind } from "@safefile/client";
import type { AgentContext } from "./tool.js";

/** The maximum number of revisions that are read for one path. Older changes are attributed to an unknown author. */
const REVISIONS_MAX = 2_000;
const MOVES_MAX = 100;
const PAGE_SIZE = 50;

const PROGRAM = "another program";
const UNKNOWN = "an unknown caller";

/**
 * Returns the name of a revision's author, such as `agent=NAME` or "another program". The service uses the same names
 * in the messages of an undo.
 */
function authorOf({ kind, labels, identity, outside }: Revision): string {
  if (outside || kind === RevisionKind.EXTERNAL || kind === RevisionKind.EXTERNAL_DELETE) return PROGRAM;
  if (kind === RevisionKind.LOST) return UNKNOWN;
  return labels.agent ? `agent=${labels.agent}` : identity || "another caller";
}

const ownName = ({ labels }: AgentContext): string => `agent=${labels.agent}`;

/**
 * A revision, or a placeholder for consecutive revisions that retention has removed. A placeholder has no `kind`, and
 * its `revision` is the highest removed number.
 */
type Change = Revision | { readonly revision: bigint; readonly kind?: undefined };

/**
 * Yields the changes of a path up to revision `newest` that are still in effect, newest first. An undo is skipped,
 * together with the changes that it reverted.
 */
async function* inEffect({ client, signal }: AgentContext, path: string, newest?: bigint): AsyncGenerator<Change> {
  let next = newest;
  let read = 0;
  try {
    for await (const each of client.revisions(path, { pageSize: PAGE_SIZE, signal })) {
      next ??= each.revision;
      if (++read > REVISIONS_MAX) break;
      if (each.revision > next) continue;
      if (each.revision < next) yield { revision: next };
      const undoTo = authorOf(each) === PROGRAM ? "" : (each.labels["undo-to"] ?? "");
      const isUndo = /^\d+$/.test(undoTo) && BigInt(undoTo) < each.revision;
      next = isUndo ? BigInt(undoTo) : each.revision - 1n;
      if (!isUndo) yield each;
    }
  } catch (error) {
    if (!isReason(error, "PATH_NOT_FOUND")) throw error;
  }
  if (next) yield { revision: next };
}

/** The agent's newest change of a path that has not been undone. */
export async function lastOwnChange(context: AgentContext, path: string): Promise<Revision | undefined> {
  for await (const change of inEffect(context, path))
    if (change.kind !== undefined && authorOf(change) === ownName(context)) return change;
  return undefined;
}

/**
 * Returns the authors, other than this agent, whose changes would be reverted if `item` were restored. `item` is one
 * path from the dry run of a restore to `snapshot`.
 */
export async function otherAuthors(context: AgentContext, item: RestoreItem, snapshot: string): Promise<string[]> {
  const { client, signal } = context;
  const live = await client.stat(item.path, { signal }).catch(asMissing);
  const isDirectory = item.type === FileType.DIRECTORY;
  // Skip a directory, because the history does not reliably say who made it. The exception is that a file is now at its
  // path (`live.etag` is set): the restore would replace that file, so its authors matter.
  if (isDirectory && !live?.etag) return [];
  const authors = new Set(live?.etag && live.revision === 0n ? [PROGRAM] : []);
  // If no file is at the path, its newest revision should be a deletion, which has an empty etag. If it is not, another
  // program has deleted the file without Safefile, and the loop counts that program as an author.
  let mustBeDeletion = !live?.etag;
  const open: { path: string; newest?: bigint; kept: bigint }[] = [
    { path: item.path, kept: isDirectory ? 0n : item.sourceRevision },
  ];
  for (const { path, newest, kept } of open) {
    for await (const change of inEffect(context, path, newest)) {
      if (mustBeDeletion && (change.kind === undefined || change.etag !== "")) authors.add(PROGRAM);
      mustBeDeletion = false;
      if (change.revision <= kept) break;
      if (change.kind === undefined) {
        authors.add(UNKNOWN);
        continue;
      }
      // `kept` is the path's revision in the snapshot, or 0 if the snapshot has no file there. Stop at a change that
      // returned the path to that state, by restoring revision `kept` or by deleting the file. All older changes were
      // already reverted by it.
      if (kept > 0n ? change.sourceRevision === kept : change.etag === "" && change.kind !== RevisionKind.LOST) break;
      authors.add(authorOf(change));
      // After a move, the authors under the file's former name are included, too.
      const { movedFrom: from } = change;
      if (from && open.length > MOVES_MAX) authors.add(UNKNOWN);
      else if (from)
        open.push({ ...from, newest: from.revision, kept: await revisionIn(context, from.path, snapshot) });
    }
  }
  authors.delete(ownName(context));
  return [...authors];
}

/** The revision of `path` in a snapshot. 0 if the snapshot has no file there, or if `path` is outside its tree. */
async function revisionIn({ client, signal }: AgentContext, path: string, snapshot: string): Promise<bigint> {
  const missing = (error: unknown) => (isReason(error, "ARGUMENT_INVALID") ? undefined : asMissing(error));
  return (await client.history.stat(path, { snapshot }, { signal }).catch(missing))?.revision ?? 0n;
}

/**
 * Maps the errors that mean "no such file" to undefined, and rethrows the others. PATH_INVALID is among them, because
 * it is returned when a parent directory has been replaced by a file or a link.
 */
function asMissing(error: unknown): undefined {
  if ((["PATH_NOT_FOUND", "PATH_INVALID", "BACKUP_VERSION"] as const).some((each) => isReason(error, each)))
    return undefined;
  throw error;
}
