import { createHash, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { type CommandContext, count } from "./command-context.js";
import { CliError, EXIT, failureOf } from "./failure.js";
import { type LeftOut, leftOutLine, leftOutSentence } from "./left-out.js";
import { localReason } from "./local-reason.js";
import { type LocalFile, type LocalTree, walkLocal } from "./local-tree.js";
import { shellWord, shownName } from "./names.js";
import { eachParallel } from "./pool.js";
import { Progress } from "./progress.js";
import { PutDirectories } from "./put-directories.js";
import { changeOf, type PutOptions, type Sent, send, WRITE_BYTES_MAX } from "./put-file.js";
import { putStream } from "./put-stream.js";
import { sizeText } from "./shown.js";

const PARALLEL = 16;
/** The service works on this many writes of a stream at once. */
const STREAM_PARALLEL = 64;
/** For fewer files a stream saves nothing that a person would notice. */
const STREAM_FILES_MIN = 64;

/** `put -r` */
export async function putTree(
  context: CommandContext,
  local: string,
  target: string,
  options: PutOptions,
): Promise<void> {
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
  const below = (relative: string) => [target, relative].filter((part) => part !== "").join("/");
  const pathOf = (file: LocalFile) => below(file.relative);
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
  try {
    const directories = new PutDirectories(context, options, below);
    await directories.make(tree.directories, fail);
    const files: LocalFile[] = [];
    for (const file of tree.files) {
      const reason = directories.obstacleTo(file);
      if (reason === undefined) files.push(file);
      else await leaveOut({ path: shownName(file.local), type: "file", reason }).then(() => advance(file));
    }
    const left = options.ifChanged || files.length < STREAM_FILES_MIN ? files : await stream(files);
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
      // Scripts may read this field. Empty directories are made.
      skippedEmptyDirectories: 0,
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
    `${lacks}${sentence} Run the same command again with --request-id ${shellWord(run)}: files that are there are not written again.`,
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

/** The same run, path and state of the file give the same id. A changed file gets another one. */
function fileRequestId(run: string, path: string, file: LocalFile): string {
  const about = JSON.stringify([path, file.sizeBytes, String(file.mtimeNs), file.mode]);
  return `${run}.${createHash("sha256").update(about).digest("hex").slice(0, 32)}`;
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
  return `${parts.join(", ")}; ${sizeText(bytes)}`;
}
