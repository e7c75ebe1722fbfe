import { mkdir } from "node:fs/promises";
import path from "node:path";
import { type FileInfo, FileType, isReason, SafefileError } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { asOfFrom, type PointFlags } from "../commands/point.js";
import { type ExcludeFlags, matcherOf, patternsOf } from "../excludes.js";
import { onDisk } from "../names.js";
import { type View, viewOf } from "../past/view.js";
import { gitignoreOf } from "../tree-excludes.js";
import { Copy } from "./copy.js";
import { mtimeNsOf, rightsOf } from "./entry.js";
import { fromExport, NO_EXPORT } from "./from-export.js";
import { fromListing } from "./from-listing.js";
import { LocalNames, OWNER, STICKY } from "./local-names.js";
import { Report } from "./report.js";
import { canSyncfs } from "./syncfs.js";

export interface TreeOptions extends PointFlags, ExcludeFlags {
  readonly parallel: number;
  readonly links?: boolean;
  /** Give each file the modification time that it has on the volume. */
  readonly keepTimes?: boolean;
}

/**
 * `get -r PATH LOCAL`: copies the tree from one tar export. Unless that export is known to be complete, it then lists
 * the tree, and downloads or reports whatever is still missing.
 */
export async function getTree(
  context: CommandContext,
  from: string,
  local: string,
  options: TreeOptions,
): Promise<void> {
  const { signal } = context;
  const { links = true, keepTimes = false } = options;
  const view = viewOf(context, options);
  const patterns = await patternsOf(context, { path: from, local }, options);
  const [top, isPlain] = await Promise.all([topOf(view, from), hasNoDoubts(context, options)]);
  // A new directory gets the tree's mode, less the umask. An existing one keeps its mode, since the user chose it.
  const isDirectory = top?.type === FileType.DIRECTORY;
  await mkdir(onDisk(path.dirname(local)), { recursive: true });
  const mode = isDirectory ? rightsOf(top).mode | OWNER | (top.sticky ? STICKY : 0) : 0o777;
  const isNew = (await mkdir(onDisk(local), { recursive: true, mode })) !== undefined;
  // Normalize `local` by the same functions that later compute the parents of entries, because LocalNames compares
  // those parents with `root` as strings. `path.join` removes ".." textually, so for `link/../out` the result is not
  // the directory that mkdir has just created. `isNewRoot` below is therefore false for any path with "..".
  const root = path.dirname(path.join(local, "entry"));
  const report = new Report(context, from, links);
  if (isNew && top) report.losses.add(rightsOf(top));
  const rootMtimeNs = isNew && top ? mtimeNsOf(top) : undefined;
  const isExcluded = matcherOf(patterns);
  const isNewRoot = isNew && !local.split(path.sep).includes("..");
  const names = new LocalNames(root, isNewRoot, isDirectory ? rightsOf(top).mode : undefined);
  const copy = new Copy(names, report, {
    from,
    root,
    rootMtimeNs,
    isExcluded,
    links,
    keepTimes,
    hasSyncfs: await canSyncfs(root),
    signal,
  });
  const transfer = async (): Promise<void> => {
    const wanted = { asOf: asOfFrom(options), exclude: gitignoreOf(patterns) };
    const startMs = Date.now();
    const { isWhole, missed } = isDirectory || from === "" ? await fromExport(context, copy, wanted) : NO_EXPORT;
    // With exclude patterns, always list the tree as well. The export applies the patterns without knowing which paths
    // are directories, so it may wrongly omit an empty directory.
    if ((isWhole && isPlain && patterns.length === 0) || signal.aborted) return;
    if (view.isPast) return await fromListing(view, copy, options.parallel);
    // The listing is later than the export's instant, so it adds no file that the export did not have.
    let isLater = !missed;
    await fromListing(view, copy, options.parallel, ({ path, type, revision }) => {
      if (!missed || type === "other") return true;
      if (!missed.has(path)) return type === "directory" && patterns.length > 0;
      isLater ||= revision > 0n;
      return true;
    });
    report.mayBeTorn = isLater && !signal.aborted && (await hasChangedSince(context, from, startMs));
  };
  try {
    await transfer().finally(() => {
      report.progress.stop();
      return copy.settle();
    });
    await copy.finish();
  } finally {
    await copy.setFinalModes();
  }
  await report.end();
}

/**
 * Stats the top directory of the tree. Returns undefined for the volume's root, because the service does not report its
 * mode. Also returns undefined for a missing path, because the listing reports that error later.
 */
async function topOf(view: View, from: string): Promise<FileInfo | undefined> {
  if (from === "") return undefined;
  return await view.stat(from).catch((error: unknown) => {
    if (!isReason(error, "PATH_NOT_FOUND") && !isReason(error, "BACKUP_VERSION")) throw error;
    return undefined;
  });
}

/**
 * Whether the service knows the requested state of every path for certain. That holds for the live tree and for a
 * complete snapshot. For any other past state, the service may have warnings about single paths. Only a listing returns
 * those warnings, so the caller must then list the tree in addition to exporting it.
 */
async function hasNoDoubts({ client, signal }: CommandContext, flags: PointFlags): Promise<boolean> {
  const asOf = asOfFrom(flags);
  if (!asOf || !("snapshot" in asOf)) return !asOf;
  // Errors are ignored here: the export and the listing report what is wrong with the snapshot.
  const snapshot = await client.snapshots.get(asOf.snapshot, { signal }).catch(() => undefined);
  return snapshot?.captured === true && snapshot.leftOutCount === 0n && snapshot.uncapturedPaths.length === 0;
}

/** Whether the tree has been changed through the service since `sinceMs`. Says so if that cannot be found out. */
async function hasChangedSince({ client, output, signal }: CommandContext, path: string, sinceMs: number) {
  try {
    const options = { signal, pageSize: 10, onWarning: () => undefined };
    for await (const { createTime, capture } of client.history.operations(path, options)) {
      if (Number(createTime?.seconds) * 1000 + Number(createTime?.nanos) / 1e6 <= sinceMs) break;
      if (!capture) return true;
    }
  } catch (error) {
    if (!(error instanceof SafefileError)) throw error;
    output.note(`safefile: whether the tree has changed during the copy is not known: ${error.message}`);
  }
  return false;
}
