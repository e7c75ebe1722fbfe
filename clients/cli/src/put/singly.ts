/**
 * The fallback of `put -r --in-batches`, which writes each file in its own operation. It is used if the replica has
 * rejected a transaction.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { timeOf } from "@safefile/client/internal/modified-time";
import { localReason } from "@safefile/client/internal/sync/local-reason";
import type { LocalFile, LocalLink } from "@safefile/client/internal/sync/local-tree";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { changeOptions } from "../change.js";
import type { CommandContext } from "../command-context.js";
import { onDisk, shownName } from "../names.js";
import { Progress } from "../progress.js";
import { changeOf, type PutOptions, type Sent, send, WRITE_BYTES_MAX } from "./file.js";
import type { PutReport } from "./report.js";
import { putStream } from "./stream.js";

const PARALLEL = 16;
/** The service works on this many writes of a stream at once. */
const STREAM_PARALLEL = 64;
/** The minimum number of files for using a WriteFiles stream. For fewer files, separate calls are about as fast. */
const STREAM_FILES_MIN = 64;

export interface Singles {
  readonly entries: readonly (LocalFile | LocalLink)[];
  /**
   * The id of this run. Each file's request id is derived from it, so a rerun with the same id writes nothing twice.
   */
  readonly run: string;
  readonly report: PutReport;
  pathOf(relative: string): string;
}

/** Writes the entries one by one. Returns true if it gave up early because the service stopped answering. */
export async function putSingly(
  context: CommandContext,
  { entries, run, report, ...tree }: Singles,
  options: PutOptions,
): Promise<boolean> {
  const { client, output, signal } = context;
  const parallel = options.parallel ?? PARALLEL;
  const progress = new Progress(output, `put ${tree.pathOf("") || "."}`, context.progress);
  // Give up after `parallel` consecutive calls without an answer. Otherwise every remaining file would go through its
  // own retries and fail in the same way.
  const gaveUp = () => report.unanswered >= parallel;
  const show = (more = 0) => {
    const { filesTotal, filesDone, bytesTotal, bytesDone } = report;
    return progress.update({ filesTotal, filesDone, bytesTotal, bytesDone: bytesDone + more });
  };
  const pathOf = (entry: LocalFile | LocalLink) => tree.pathOf(entry.relative);
  const idOf = (entry: LocalFile | LocalLink) => requestIdOf(run, pathOf(entry), entry);
  /**
   * Files whose write on the stream has an unknown outcome, with that error. Each is retried in a separate call. If
   * that call fails, too, the first error is reported, because the file may still have been written.
   */
  const unknown = new Map<LocalFile | LocalLink, unknown>();
  const succeeded = async (entry: LocalFile | LocalLink, { result, resumedAtBytes }: Sent): Promise<void> => {
    unknown.delete(entry);
    if (result) report.countCaveats(result);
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

/**
 * Reads a file for the stream. Returns undefined if it is too large or unreadable; `send` then uploads it or reports
 * the error.
 */
function smallContentOf(file: LocalFile): Uint8Array | undefined {
  if (file.sizeBytes > WRITE_BYTES_MAX) return undefined;
  try {
    // Read synchronously: `readFile` makes four round trips to the thread pool, which cost more than sending the file.
    const data = readFileSync(onDisk(file.local));
    return data.length > WRITE_BYTES_MAX ? undefined : data;
  } catch {
    return undefined;
  }
}

/**
 * Derives a file's request id from the run, the path, and the file's size, mtime and mode. A rerun thus repeats the id,
 * unless the file has changed.
 */
function requestIdOf(run: string, path: string, entry: LocalFile | LocalLink): string {
  const [size, mode] = "target" in entry ? [entry.target.toString("hex"), 0] : [entry.sizeBytes, entry.mode];
  const about = JSON.stringify([path, size, String(entry.mtimeNs), mode]);
  return `${run}.${createHash("sha256").update(about).digest("hex").slice(0, 32)}`;
}
