import { type FileInfo, FileType, isReason, type Revision, RevisionKind } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { shellWord } from "../names.js";
import { History, isSelected, type Selector } from "./history.js";

export type Holding = "file" | "directory" | "nothing";

/** How one path goes back. */
export interface Step {
  readonly from: Holding;
  readonly fromRevision: bigint;
  readonly to: Holding;
  /** 0 when the path had no revision yet. */
  readonly toRevision: bigint;
  readonly directoryMode: number | undefined;
}

/** What an undo does with one path. It has neither step nor obstacle when there is nothing to take back. */
export interface Plan {
  readonly path: string;
  readonly step?: Step;
  /** Why selected changes stay. With a step, these are the older ones. */
  readonly obstacle?: string;
}

/** Plans to take back the newest selected changes of a path, down to the first change that is not selected. */
export async function planOf(
  context: CommandContext,
  path: string,
  selector: Selector,
  changesMax = Number.POSITIVE_INFINITY,
): Promise<Plan> {
  const history = await History.read(context, path, selector);
  const changes = [...history.inEffect()];
  const isOwn = (change: Revision) => isSelected(change, selector);
  const other = changes.find((change) => !isOwn(change));
  const onTop = other === undefined ? changes.length : changes.indexOf(other);
  const obstacle = other && changes.slice(onTop).some(isOwn) ? changedBy(other) : undefined;
  const oldest = changes[Math.min(onTop, changesMax) - 1];
  const { head } = history;
  if (oldest === undefined || head === undefined) return { path, obstacle };

  const before = history.before(oldest);
  if (before === undefined && oldest.baseRevision > 0n) {
    return { path, obstacle: `revision ${oldest.baseRevision} is no longer kept` };
  }
  // A directory that was made as the parent of a file has no revision until it is removed.
  const to = oldest.kind === RevisionKind.REMOVE_DIRECTORY ? "directory" : holdingOf(before);
  if (to === "nothing" && holdingOf(head) === "nothing") return { path, obstacle };
  const from = await liveHolding(context, head);
  if (from === undefined) return { path, obstacle: "another program changed it afterwards" };
  if (from === to && to !== "file") return { path, obstacle };
  const directoryMode = oldest.directoryMode || undefined;
  return {
    path,
    obstacle,
    step: { from, fromRevision: head.revision, to, toRevision: oldest.baseRevision, directoryMode },
  };
}

function holdingOf(revision: Revision | undefined): Holding {
  if (revision?.kind === RevisionKind.MAKE_DIRECTORY) return "directory";
  return revision !== undefined && revision.sha256.length > 0 ? "file" : "nothing";
}

/** What the path holds now. Undefined when a file has come, gone or changed since `head`. */
async function liveHolding({ client, signal }: CommandContext, head: Revision): Promise<Holding | undefined> {
  let live: FileInfo | undefined;
  try {
    live = await client.stat(head.path, { signal });
  } catch (error) {
    // PATH_INVALID: a file is in the place of a parent, and the same undo may remove it. If it stays, the change fails.
    if (!isReason(error, "PATH_NOT_FOUND") && !isReason(error, "PATH_INVALID")) throw error;
  }
  if (live?.type === FileType.FILE) return live.revision === head.revision ? "file" : undefined;
  if (holdingOf(head) === "file") return undefined;
  return live === undefined ? "nothing" : "directory";
}

function changedBy({ kind, identity, labels, revision }: Revision): string {
  const isExternal = kind === RevisionKind.EXTERNAL || kind === RevisionKind.EXTERNAL_DELETE;
  const name = labels.agent ? `agent=${labels.agent}` : identity;
  const who = name === "" ? `another ${isExternal ? "program" : "caller"}` : shellWord(name);
  return `${who} changed it afterwards, in revision ${revision}`;
}
