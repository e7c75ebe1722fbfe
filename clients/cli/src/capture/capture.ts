import { type Capture, type CaptureProgress, CaptureState, SafefileError } from "@safefile/client";
import { type CommandContext, volumePath } from "../command-context.js";
import type { ExcludeFlags } from "../excludes.js";
import { CliError, EXIT } from "../failure.js";
import { type Counts, Progress, QUEUED_LINE } from "../progress.js";
import { noteStored, treeExcludes } from "../tree-excludes.js";
import { noteAlarms, notingAlarms } from "./open-alarms.js";
import { type KeepFlags, keepOf, schedule } from "./schedules.js";
import { captureDocument, entries, resultLines, spaceDocument, spaceText } from "./shown.js";
import { dryRun } from "./status.js";

interface CaptureFlags extends ExcludeFlags, KeepFlags {
  readonly dryRun?: boolean;
  /** In milliseconds. */
  readonly every?: number;
  readonly replace?: boolean;
  readonly requestId?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly watch: boolean;
}

/** `capture [PATH]` */
export async function capture(context: CommandContext, typed: string | undefined, flags: CaptureFlags): Promise<void> {
  const { client, output, signal } = context;
  const { requestId, label: labels } = flags;
  const path = volumePath(typed ?? "");
  const keep = keepOf(flags);
  if (keep && flags.every === undefined)
    throw new CliError(
      "The --keep options go with --every. `safefile snapshot create` keeps a single state.",
      EXIT.usage,
    );
  const exclude = await treeExcludes(context, path, flags);
  if (flags.every !== undefined)
    return await schedule(context, path, flags.every, { exclude, keep, replace: flags.replace });
  if (flags.dryRun) return await dryRun(context, path, exclude);
  const { captureId, request } = await client.captures
    .start(path, { exclude, requestId, labels, signal })
    .catch(notingAlarms(context, path));
  noteStored(context, request?.exclude ?? [], exclude);
  const line = `started capture ${captureId}; follow it with ${output.proposal`jobs watch ${captureId}`}`;
  await output.item({ event: "started", captureId }, flags.watch ? undefined : line);
  if (flags.watch) await watchCapture(context, captureId);
}

/** Follows a capture to its end, and throws unless it is complete. */
export async function watchCapture(context: CommandContext, captureId: string): Promise<void> {
  const { output } = context;
  const ended = await follow(context, captureId);
  await output.item({ event: "end", ...captureDocument(ended) }, ...resultLines(ended));
  await noteAlarms(context, ended.request?.path ?? "");
  const { state, incompleteError } = ended.progress ?? {};
  if (!incompleteError && state === CaptureState.SUCCEEDED) return;
  const rest = `${output.proposal`status ${ended.request?.path ?? ""}`} lists the rest.`;
  if (state === CaptureState.FAILED) {
    const details = [ended.error?.message ?? ""];
    throw new CliError(`The capture could not go on. What was captured stays; ${rest}`, EXIT.failed, { details });
  }
  const what = incompleteError?.message ?? "The capture is not complete.";
  throw new CliError(`${what} ${rest}`, state === CaptureState.PARTIALLY_FAILED ? EXIT.partial : EXIT.failed);
}

/** Shows the disk space that a capture may need, then its progress. Returns the capture when it has ended. */
async function follow(context: CommandContext, captureId: string): Promise<Capture> {
  const { client, output, signal } = context;
  const again = `watch it again with ${output.proposal`jobs watch ${captureId}`}, or stop it with ${output.proposal`jobs cancel ${captureId}`}`;
  let bar: Progress | undefined;
  let last: Capture | undefined;
  try {
    for await (const capture of client.captures.watch(captureId, { signal })) {
      const { progress } = capture;
      const room = last?.progress?.room ? undefined : progress?.room;
      if (progress?.queued && !last?.progress?.queued) output.note(QUEUED_LINE);
      last = capture;
      if (!progress) continue;
      if (room && progress.entriesTotal > 0n) {
        // Stop the progress bar, so that a new one starts below the printed line.
        bar?.stop();
        bar = undefined;
        const line = `at most ${entries(progress.entriesTotal)} to capture, in ${spaceText(room)}`;
        await output.item({ event: "room", ...spaceDocument(room) }, line);
      }
      // Create the bar only if the capture is still running after it has counted its entries. A very short capture thus
      // shows no bar.
      if (progress.state === CaptureState.RUNNING && !progress.counting)
        bar ??= new Progress(output, "capture", context.progress);
      await bar?.update(countsOf(progress));
    }
  } catch (error) {
    if (signal.aborted) throw new CliError(`The capture goes on without you; ${again}.`);
    if (last && error instanceof SafefileError && error.status === "UNAVAILABLE")
      output.note(`The capture goes on when a replica runs; ${again}.`);
    throw error;
  } finally {
    bar?.stop();
  }
  if (!last || last.progress?.state === CaptureState.RUNNING)
    throw new CliError(`The server did not report the end of the capture; ${again}.`);
  return last;
}

const countsOf = (progress: CaptureProgress): Counts => ({
  filesTotal: Number(progress.entriesTotal),
  filesDone: Number(progress.entriesDone),
  bytesTotal: Number(progress.bytesTotal),
  bytesDone: Number(progress.bytesDone),
});
