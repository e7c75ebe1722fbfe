import { randomUUID } from "node:crypto";
import { mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileOf } from "@safefile/client/internal/sync/local-tree";
import type { Uncopied } from "@safefile/client/internal/sync/uncopied";
import { spelled } from "#services/model/paths/spelling.js";
import { changedLine, changeOptions } from "../change.js";
import { baseName, type CommandContext, filePath, volumePath } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { copiedModeOf } from "../local-rights.js";
import { sourceName, withPulse, withSource } from "../local-source.js";
import { onDisk } from "../names.js";
import { withProducer } from "../producer.js";
import { counted, Progress } from "../progress.js";
import { resultDocument } from "../shown.js";
import { type PutOptions, type SentFile, send, WRITE_BYTES_MAX } from "./file.js";
import { putTree } from "./tree.js";

/** `put LOCAL PATH` */
export async function put(context: CommandContext, local: string, target: string, options: PutOptions): Promise<void> {
  if (local === "-") {
    if (target.endsWith("/")) throw new CliError(`stdin has no name: add one to ${target}`, EXIT.usage);
    return putPiped(context, local, filePath(target), options);
  }
  const found = await stat(onDisk(local), { bigint: true });
  if (found.isDirectory()) {
    if (options.recursive !== true) {
      throw new CliError(`${local} is a directory: add -r to put all files below it`, EXIT.usage);
    }
    if (options.ifRevision !== undefined || options.etag !== undefined) {
      throw new CliError("--if-revision and --etag are about one file, not about a tree", EXIT.usage);
    }
    return putTree(context, local, volumePath(target), options);
  }
  if (options.dryRun || options.exclude || options.excludeFrom)
    throw new CliError(`--dry-run and excludes are about a tree, and ${local} is no directory`, EXIT.usage);
  const name = baseName(local);
  const into = target.endsWith("/")
    ? `${volumePath(target)}/${spelled(name.isWellFormed() ? name.normalize("NFC") : name)}`
    : target;
  if (!found.isFile()) return putPiped(context, local, filePath(into), options);
  const file = fileOf(local, filePath(into), found);
  const { mode, uncopied } = await copiedModeOf(file, context.signal);
  await putFile(context, { ...file, mode }, options, uncopied);
}

/** `put --run COMMAND PATH` */
export function putOutput(
  context: CommandContext,
  command: string,
  target: string,
  options: PutOptions,
): Promise<void> {
  if (target.endsWith("/")) throw new CliError(`the output has no name: add one to ${target}`, EXIT.usage);
  const path = filePath(target);
  return withProducer(command, path, context.signal, (source) => putPieces(context, source, path, options));
}

/** Writes what comes from stdin, a named pipe or a device. */
async function putPiped(context: CommandContext, local: string, path: string, options: PutOptions): Promise<void> {
  if (options.keepTimes)
    throw new CliError(`--keep-times works only on a file: ${sourceName(local)} has no time to keep`, EXIT.usage);
  return withSource(local, context.signal, (source) => putPieces(context, source, path, options));
}

/** Writes a source that can be read once, however long that takes. If the source fails, nothing is written. */
async function putPieces(
  context: CommandContext,
  source: AsyncIterable<Uint8Array>,
  path: string,
  options: PutOptions,
): Promise<void> {
  const { client, output, signal } = context;
  if (options.ifChanged) return putSpooled(context, source, path, options);
  const change = {
    ...changeOptions(options),
    requestId: options.requestId ?? randomUUID(),
    mode: options.mode,
    signal,
  };
  // Show a progress bar only with --progress. The bar would garble what the user types on stdin, or the messages of the
  // program that feeds the pipe.
  const quiet = { output, progress: context.progress ?? false };
  const result = await client.upload(path, withPulse(counted(quiet, baseName(path), source, 0)), change);
  await output.result(resultDocument(result), changedLine(path, result));
  output.warn(result.warnings);
}

/** For --if-changed: spools the stream to a temporary file, because the comparison needs the whole content. */
async function putSpooled(
  context: CommandContext,
  source: AsyncIterable<Uint8Array>,
  path: string,
  options: PutOptions,
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "safefile-"));
  try {
    const local = join(directory, "content");
    await writeFile(local, source);
    await putFile(context, { ...fileOf(local, path, await stat(local, { bigint: true })), mode: undefined }, options);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function putFile(
  context: CommandContext,
  file: SentFile,
  options: PutOptions,
  uncopied?: Uncopied,
): Promise<void> {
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
    const document = { path: file.relative, unchanged: true, sha256, ...uncopied };
    await output.result(document, `${file.relative} is unchanged`);
  } else
    await output.result({ ...resultDocument(result), ...resumed, ...uncopied }, changedLine(file.relative, result));
  output.warn(result?.warnings);
}
