import { EntryState, FileType, SafefileError } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { shownName } from "./names.js";
import { excludeText } from "./tree-excludes.js";

/** A comparison of a large volume takes minutes, and `safefile status` makes it. This look only has to be a warning. */
const PROBE_MS_MAX = 2_000;
const FILES_MAX = 1_000;

/** The live files and links that a rebuild would not give as they are, because no revision has them so. */
export interface Uncaptured {
  readonly files: number;
  readonly example: string | undefined;
  /** False if the look has ended before it had seen the whole volume. */
  readonly isCounted: boolean;
  /** The globs that schedules exclude. The look has passed over those files, and the history lacks them. */
  readonly storedExclude?: readonly string[];
  /** Why the service has not compared, if it has refused or failed. */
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
      // A write makes its parents without a revision, and a rebuild makes them again.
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
  // Only the end of a comparison names the globs.
  const excluded = isCounted
    ? `what a schedule excludes: ${storedExclude.map(excludeText).join(", ")}`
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
