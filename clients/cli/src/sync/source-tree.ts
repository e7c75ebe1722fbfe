import { stat } from "node:fs/promises";
import { type CommandContext, count } from "../command-context.js";
import { composedIn } from "../composed-names.js";
import type { IsExcluded } from "../excludes.js";
import { CliError, EXIT } from "../failure.js";
import { type LeftOut, leftOutLine } from "../left-out.js";
import { type LocalDirectory, type LocalFile, type LocalLink, type LocalTree, walkLocal } from "../local-tree.js";
import { onDisk, shownName } from "../names.js";
import { Progress } from "../progress.js";
import { type DigestedFile, digestAll } from "./digests.js";
import { LocalChangeError } from "./local-change.js";

export type SourceEntry =
  | ({ readonly type: "file" } & DigestedFile)
  | ({ readonly type: "symlink" } & LocalLink)
  | ({ readonly type: "directory" } & LocalDirectory);

/** A local tree by relative paths. The root is "", and each directory comes before all that is in it. */
export type SourceTree = ReadonlyMap<string, SourceEntry>;

/**
 * Reads the whole tree, without what vanishes meanwhile. Throws unless all of it can be sent: a part would look like the
 * whole on the volume.
 */
export async function readSource(
  context: CommandContext,
  local: string,
  isExcluded: IsExcluded,
  root: string | undefined,
): Promise<{ source: SourceTree; vanished: LocalTree["vanished"] }> {
  const { output, signal } = context;
  const top = await stat(onDisk(local), { bigint: true });
  if (!top.isDirectory())
    throw new CliError(`${local} is no directory: write a file with \`safefile put\``, EXIT.usage);
  const tree = await walkLocal(local, signal, {
    links: true,
    isExcluded,
    isComposed: composedIn(context.client, root, signal),
  });
  await refuseLeftOut(context, tree.leftOut);
  const { digested, unread, changing, vanished: unopened } = await readFiles(context, local, tree.files);
  await refuseLeftOut(context, unread);
  if (changing[0]) throw new LocalChangeError(changing[0].local);
  // A tree that was replaced or unmounted has not lost its files one by one.
  const now = await stat(onDisk(local), { bigint: true });
  if (now.ino !== top.ino || now.dev !== top.dev) throw new LocalChangeError(local);
  const vanished = [...tree.vanished, ...unopened];
  for (const entry of [...tree.skipped, ...vanished.map(wentAway)]) {
    await output.item({ event: "skipped", ...entry });
    output.note(`safefile: ${entry.path}: skipped: ${entry.reason}`);
  }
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

/** `digestAll` with a bar. */
export function readFiles(
  { output, progress: wish, signal }: CommandContext,
  local: string,
  files: readonly LocalFile[],
) {
  const progress = new Progress(output, `read ${local}`, wish);
  const totals = { filesTotal: files.length, bytesTotal: files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
  const onProgress = (filesDone: number, bytesDone: number) =>
    progress.update({ ...totals, filesDone, bytesDone, phase: "read" });
  return digestAll(files, signal, onProgress).finally(() => progress.stop());
}

async function refuseLeftOut({ output }: CommandContext, entries: readonly LeftOut[]): Promise<void> {
  if (entries.length === 0) return;
  for (const entry of entries) {
    await output.item({ event: "left_out", ...entry });
    output.note(`safefile: ${leftOutLine(entry).replace(": left out", ": cannot be sent")}`);
  }
  throw new CliError(
    `${count(entries.length, "path")} cannot be sent. Nothing was changed; fix them, or --exclude them.`,
  );
}
