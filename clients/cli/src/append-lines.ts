import type { Appended, AppendOptions } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT, failureOf } from "./failure.js";
import { signalsSeen } from "./interruption.js";
import { lineBatches } from "./line-batches.js";
import { CONTENT_BYTES_MAX } from "./local-content.js";
import { sourceName, withPulse, withSource } from "./local-source.js";

/**
 * A signal usually reaches the writing program, too, which then prints its last lines. So reads and calls go on for
 * these times, within the 5 s that a command has after a signal.
 */
const LAST_READ_MS = 2_000;
const LAST_CALL_MS = 4_500;

/** The result of the last append, the offset of the first, and the sums of all. */
export interface AppendedLines extends Appended {
  readonly sizeBytes: number;
  readonly appends: number;
}

/** Appends the lines of an input of any length as they come, and prints each warning once. Undefined if it is empty. */
export async function appendLines(
  { client, output, signal, address }: CommandContext,
  path: string,
  local: string,
  options: AppendOptions,
): Promise<AppendedLines | undefined> {
  const calling = { ...options, signal: delayed(signal, LAST_CALL_MS) };
  let done = undefined as AppendedLines | undefined;
  let sendingBytes = 0;
  let isSplit = false;
  try {
    await withSource(local, delayed(signal, LAST_READ_MS), async (pieces) => {
      for await (const { data, isLast } of lineBatches(withPulse(pieces), CONTENT_BYTES_MAX)) {
        isSplit ||= !isLast;
        sendingBytes = data.length;
        const { result, offset } = await client.append(path, data, calling);
        const { warnings = [], inPlace = true } = done?.result ?? {};
        const news = result.warnings.filter((warning) => !warnings.includes(warning));
        output.warn(news);
        done = {
          result: { ...result, inPlace: inPlace && result.inPlace, warnings: [...warnings, ...news] },
          offset: done?.offset ?? offset,
          sizeBytes: (done?.sizeBytes ?? 0) + data.length,
          appends: (done?.appends ?? 0) + 1,
        };
      }
    });
    await signalsSeen(signal);
    return done;
  } catch (error) {
    if (!done && !isSplit) throw error;
    const cause = failureOf(error, address);
    const isUnknown = cause.outcome === "UNKNOWN";
    const next = isUnknown ? `, and perhaps the next ${sendingBytes}` : "";
    const added = `The first ${done?.sizeBytes ?? 0} bytes of ${sourceName(local)} were added to ${path}${next}`;
    const message = `${added}. Then: ${cause.message}`;
    // The usual advice is to repeat the command, and most exit codes promise that nothing was changed.
    const exitCode = done || isUnknown ? EXIT.failed : cause.exitCode;
    const advice = "Append only the rest: the same input would repeat those lines.";
    const failure = { ...cause, message, exitCode, ...((done || isUnknown) && { advice }) };
    throw new CliError(message, exitCode, { failure });
  }
}

function delayed(signal: AbortSignal, delayMs: number): AbortSignal {
  if (signal.aborted) return signal;
  const later = new AbortController();
  signal.addEventListener("abort", () => setTimeout(() => later.abort(signal.reason), delayMs).unref(), { once: true });
  return later.signal;
}
