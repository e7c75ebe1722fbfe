import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { type FileInfo, FileType, isReason, type MutationResult } from "@safefile/client";
import { timeOf } from "@safefile/client/internal/modified-time";
import type { LocalFile } from "@safefile/client/internal/sync/local-tree";
import { verifying } from "@safefile/client/internal/sync/target-tree";
import { keptMode } from "#services/model/attributes/umask.js";
import { sizeText } from "#services/model/size-text.js";
import { changeOptions } from "../change.js";
import type { CommandContext } from "../command-context.js";
import type { ExcludeFlags } from "../excludes.js";
import { onDisk } from "../names.js";
import { hex, msOf } from "../shown.js";
import { SourceFile } from "../source-file.js";
import { TransferGarbage } from "../transfer-garbage.js";

export interface PutOptions extends ExcludeFlags {
  readonly recursive?: boolean;
  readonly links?: boolean;
  readonly dryRun?: boolean;
  readonly inBatches?: boolean;
  /** Skip a file that the volume has already, and that a write would leave as it is. */
  readonly ifChanged?: boolean;
  readonly parallel?: number;
  readonly requestId?: string;
  readonly mode?: number;
  /** Give each file its local modification time. */
  readonly keepTimes?: boolean;
  readonly ifRevision?: number;
  readonly etag?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly lockId?: string;
}

/** The largest content of one WriteFile call. A larger file is uploaded as a stream. */
export const WRITE_BYTES_MAX = 1024 * 1024;

/** A file of a tree, fitted to the directories that it comes into. */
export type Fitted<File = LocalFile> = File & {
  /** The mode to set also if the file exists. */
  readonly namedMode?: number | undefined;
  /** The mode to report, if it is narrower than the one that the file would have got. */
  readonly narrowedMode?: number | undefined;
};

/** A local file to send. It has no mode if it only holds what came from a pipe. */
export type SentFile = Fitted<Omit<LocalFile, "mode">> & { readonly mode: number | undefined };

export function changeOf(file: SentFile, options: PutOptions, requestId: string) {
  const modifiedTime = options.keepTimes ? { modifiedTime: timeOf(file.mtimeNs) } : {};
  return { ...changeOptions(options), requestId, ...modeOptionsOf(file, options), ...modifiedTime };
}

/** The mode of a source is only for a new file. A named one is set as it is. */
export function modeOptionsOf<Mode>(file: Fitted<{ readonly mode: Mode }>, options: PutOptions) {
  const named = options.mode ?? file.namedMode;
  return { mode: named ?? file.mode, keepRights: named === undefined };
}

/** What became of one file. */
export interface Sent {
  /** Undefined when the service had the file already. */
  readonly result?: MutationResult;
  readonly sha256?: string;
  /**
   * The offset at which an interrupted upload was resumed. It may have been started by an earlier run of the command.
   */
  readonly resumedAtBytes?: number;
}

/** Writes one file, unless --if-changed finds it unchanged. */
export async function send(
  context: CommandContext,
  file: SentFile,
  path: string,
  options: PutOptions,
  requestId: string,
  onProgress: (sentBytes: number) => void,
): Promise<Sent> {
  const { client, output, signal } = context;
  const change = { ...changeOf(file, options, requestId), signal };
  if (file.sizeBytes <= WRITE_BYTES_MAX) {
    const bytes = await readFile(onDisk(file.local));
    const sha256 = createHash("sha256").update(bytes).digest();
    if (options.ifChanged && (await isThere(context, path, file, sha256, options))) {
      return { sha256: hex(sha256) };
    }
    return { result: await client.write(path, bytes, change) };
  }
  const source = await SourceFile.of(file.local, file.sizeBytes);
  const sha256 = options.ifChanged ? await source.sha256(signal) : undefined;
  if (sha256 && (await isThere(context, path, file, sha256, options))) return { sha256: hex(sha256) };
  let resumed: { readonly resumedAtBytes?: number } = {};
  const onResumed = (offset: number): void => {
    resumed = { resumedAtBytes: offset };
    output.note(`safefile: ${path}: resumed at ${sizeText(offset)} of ${sizeText(file.sizeBytes)}`);
    onProgress(offset);
  };
  const garbage = new TransferGarbage();
  const result = await client.upload(path, () => source.pieces(), {
    ...change,
    ...(sha256 ? { sha256 } : { sha256OnDemand: () => source.sha256(signal) }),
    sizeBytes: file.sizeBytes,
    uploadId: uploadIdOf(file, source),
    onProgress: (sentBytes) => {
      garbage.note(sentBytes);
      onProgress(sentBytes);
    },
    onResumed,
  });
  return { result, ...resumed };
}

/**
 * Derives the upload id from the host, the user, and the file's path and stat data, so that a repeated command resumes
 * an interrupted upload. Host and user are included because two uploads with the same id abort each other.
 */
function uploadIdOf({ local }: SentFile, { stamp }: SourceFile): string {
  const about = JSON.stringify([hostname(), process.geteuid?.() ?? -1, resolve(local), stamp]);
  return `put.${createHash("sha256").update(about).digest("hex")}`;
}

/**
 * For --if-changed: whether the volume already has an identical file. Returns false if --etag or --if-revision does not
 * match. The caller then attempts the write, and the service reports the failed precondition.
 */
async function isThere(
  context: CommandContext,
  path: string,
  file: SentFile,
  sha256: Uint8Array,
  options: PutOptions,
): Promise<boolean> {
  const { client, signal } = context;
  try {
    const there = await client.stat(path, { signal, ...verifying(context) });
    if (!isAlike(there, file, options)) return false;
    if (there.sha256.length > 0) return hex(there.sha256) === hex(sha256);
    // The service has no digest for a file that another program wrote, so download the file and compute it.
    const download = await client.download(path, { signal });
    const found = await digestOf(download, signal);
    return download.file?.etag === there.etag && found.equals(sha256);
  } catch (error) {
    if (isReason(error, "PATH_NOT_FOUND")) return false;
    throw error;
  }
}

function isAlike(there: FileInfo, file: SentFile, options: PutOptions): boolean {
  const { mode = keptMode(there.mode, file.mode), keepTimes, etag = there.etag, ifRevision } = options;
  // File systems store times with different precision, so only milliseconds are compared.
  const isOfTime = !keepTimes || (there.updateTime && msOf(there.updateTime)) === msOf(timeOf(file.mtimeNs));
  const isAtRevision = ifRevision === undefined || (ifRevision > 0 && BigInt(ifRevision) === there.revision);
  const isOfSize = there.type === FileType.FILE && there.sizeBytes === BigInt(file.sizeBytes);
  return isOfSize && there.mode === mode && isOfTime && isAtRevision && etag === there.etag;
}

async function digestOf(source: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<Buffer> {
  const hash = createHash("sha256");
  for await (const data of source) {
    signal.throwIfAborted();
    hash.update(data);
  }
  return hash.digest();
}
