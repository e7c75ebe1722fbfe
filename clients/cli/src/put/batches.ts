/** Helpers for the usual way of `put -r`, which writes many files in one large transaction. */
import { type FileInfo, FileType, SafefileError, type TreeStep } from "@safefile/client";
import type { DigestedFile } from "@safefile/client/internal/sync/digests";
import { localReason } from "@safefile/client/internal/sync/local-reason";
import type { LocalLink } from "@safefile/client/internal/sync/local-tree";
import { isSameTime, stepOf } from "@safefile/client/internal/sync/plan";
import { TargetTree } from "@safefile/client/internal/sync/target-tree";
import { keptMode } from "#services/model/attributes/umask.js";
import type { CommandContext } from "../command-context.js";
import { type Fitted, modeOptionsOf, type PutOptions } from "./file.js";

/**
 * The status codes with which the service may reject a transaction although most of its files could be written. After
 * one of these, `put -r --in-batches` falls back to one call per file.
 */
const REFUSALS = /^(INVALID_ARGUMENT|FAILED_PRECONDITION|ALREADY_EXISTS|PERMISSION_DENIED|ABORTED|RESOURCE_EXHAUSTED)$/;

/**
 * One entry of the local tree: its transaction step, and the file or link that the step writes. For a directory,
 * `entry` is absent, and `step` is undefined if it exists.
 */
export interface Piece {
  readonly step: TreeStep | undefined;
  readonly entry?: Fitted | LocalLink;
  /** Set for a directory that is narrowed. */
  readonly narrowedMode?: number | undefined;
}

/**
 * Whether `put -r` should retry file by file after a transaction has failed with `error`. That requires that the
 * transaction certainly changed nothing, and that the cause may affect only some files, as a local read error does.
 */
export const isRefusal = (error: unknown): boolean =>
  error instanceof SafefileError
    ? error.outcome !== "UNKNOWN" && REFUSALS.test(error.status)
    : localReason(error) !== undefined;

export function pieceOf(path: string, entry: Fitted<DigestedFile> | LocalLink, options: PutOptions): Piece {
  const times = options.keepTimes ?? false;
  if ("target" in entry) return { entry, step: stepOf(path, { type: "symlink", ...entry }, times) };
  return { entry, step: { ...stepOf(path, { type: "file", ...entry }, times), ...modeOptionsOf(entry, options) } };
}

/** For --if-changed: returns a predicate for whether the volume already has an identical file or link. */
export async function sameIn(
  context: CommandContext,
  root: string,
  files: readonly DigestedFile[],
  { mode, keepTimes }: PutOptions,
) {
  const target = await TargetTree.list(context, root, context.signal);
  await target.learnDigests(context, files);
  return (entry: DigestedFile | LocalLink): boolean => {
    const there = target.entries.get(entry.relative);
    if (!there || (keepTimes && !isSameTime(entry.mtimeNs, there))) return false;
    if ("target" in entry) return there.type === FileType.SYMLINK && entry.target.equals(there.linkTarget);
    return target.identicalTo(entry)?.mode === (mode ?? keptMode(there.mode, entry.mode));
  };
}

/**
 * Lists the files below `root` whose last change was one of `operations`. If `operations` is empty, lists all files.
 * The result is empty if the listing fails, as when the caller lacks the permission.
 */
export async function writtenIn(
  context: CommandContext,
  root: string,
  operations: ReadonlySet<string>,
): Promise<Map<string, FileInfo>> {
  const listed = await TargetTree.list(context, root, context.signal, false).catch(() => undefined);
  const written = [...(listed?.entries.values() ?? [])].filter(
    ({ operationId }) => operations.size === 0 || operations.has(operationId),
  );
  return new Map(written.map((file) => [file.path, file]));
}
