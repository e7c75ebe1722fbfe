import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { createGzip } from "node:zlib";
import type { ImportOptions } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, volumePath } from "./command-context.js";
import { asOfFrom, type PointFlags } from "./commands/point.js";
import { decompressedLocally } from "./decompressor.js";
import { CliError, EXIT } from "./failure.js";
import { withPulse, withSource } from "./local-source.js";
import { type LocalTarget, targetOf, writeTarget } from "./local-target.js";
import { onDisk, shownName } from "./names.js";
import { linkNoterOf } from "./outward-links.js";
import { counted } from "./progress.js";
import { watchRestore } from "./restore/restore.js";
import { TransferGarbage } from "./transfer-garbage.js";
import { treeExcludes, treeIncludes } from "./tree-excludes.js";
import { unsteadyLines } from "./unsteady.js";

const GZIP_NAME = /\.t?gz$/i;
const OTHER_FORMAT_NAME = /\.(zip|7z|t?bz2|t?xz|t?zst|lz4)$/i;

export interface ExportFlags extends PointFlags {
  readonly include?: readonly string[];
  readonly exclude?: readonly string[];
  readonly excludeFrom?: readonly string[];
  readonly allowIncomplete?: boolean;
  readonly output?: string;
}

/** `export PATH` */
export async function exportTree(context: CommandContext, typed: string, options: ExportFlags): Promise<void> {
  const { client, output, signal } = context;
  const { output: local = "-", allowIncomplete } = options;
  const target = await targetOf(local);
  const isStdout = target.kind === "stdout";
  checkOutput(local, target, context);
  const asOf = asOfFrom(options);
  const include = await treeIncludes(context, volumePath(typed), options);
  const exclude = await treeExcludes(context, volumePath(typed), options);
  const wanted = { asOf, include, exclude, allowIncomplete, skipDamaged: allowIncomplete, signal };
  const download = await client.exportTree(volumePath(typed), wanted);
  const { unsteady } = download;
  output.pointNote(download.pointNote);
  // With --json, progress is printed on stdout. If the archive goes there too, turn progress off, or it would corrupt
  // the archive.
  const progress = isStdout && output.json ? { ...context, progress: false } : context;
  // The announced size does not hold if other programs change their files meanwhile.
  let sizeBytes = 0;
  const garbage = new TransferGarbage();
  const noteLinks = linkNoterOf(context, volumePath(typed));
  const chunks = (async function* () {
    for await (const data of counted(progress, "export", download, download.sizeBytes)) {
      sizeBytes += data.length;
      garbage.note(sizeBytes);
      noteLinks(data);
      yield data;
    }
  })();
  try {
    if (isStdout)
      for await (const data of chunks) {
        await output.bytes(data);
        if (output.isLost) throw new CliError("The archive is incomplete: stdout was closed, or took no more.");
      }
    else {
      const source = GZIP_NAME.test(local) ? Readable.from(chunks).compose(createGzip()) : chunks;
      // The archive is written with mode 0600, because it may hold files that only their owner may read.
      let writtenBytes = 0;
      const onBytes = async (bytes: number): Promise<void> => {
        writtenBytes += bytes;
      };
      await writeTarget(target, source, { mode: 0o600, onBytes }, signal);
      const document = { local, sizeBytes, warnings: download.warnings, ...(unsteady.count > 0 && { unsteady }) };
      await output.result(document, `${shownName(local)}: ${sizeText(writtenBytes)}`);
    }
  } finally {
    download.cancel();
  }
  for (const line of unsteadyLines(unsteady.paths, unsteady.count)) output.note(line);
  const { warnings } = download;
  if (warnings.length > 0) throw new CliError("the archive is incomplete:", EXIT.partial, { details: warnings });
}

function checkOutput(local: string, { kind }: LocalTarget, { output }: CommandContext): void {
  if (kind === "stdout" && output.streams.stdout.isTTY)
    throw new CliError("an archive is not written to a terminal: give --output, or pipe it into `tar x`", EXIT.usage);
  if (OTHER_FORMAT_NAME.test(local))
    throw new CliError(
      "--output writes .tar and .tar.gz; for other formats, pipe the archive into their program",
      EXIT.usage,
    );
  if (kind === "directory")
    throw new CliError(`${shownName(local)} is not a file: name one, or leave --output out for stdout`, EXIT.usage);
}

export interface ImportFlags extends Omit<ImportOptions, "labels"> {
  readonly label?: Readonly<Record<string, string>>;
  readonly watch: boolean;
}

/** `import LOCAL PATH` */
export async function importTree(
  context: CommandContext,
  local: string,
  typed: string,
  options: ImportFlags,
): Promise<void> {
  const { client, output, signal } = context;
  if (local === "-" && process.stdin.isTTY)
    throw new CliError("an archive is not read from a terminal: name a file, or pipe it in", EXIT.usage);
  const stats = local === "-" ? undefined : await stat(onDisk(local));
  if (stats?.isDirectory())
    throw new CliError(`${shownName(local)} is a directory: use \`safefile put -r\``, EXIT.usage);
  const { restoreId, requestId, warnings, linkWarnings } = await withSource(local, signal, (source) => {
    const chunks = withPulse(decompressedLocally(counted(context, "send", source, stats?.size ?? 0)));
    return client.importTree(volumePath(typed), chunks, { ...options, labels: options.label, signal });
  });
  await output.item({ event: "started", restoreId, requestId, warnings }, `import ${restoreId} has started`);
  for (const warning of warnings) output.note(`safefile: ${warning}`);
  for (const warning of linkWarnings) output.doubt(volumePath(typed), warning);
  if (options.watch) await watchRestore(context, restoreId, { dryRun: options.dryRun ?? false });
  if (warnings.length > 0) throw new CliError("parts of the archive were left out; each is named above", EXIT.partial);
}
