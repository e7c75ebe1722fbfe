/** `put -r` by one operation for each file: for a replica without large transactions, and when one was refused. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { timeOf } from "@safefile/client/internal/modified-time";
import { localReason } from "@safefile/client/internal/sync/local-reason";
import type { LocalFile, LocalLink } from "@safefile/client/internal/sync/local-tree";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { changeOptions } from "./change.js";
import type { CommandContext } from "./command-context.js";
import { onDisk, shownName } from "./names.js";
import { Progress } from "./progress.js";
import { changeOf, type PutOptions, type Sent, send, WRITE_BYTES_MAX } from "./put-file.js";
import type { PutReport } from "./put-report.js";
import { putStream } from "./put-stream.js";

const PARALLEL = 16;
/** The service works on this many writes of a stream at once. */
const STREAM_PARALLEL = 64;
/** For fewer files a stream saves nothing that a person would notice. */
const STREAM_FILES_MIN = 64;

export interface Singles {
  readonly entries: readonly (LocalFile | LocalLink)[];
  /** The request id of each file is derived from it, so a rerun with the same id writes nothing twice. */
  readonly run: string;
  readonly report: PutReport;
  pathOf(relative: string): string;
}

/** Returns whether it gave up, because the service no longer answers. */
export async function putSingly(
  context: CommandContext,
  { entries, run, report, ...tree }: Singles,
  options: PutOptions,
): Promise<boolean> {
  const { client, output, signal } = context;
  const parallel = options.parallel ?? PARALLEL;
  const progress = new Progress(output, `put ${tree.pathOf("") || "."}`, context.progress);
  // When the service is gone, every further file would fail in the same way, each after its own retries.
  const gaveUp = () => report.unanswered >= parallel;
  const show = (more = 0) => {
    const { filesTotal, filesDone, bytesTotal, bytesDone } = report;
    return progress.update({ filesTotal, filesDone, bytesTotal, bytesDone: bytesDone + more });
  };
  const pathOf = (entry: LocalFile | LocalLink) => tree.pathOf(entry.relative);
  const idOf = (entry: LocalFile | LocalLink) => requestIdOf(run, pathOf(entry), entry);
  /** Files whose outcome on the stream is unknown. It stays unknown if a later call fails. */
  const unknown = new Map<LocalFile | LocalLink, unknown>();
  const succeeded = async (entry: LocalFile | LocalLink, { result, resumedAtBytes }: Sent): Promise<void> => {
    unknown.delete(entry);
    if (result) report.countCaveats(result, options);
    const revision = Number(result?.revision?.revision ?? 0);
    const details = { ...(result ? { revision } : {}), ...(resumedAtBytes ? { resumedAtBytes } : {}) };
    await report.succeed(pathOf(entry), entry, result ? "written" : "unchanged", details);
    await show();
  };
  const failed = async (entry: LocalFile | LocalLink, error: unknown): Promise<void> => {
    unknown.delete(entry);
    const reason = localReason(error);
    if (reason !== undefined) await report.leaveOut({ path: shownName(entry.local), type: "file", reason });
    else await report.fail(pathOf(entry), error);
    report.pass(entry);
    await show();
  };
  const stream = (files: readonly LocalFile[]) =>
    putStream(context, files, options.parallel ?? STREAM_PARALLEL, {
      writeOf: (file) => {
        const data = smallContentOf(file);
        return data && { ...changeOf(file, options, idOf(file)), path: pathOf(file), data };
      },
      written: (file, result) => succeeded(file, { result }),
      refused: failed,
      unknown: (file, error) => void unknown.set(file, error),
    });
  const write = async (entry: LocalFile | LocalLink): Promise<Sent> => {
    if (!("target" in entry))
      return await send(context, entry, pathOf(entry), options, idOf(entry), (sent) => void show(sent));
    const time = options.keepTimes && { modifiedTime: timeOf(entry.mtimeNs) };
    const change = { ...changeOptions(options), ...time, requestId: idOf(entry), overwrite: true, signal };
    return { result: await client.link(pathOf(entry), entry.target, change) };
  };
  try {
    const files = entries.filter((entry): entry is LocalFile => !("target" in entry));
    const left = options.ifChanged || files.length < STREAM_FILES_MIN ? files : await stream(files);
    await eachParallel([...left, ...entries.filter((entry) => "target" in entry)], parallel, async (entry) => {
      if (signal.aborted || gaveUp()) return;
      await write(entry).then(
        (sent) => succeeded(entry, sent),
        (error: unknown) => failed(entry, unknown.get(entry) ?? error),
      );
    });
    for (const [file, error] of unknown) await failed(file, error);
  } finally {
    progress.stop();
  }
  return gaveUp();
}

/** Undefined for a large file, and for one that cannot be read: `send` reports that. */
function smallContentOf(file: LocalFile): Uint8Array | undefined {
  if (file.sizeBytes > WRITE_BYTES_MAX) return undefined;
  try {
    // The four round trips of `readFile` through the thread pool cost more than sending the file.
    const data = readFileSync(onDisk(file.local));
    return data.length > WRITE_BYTES_MAX ? undefined : data;
  } catch {
    return undefined;
  }
}

/** The same run, path and state of the file give the same id. A changed file gets another one. */
function requestIdOf(run: string, path: string, entry: LocalFile | LocalLink): string {
  const [size, mode] = "target" in entry ? [entry.target.toString("hex"), 0] : [entry.sizeBytes, entry.mode];
  const about = JSON.stringify([path, size, String(entry.mtimeNs), mode]);
  return `${run}.${createHash("sha256").update(about).digest("hex").slice(0, 32)}`;
}
