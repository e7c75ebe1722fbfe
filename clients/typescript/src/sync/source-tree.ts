import { stat } from "node:fs/promises";
import { posix } from "node:path";
import { outwardWarning } from "../paths/outward-link.js";
import { onDisk, shownName } from "../paths/shown-name.js";
import { composedIn } from "./composed-names.js";
import type { SyncContext } from "./context.js";
import { type DigestedFile, digestAll } from "./digests.js";
import type { IsExcluded } from "./excluded.js";
import type { LeftOut } from "./left-out.js";
import { LocalChangeError } from "./local-change.js";
import { type LocalDirectory, type LocalFile, type LocalLink, type LocalTree, walkLocal } from "./local-tree.js";
import { SyncError } from "./sync-error.js";
import { uncopiedNotes } from "./uncopied.js";

export type SourceEntry =
  | ({ readonly type: "file" } & DigestedFile)
  | ({ readonly type: "symlink" } & LocalLink)
  | ({ readonly type: "directory" } & LocalDirectory);

/** A local tree by relative paths. The root is "", and each directory comes before all that is in it. */
export type SourceTree = ReadonlyMap<string, SourceEntry>;

/**
 * Reads and digests the local tree. Entries that vanish meanwhile are skipped. Throws if any entry cannot be sent,
 * because a partial copy on the volume would be mistaken for the whole tree.
 */
export async function readSource(
  context: SyncContext,
  local: string,
  isExcluded: IsExcluded,
  root: string | undefined,
): Promise<{ source: SourceTree; vanished: LocalTree["vanished"] }> {
  const { onNotice, signal } = context;
  const top = await stat(onDisk(local), { bigint: true });
  if (!top.isDirectory())
    throw new SyncError(
      "source-not-directory",
      `${local} is no directory.`,
      "Nothing was changed; write a file with `upload`.",
    );
  const tree = await walkLocal(local, signal, {
    links: true,
    isExcluded,
    isComposed: composedIn(context.client, root, signal),
  });
  await refuseLeftOut(context, tree.leftOut);
  const { digested, unread, changing, vanished: unopened } = await readFiles(context, local, tree.files);
  await refuseLeftOut(context, unread);
  if (changing[0]) throw new LocalChangeError(changing[0].local);
  // If the tree was replaced or unmounted during the read, its missing files must not be taken for deletions.
  const now = await stat(onDisk(local), { bigint: true });
  if (now.ino !== top.ino || now.dev !== top.dev) throw new LocalChangeError(local);
  const vanished = [...tree.vanished, ...unopened];
  for (const entry of [...tree.skipped, ...vanished.map(wentAway)]) await onNotice?.({ kind: "skipped", entry });
  const { uncopied } = tree;
  for (const message of uncopiedNotes(uncopied)) await onNotice?.({ kind: "note", path: local, message, uncopied });
  const entries = new Map<string, SourceEntry>();
  for (const directory of tree.directories) entries.set(directory.relative, { type: "directory", ...directory });
  for (const file of digested) entries.set(file.relative, { type: "file", ...file });
  for (const link of tree.links) entries.set(link.relative, { type: "symlink", ...link });
  return { source: entries, vanished };
}

export const wentAway = ({ local }: Pick<LocalFile, "local">): LeftOut => ({
  path: shownName(local),
  type: "file",
  reason: "it went away meanwhile",
});

/** `digestAll` with progress. */
export function readFiles({ onProgress, onTaskEnd, signal }: SyncContext, local: string, files: readonly LocalFile[]) {
  const totals = { filesTotal: files.length, bytesTotal: files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
  const report = async (filesDone: number, bytesDone: number) =>
    await onProgress?.({ ...totals, filesDone, bytesDone, task: `read ${local}`, phase: "read" });
  return digestAll(files, signal, report).finally(onTaskEnd);
}

async function refuseLeftOut({ onNotice }: SyncContext, entries: readonly LeftOut[]): Promise<void> {
  if (entries.length === 0) return;
  for (const entry of entries) await onNotice?.({ kind: "unsendable", entry });
  throw new SyncError(
    "source-unsendable",
    `${entries.length} ${entries.length === 1 ? "path" : "paths"} cannot be sent.`,
    `Nothing was changed; fix or exclude them. The first is ${entries[0]?.path}: ${entries[0]?.reason}.`,
  );
}

/** Warns of each link that leads out of the tree. `root` is the path of the copy. */
export async function noteOutwardLinks(
  { onNotice }: SyncContext,
  entries: Iterable<SourceEntry | LocalLink>,
  root: string,
): Promise<void> {
  for (const entry of entries) {
    const message = "target" in entry && outwardWarning(entry.relative, entry.target);
    if (message) await onNotice?.({ kind: "warning", path: posix.join(root, entry.relative), message });
  }
}
