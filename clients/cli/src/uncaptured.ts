import { EntryState, FileType, SafefileError } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { shownName } from "./names.js";
import { storedText } from "./tree-excludes.js";

/**
 * The time and the number of found files after which `uncapturedIn` stops. That function searches for live files whose
 * current state is not in the history. Its result is only a warning, and a full search can take minutes.
 */
const PROBE_MS_MAX = 2_000;
const FILES_MAX = 1_000;

/** The live files and links whose current state has no revision, so that a rebuild from the mirror would lose it. */
export interface Uncaptured {
  readonly files: number;
  readonly example: string | undefined;
  /** False if the probe stopped before it had covered the whole volume. */
  readonly isCounted: boolean;
  /**
   * The exclude globs of the capture schedules. Matching files are not counted in `files`, although scheduled captures
   * do not store them.
   */
  readonly storedExclude?: readonly string[];
  /** The service's error reason, if the comparison was rejected or failed. */
  readonly problem: string | undefined;
}

export async function uncapturedIn({ client, signal }: CommandContext): Promise<Uncaptured> {
  const found = { files: 0, example: undefined as string | undefined, isCounted: false, problem: undefined };
  const late = AbortSignal.timeout(PROBE_MS_MAX);
  const options = { signal: signal ? AbortSignal.any([signal, late]) : late };
  try {
    for await (const { event } of client.captures.status("", options)) {
      if (event.case === "summary") return { ...found, isCounted: true, storedExclude: event.value.storedExclude };
      if (event.case !== "entry" && event.case !== "problem") continue;
      // Do not count a directory that has no revision (UNPROTECTED). That is normal, because a write creates missing
      // parent directories without revisions, and a rebuild from the mirror recreates them. Also do not count entries
      // that captures always skip.
      const isNoLoss =
        event.case === "entry"
          ? event.value.type === FileType.DIRECTORY && event.value.state === EntryState.UNPROTECTED
          : event.value.skipped;
      if (isNoLoss) continue;
      found.example ??= event.value.path;
      if (++found.files === FILES_MAX) break;
    }
  } catch (error) {
    signal?.throwIfAborted();
    if (late.aborted) return found;
    if (!(error instanceof SafefileError)) throw error;
    return { ...found, problem: error.reason };
  }
  return found;
}

export function uncapturedText(found: Uncaptured, output: CommandContext["output"]): string {
  const { files, example = "", isCounted, problem, storedExclude = [] } = found;
  const status = output.proposal`status`;
  // The service sends the excluded globs in its last message. If the search stopped early, they are unknown, so use a
  // general wording.
  const excluded = isCounted
    ? `what a schedule excludes: ${storedText(storedExclude)}`
    : "any files that a schedule excludes";
  if (files > 0) {
    const rest = storedExclude.length > 0 || !isCounted ? `. The mirror also lacks ${excluded}` : "";
    const some = `${isCounted ? "" : "at least "}${files} ${files === 1 ? "is" : "are"}`;
    return `${some} not in the mirror as on the volume, such as ${shownName(example)}, since no capture has stored that. ${status} lists them${rest}`;
  }
  if (storedExclude.length > 0) return `all are in the history, except ${excluded}`;
  if (isCounted) return "all are in the history";
  const why = problem ? `not compared (${problem})` : `not all compared within ${PROBE_MS_MAX / 1_000} s`;
  return `${why}. The mirror lacks what no capture has stored, which ${status} lists, and ${excluded}`;
}
