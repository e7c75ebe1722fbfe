import { createHash } from "node:crypto";
import { lstatSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { Readable } from "node:stream";
import { TREE_PATHS_MAX, type TreeChanged, type TreeChangeProgress } from "../change-tree.js";
import { onDisk, shownName } from "../paths/shown-name.js";
import { isReason } from "../safefile-error.js";
import { type MeasuredWrite, measured, piecesOf, type TreeStep } from "../tree-steps.js";
import type { LocalTreeOptions, SyncContext } from "./context.js";
import { type DigestedFile, isYoung, type LocalContent } from "./digests.js";
import { LocalChangeError } from "./local-change.js";
import { eachParallel } from "./pool.js";

export interface TransferOptions extends Pick<LocalTreeOptions, "labels" | "lockId" | "dryRun"> {
  readonly requestId?: string | undefined;
  readonly umask?: number | undefined;
}

const CHECKS_PARALLEL = 8;
const OBSTACLES = ["PATH_INVALID", "PATH_NOT_FOUND", "ALREADY_EXISTS"] as const;

/** The maximum number of steps in a batch. Tests lower it, because a tree above the real limit takes minutes. */
const stepsMax = (): number => Number(process.env.SAFEFILE_TEST_BATCH_STEPS) || TREE_PATHS_MAX;

export function batchesOf<T>(steps: readonly T[]): T[][] {
  const size = stepsMax();
  return Array.from({ length: Math.ceil(steps.length / size) }, (_, at) => steps.slice(at * size, (at + 1) * size));
}

export const bytesOf = (steps: readonly TreeStep[]): number =>
  steps.reduce((sum, step) => sum + (step.action === "write" ? (step.sizeBytes ?? 0) : 0), 0);

/** Sends one large transaction. A dry run only has it checked. */
export async function transfer(
  { client, onProgress: report, onTaskEnd, onNotice, signal }: SyncContext,
  task: string,
  steps: readonly TreeStep[],
  options: TransferOptions,
): Promise<TreeChanged> {
  const { requestId, labels, lockId, umask } = options;
  const sent = {
    ...(requestId !== undefined && { requestId }),
    ...(labels && { labels }),
    ...(lockId !== undefined && { lockId }),
    umask,
    validateOnly: options.dryRun ?? false,
    signal,
  };
  if (options.dryRun) {
    const tried = await client.changeTree(steps, sent);
    await checkContents({ client, signal }, steps, tried.uncheckedWrites ?? [], labels);
    return tried;
  }
  const bytesTotal = bytesOf(steps);
  const counts = { task, filesTotal: steps.length, filesDone: 0, bytesTotal, bytesDone: 0 };
  const onProgress = (now: TreeChangeProgress): void =>
    void report?.(
      now.phase === "send"
        ? { ...counts, bytesDone: now.doneBytes, phase: "send" }
        : { ...counts, bytesDone: bytesTotal, filesDone: Math.min(now.doneCount, steps.length), phase: now.stage },
    );
  try {
    const changed = await client.changeTree(steps, { ...sent, onProgress });
    await report?.({ ...counts, phase: "done", bytesDone: bytesTotal, filesDone: steps.length });
    onTaskEnd?.();
    for (const { local, sizeBytes } of steps.flatMap(fileOf).filter(hasGrown))
      await onNotice?.({ kind: "grown", path: shownName(local), sentBytes: sizeBytes });
    return changed;
  } catch (error) {
    onTaskEnd?.();
    const path = isReason(error, "CHECKSUM_MISMATCH") ? error.metadata.path : undefined;
    const [changed] = steps.filter((step) => step.path === path).flatMap(fileOf);
    throw changed ? new LocalChangeError(changed.local) : error;
  }
}

/** Has the service judge the bytes of those writes of a dry run for which it has asked. Throws CONTENT_REJECTED. */
async function checkContents(
  { client, signal }: Pick<SyncContext, "client" | "signal">,
  steps: readonly TreeStep[],
  positions: readonly number[],
  labels: TransferOptions["labels"],
): Promise<void> {
  const writes = steps.filter((step) => step.action === "write");
  await eachParallel(positions, CHECKS_PARALLEL, async (position) => {
    const { path, data, sizeBytes, sha256 } = (await measured(writes[position]!)) as MeasuredWrite;
    // The service does not keep the bytes of a source that can be read only once.
    const source = Readable.from(piecesOf(data));
    // A policy may demand the labels.
    const options = { sizeBytes, sha256, validateOnly: true, signal, ...(labels && { labels }) };
    await client.upload(path, source, options).catch((error: unknown) => {
      // The transaction would first clear what is in the way of this single write.
      if (!OBSTACLES.some((reason) => isReason(error, reason))) throw error;
    });
  });
}

/** The local file that a step sends, if any. */
const fileOf = (step: TreeStep): DigestedFile[] =>
  step.action === "write" && "file" in step.data ? [(step.data as LocalContent).file] : [];

function hasGrown(file: DigestedFile): boolean {
  try {
    return isYoung(file) && lstatSync(onDisk(file.local)).size > file.sizeBytes;
  } catch {
    return false;
  }
}

/** A digest of the steps and `more`, as 32 hex digits. */
export function digestOfSteps(steps: readonly TreeStep[], ...more: unknown[]): string {
  const digest = createHash("sha256").update(JSON.stringify(more));
  for (const step of steps) {
    const { sha256, target, modifiedTime, ...plain } = step as TreeStep & {
      sha256?: Buffer;
      target?: Buffer | string;
      modifiedTime?: { seconds: bigint; nanos: number };
    };
    const time = modifiedTime && `${modifiedTime.seconds}.${modifiedTime.nanos}`;
    digest.update(JSON.stringify([plain, sha256?.toString("hex"), target?.toString("hex"), time]));
  }
  return digest.digest("hex").slice(0, 32);
}

/**
 * Derives a request id from the steps, the host, the user and the umask. A rerun thus gets the same id, and resumes an interrupted
 * upload.
 *
 * If an earlier run with this id has completed, the service changes nothing and answers with `replayed`. The files may
 * have been changed since that run, so the caller must then check them.
 */
export const resumableId = (
  steps: readonly TreeStep[],
  { labels, lockId }: TransferOptions,
  ...more: unknown[]
): string =>
  `tree.${digestOfSteps(steps, hostname(), process.getuid?.() ?? userInfo().username, process.umask(), labels, lockId, ...more)}`;
