import { createHash, randomUUID } from "node:crypto";
import { createReadStream, readFileSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { hostname, userInfo } from "node:os";
import { resolve } from "node:path";
import { isReason, type MutationResult } from "@safefile/client";
import { baseName, type CommandContext, count, filePath, volumePath } from "./command-context.js";
import { CliError, EXIT, failureOf } from "./failure.js";
import { type LeftOut, leftOutLine, leftOutSentence } from "./left-out.js";
import { localReason } from "./local-reason.js";
import { fileOf, type LocalFile, type LocalTree, walkLocal } from "./local-tree.js";
import { shownName } from "./names.js";
import { eachParallel } from "./pool.js";
import { Progress } from "./progress.js";
import { putStream } from "./put-stream.js";
import { hex, msOf, resultDocument, sizeText } from "./shown.js";

export interface PutOptions {
  readonly recursive?: boolean;
  /** Skip a file that the volume has already, with the same SHA-256 and mode. */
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

/** The most that fits into one WriteFile. A larger file is uploaded as a stream. */
const WRITE_BYTES_MAX = 1024 * 1024;
const READ_BYTES = 256 * 1024;
const PARALLEL = 16;
/** The service works on this many writes of a stream at once. */
const STREAM_PARALLEL = 64;
/** For fewer files a stream saves nothing that a person would notice. */
const STREAM_FILES_MIN = 64;

/** `put LOCAL PATH` */
export async function put(context: CommandContext, local: string, target: string, options: PutOptions): Promise<void> {
  if (local === "-") return putStdin(context, filePath(target), options);
  const found = await stat(local, { bigint: true }).catch((error: NodeJS.ErrnoException) => {
    // Node replaces bytes that are not UTF-8 in an argument, so the file cannot be found by this name.
    if (error.code !== "ENOENT" || !local.includes("\ufffd")) throw error;
    const advice = `rename it, or write it from stdin: safefile put - ${target} < FILE`;
    throw new CliError(`${JSON.stringify(local)} is not there, or its name is not UTF-8: ${advice}`, EXIT.usage);
  });
  if (found.isDirectory()) {
    if (options.recursive !== true) {
      throw new CliError(`${local} is a directory: add -r to put all files below it`, EXIT.usage);
    }
    if (options.ifRevision !== undefined || options.etag !== undefined) {
      throw new CliError("--if-revision and --etag are about one file, not about a tree", EXIT.usage);
    }
    return putTree(context, local, volumePath(target), options);
  }
  if (!found.isFile()) throw new CliError(`${local} is not a regular file`, EXIT.usage);
  const into = target.endsWith("/") ? `${target}${baseName(local)}` : target;
  return putFile(context, fileOf(local, filePath(into), found), options);
}

async function putStdin({ client, output, signal }: CommandContext, path: string, options: PutOptions): Promise<void> {
  const change = { ...changeOptions(options), requestId: options.requestId ?? randomUUID(), signal };
  const mode = options.mode === undefined ? {} : { mode: options.mode };
  const result = await client.upload(path, process.stdin, { ...change, ...mode });
  await output.result(resultDocument(result), committed(path, result));
}

async function putFile(context: CommandContext, file: LocalFile, options: PutOptions): Promise<void> {
  const { output } = context;
  const long = file.sizeBytes > WRITE_BYTES_MAX;
  const progress = long ? new Progress(output, baseName(file.relative), context.progress) : undefined;
  const totals = { filesTotal: 1, bytesTotal: file.sizeBytes };
  const { result, sha256, ...resumed } = await send(
    context,
    file,
    file.relative,
    options,
    options.requestId ?? randomUUID(),
    (bytesDone) => void progress?.update({ ...totals, filesDone: bytesDone === file.sizeBytes ? 1 : 0, bytesDone }),
  ).finally(() => progress?.stop());
  if (result === undefined) {
    const document = { path: file.relative, unchanged: true, sha256 };
    await output.result(document, `${file.relative} is unchanged`);
  } else await output.result({ ...resultDocument(result), ...resumed }, committed(file.relative, result));
}

async function putTree(context: CommandContext, local: string, target: string, options: PutOptions): Promise<void> {
  const { output, signal } = context;
  const parallel = options.parallel ?? PARALLEL;
  // The request id of each file is derived from the id of the run, so a rerun with the same id writes nothing twice.
  const run = options.requestId ?? randomUUID();
  const tree = await walkLocal(local, signal);
  const bytesTotal = tree.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const progress = new Progress(output, `put ${target || "."}`, context.progress);
  const done = { files: 0, bytes: 0, written: 0, unchanged: 0, failed: 0, leftOut: 0, exitCode: EXIT.ok as number };
  const leaveOut = async (entry: LeftOut): Promise<void> => {
    done.leftOut++;
    await output.item({ event: "file", state: "left_out", ...entry });
    output.note(`safefile: ${leftOutLine(entry)}`);
  };
  for (const entry of tree.leftOut) await leaveOut(entry);
  for (const { path, reason } of tree.skipped) output.note(`safefile: ${path}: skipped: ${reason}`);
  let unansweredInRow = 0;
  const fail = async (path: string, error: unknown): Promise<void> => {
    const failure = failureOf(error, context.address);
    if (failure.exitCode === EXIT.unavailable && done.written + done.unchanged === 0) throw error;
    unansweredInRow = failure.code === "UNAVAILABLE" ? unansweredInRow + 1 : 0;
    done.failed++;
    done.exitCode = Math.max(done.exitCode, failure.exitCode);
    await output.item({ event: "file", path, state: "failed", error: failure });
    output.note(`safefile: ${path}: ${failure.message}${failure.reason === undefined ? "" : ` [${failure.reason}]`}`);
  };
  // When the service is gone, every further file would fail in the same way, each after its own repeats.
  const gaveUp = () => unansweredInRow >= parallel;
  const show = (more = 0) =>
    progress.update({
      filesTotal: tree.files.length,
      filesDone: done.files,
      bytesTotal,
      bytesDone: done.bytes + more,
    });
  const pathOf = (file: LocalFile) => (target === "" ? file.relative : `${target}/${file.relative}`);
  const idOf = (file: LocalFile) => fileRequestId(run, pathOf(file), file);
  /** Files whose outcome the stream left open. A later call that fails does not settle it. */
  const unknown = new Map<LocalFile, unknown>();
  const advance = async (file: LocalFile): Promise<void> => {
    unknown.delete(file);
    done.files++;
    done.bytes += file.sizeBytes;
    await show();
  };
  const succeeded = async (file: LocalFile, { result, resumedAtBytes }: Sent): Promise<void> => {
    const state = result === undefined ? "unchanged" : "written";
    done[state]++;
    unansweredInRow = 0;
    const revision = Number(result?.revision?.revision ?? 0);
    const details = { ...(result ? { revision } : {}), ...(resumedAtBytes ? { resumedAtBytes } : {}) };
    await output.item({ event: "file", path: pathOf(file), state, sizeBytes: file.sizeBytes, ...details });
    await advance(file);
  };
  const failed = async (file: LocalFile, error: unknown): Promise<void> => {
    const reason = localReason(error);
    if (reason !== undefined) await leaveOut({ path: shownName(file.local), type: "file", reason });
    else await fail(pathOf(file), error);
    await advance(file);
  };
  const stream = () =>
    putStream(context, tree.files, options.parallel ?? STREAM_PARALLEL, {
      writeOf: (file) => {
        const data = smallContentOf(file);
        return data && { ...changeOf(file, options, idOf(file)), path: pathOf(file), data };
      },
      written: (file, result) => succeeded(file, { result }),
      refused: failed,
      unknown: (file, error) => void unknown.set(file, error),
    });
  try {
    const left = options.ifChanged || tree.files.length < STREAM_FILES_MIN ? tree.files : await stream();
    await eachParallel(left, parallel, async (file) => {
      if (signal.aborted || gaveUp()) return;
      await send(context, file, pathOf(file), options, idOf(file), (sent) => void show(sent)).then(
        (sent) => succeeded(file, sent),
        (error: unknown) => failed(file, unknown.get(file) ?? error),
      );
    });
    for (const [file, error] of unknown) await failed(file, error);
  } finally {
    progress.stop();
  }
  await output.item(
    {
      event: "end",
      files: tree.files.length,
      bytes: bytesTotal,
      written: done.written,
      unchanged: done.unchanged,
      failed: done.failed + done.leftOut,
      leftOut: done.leftOut,
      skipped: tree.skipped,
      skippedSymlinks: tree.symlinks,
      skippedOthers: tree.others,
      skippedEmptyDirectories: tree.emptyDirectories,
      collisions: tree.collisions,
      interrupted: signal.aborted || gaveUp(),
      requestId: run,
    },
    summary(done, bytesTotal, tree),
  );
  const lacks = done.leftOut === 0 ? "" : `${leftOutSentence(done.leftOut)} `;
  if (done.failed === 0 && !signal.aborted) {
    if (lacks !== "") throw new CliError(`${lacks}All other files are there.`, EXIT.partial);
    return;
  }
  const ended = signal.aborted ? "Interrupted" : gaveUp() ? "Gave up, because the service no longer answers," : "";
  const left = `${count(done.failed, "file")} failed.`;
  const sentence = ended === "" ? left : `${ended} after ${done.files} of ${tree.files.length} files; ${left}`;
  throw new CliError(
    `${lacks}${sentence} Run the same command again with --request-id ${run}: files that are there are not written again.`,
    done.exitCode === EXIT.ok ? EXIT.failed : done.exitCode,
  );
}

/** Undefined for a large file, and for one that cannot be read: `send` reports that. */
function smallContentOf(file: LocalFile): Uint8Array | undefined {
  if (file.sizeBytes > WRITE_BYTES_MAX) return undefined;
  try {
    // The four trips of `readFile` through the thread pool cost more than sending the file.
    const data = readFileSync(file.local);
    return data.length > WRITE_BYTES_MAX ? undefined : data;
  } catch {
    return undefined;
  }
}

function changeOf(file: LocalFile, options: PutOptions, requestId: string) {
  const modifiedTime = options.keepTimes ? { modifiedTime: timeOf(file.mtimeNs) } : {};
  return { ...changeOptions(options), requestId, mode: options.mode ?? file.mode, ...modifiedTime };
}

/** What became of one file. */
interface Sent {
  /** Undefined when the service had the file already. */
  readonly result?: MutationResult;
  readonly sha256?: string;
  /** The position at which an interrupted upload was resumed, of this run or an earlier one. */
  readonly resumedAtBytes?: number;
}

/** Writes one file, unless --if-changed finds it unchanged. */
async function send(
  { client, output, signal }: CommandContext,
  file: LocalFile,
  path: string,
  options: PutOptions,
  requestId: string,
  onProgress: (sentBytes: number) => void,
): Promise<Sent> {
  const change = { ...changeOf(file, options, requestId), signal };
  if (file.sizeBytes <= WRITE_BYTES_MAX) {
    const bytes = await readFile(file.local);
    const sha256 = createHash("sha256").update(bytes).digest();
    if (options.ifChanged && (await isThere(client, path, file, sha256, options, signal))) {
      return { sha256: hex(sha256) };
    }
    return { result: await client.write(path, bytes, change) };
  }
  const source = () => createReadStream(file.local, { highWaterMark: READ_BYTES });
  // The file is read twice: with its digest the server can refuse a file that changes while it is sent.
  const sha256 = await digestOf(source());
  if (options.ifChanged && (await isThere(client, path, file, sha256, options, signal))) return { sha256: hex(sha256) };
  let resumed: { readonly resumedAtBytes?: number } = {};
  const onResumed = (offset: number): void => {
    resumed = { resumedAtBytes: offset };
    output.note(`safefile: ${path}: resumed at ${sizeText(offset)} of ${sizeText(file.sizeBytes)}`);
    onProgress(offset);
  };
  const uploadId = uploadIdOf(file, sha256);
  const sizes = { sizeBytes: file.sizeBytes, sha256 };
  const result = await client.upload(path, source, { ...change, ...sizes, uploadId, onProgress, onResumed });
  return { result, ...resumed };
}

/**
 * The upload id is the same for the same user, host, file and content, so that a repeated command resumes an
 * interrupted upload. Uploads under one id end each other, so no other user's upload may share it.
 */
function uploadIdOf({ local }: LocalFile, sha256: Uint8Array): string {
  const about = JSON.stringify([hostname(), userInfo().uid, resolve(local), hex(sha256)]);
  return `put.${createHash("sha256").update(about).digest("hex")}`;
}

async function isThere(
  client: CommandContext["client"],
  path: string,
  file: LocalFile,
  sha256: Uint8Array,
  { mode = file.mode, keepTimes }: PutOptions,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const there = await client.stat(path, { signal });
    // File systems store times with different precision, so only milliseconds are compared.
    const isOfTime = !keepTimes || (there.updateTime && msOf(there.updateTime)) === msOf(timeOf(file.mtimeNs));
    return hex(there.sha256) === hex(sha256) && there.mode === mode && isOfTime;
  } catch (error) {
    if (isReason(error, "PATH_NOT_FOUND")) return false;
    throw error;
  }
}

/** The time to the nanosecond, which a Date cannot hold. */
function timeOf(timeNs: bigint): { readonly seconds: bigint; readonly nanos: number } {
  const nanos = ((timeNs % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
  return { seconds: (timeNs - nanos) / 1_000_000_000n, nanos: Number(nanos) };
}

async function digestOf(source: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const hash = createHash("sha256");
  for await (const data of source) hash.update(data);
  return hash.digest();
}

/** The same run, path and state of the file give the same id. A changed file gets another one. */
function fileRequestId(run: string, path: string, file: LocalFile): string {
  const about = JSON.stringify([path, file.sizeBytes, String(file.mtimeNs), file.mode]);
  return `${run}.${createHash("sha256").update(about).digest("hex").slice(0, 32)}`;
}

function changeOptions({ ifRevision, etag, label, lockId }: PutOptions) {
  return {
    ...(ifRevision === undefined ? {} : { ifRevision }),
    ...(etag === undefined ? {} : { etag }),
    ...(label === undefined ? {} : { labels: label }),
    ...(lockId === undefined ? {} : { lockId }),
  };
}

function committed(path: string, { revision, backupRevision, replayed }: MutationResult): string {
  const undo = backupRevision > 0n ? `; revision ${backupRevision} holds what was there before` : "";
  const again = replayed ? " (already done by an earlier call)" : "";
  return `${path} is revision ${revision?.revision}${undo}${again}`;
}

interface Done {
  readonly written: number;
  readonly unchanged: number;
  readonly failed: number;
  readonly leftOut: number;
}

function summary(done: Done, bytes: number, tree: LocalTree): string {
  const parts = [`${count(done.written, "file")} written`];
  if (done.unchanged > 0) parts.push(`${done.unchanged} unchanged`);
  if (done.failed > 0) parts.push(`${done.failed} failed`);
  if (done.leftOut > 0) parts.push(`${done.leftOut} left out`);
  if (tree.symlinks > 0) parts.push(`${count(tree.symlinks, "symlink")} skipped`);
  if (tree.others > 0) parts.push(`${tree.others} other than files skipped`);
  if (tree.emptyDirectories > 0) parts.push(`${tree.emptyDirectories} empty directories skipped`);
  return `${parts.join(", ")}; ${sizeText(bytes)}`;
}
