/** Finds the authors of a path's changes. By default, a tool reverts only the agent's own changes. */
import { FileType, isReason, type RestoreItem, type Revision, RevisionKind } from "@safefile/client";
import type { AgentContext } from "./tool.js";

/** Beyond this many revisions of a path, the author is treated as unknown. */
const REVISIONS_MAX = 2_000;
const MOVES_MAX = 100;
const PAGE_SIZE = 50;

const PROGRAM = "another program";
const UNKNOWN = "an unknown caller";

/** Names the author in the same words as the service's undo does. */
function authorOf({ kind, labels, identity, outside }: Revision): string {
  if (outside || kind === RevisionKind.EXTERNAL || kind === RevisionKind.EXTERNAL_DELETE) return PROGRAM;
  if (kind === RevisionKind.LOST) return UNKNOWN;
  return labels.agent ? `agent=${labels.agent}` : identity || "another caller";
}

const ownName = ({ labels }: AgentContext): string => `agent=${labels.agent}`;

/** A revision, or a placeholder for a range that retention has removed, with the highest number of that range. */
type Change = Revision | { readonly revision: bigint; readonly kind?: undefined };

/**
 * The changes of a path up to `newest` that are still in effect, newest first. An undo and what it took back cancel
 * out.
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

/** The agent's newest change of a path that is not taken back. */
export async function lastOwnChange(context: AgentContext, path: string): Promise<Revision | undefined> {
  for await (const change of inEffect(context, path))
    if (change.kind !== undefined && authorOf(change) === ownName(context)) return change;
  return undefined;
}

/** The other authors whose changes to a file would be reverted by this item of a restore to `snapshot`. */
export async function otherAuthors(context: AgentContext, item: RestoreItem, snapshot: string): Promise<string[]> {
  const { client, signal } = context;
  const live = await client.stat(item.path, { signal }).catch(asMissing);
  const isDirectory = item.type === FileType.DIRECTORY;
  // Directories have no known author. They matter only if a restored directory would replace a file.
  if (isDirectory && !live?.etag) return [];
  const authors = new Set(live?.etag && live.revision === 0n ? [PROGRAM] : []);
  // If the file is missing but its newest revision has content, another program deleted it.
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
      // Stop at the newest change that left the path as the snapshot has it: with that content, or absent.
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

/** 0 if the snapshot has no file at the path, or does not reach it. */
async function revisionIn({ client, signal }: AgentContext, path: string, snapshot: string): Promise<bigint> {
  const missing = (error: unknown) => (isReason(error, "ARGUMENT_INVALID") ? undefined : asMissing(error));
  return (await client.history.stat(path, { snapshot }, { signal }).catch(missing))?.revision ?? 0n;
}

/** A path is invalid when a file or link has taken the place of its directory. */
function asMissing(error: unknown): undefined {
  if ((["PATH_NOT_FOUND", "PATH_INVALID", "BACKUP_VERSION"] as const).some((each) => isReason(error, each)))
    return undefined;
  throw error;
}
