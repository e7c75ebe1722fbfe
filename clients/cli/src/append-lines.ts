import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Appended, type AppendOptions, isReason, SafefileError } from "@safefile/client";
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
/** The end of the command would kill the writing program by SIGPIPE, so it outlasts a restart with a long recovery. */
const OUTAGE_MS_MAX = 3_600_000;
const RETRY_MS = 250;
const AWAY = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED"];

/** The result of the last append, the offset of the first, and the sums of all. */
export interface AppendedLines extends Appended {
  readonly sizeBytes: number;
  readonly appends: number;
}

/** Appends the lines of an input of any length as they come, and prints each warning once. Undefined if it is empty. */
export async function appendLines(
  context: CommandContext,
  path: string,
  local: string,
  options: AppendOptions,
): Promise<AppendedLines | undefined> {
  const { output, signal, address } = context;
  const calling = { ...options, signal: delayed(signal, LAST_CALL_MS) };
  let done = undefined as AppendedLines | undefined;
  let sendingBytes = 0;
  let isSplit = false;
  let rejectedLines = 0;
  const add = async (data: Buffer): Promise<void> => {
    sendingBytes = data.length;
    // If no server was ever there, the command fails as quickly as any other.
    const { result, offset } = await appendWithin(done ? OUTAGE_MS_MAX : 0, context, path, data, calling);
    const { warnings = [], inPlace = true } = done?.result ?? {};
    const news = result.warnings.filter((warning) => !warnings.includes(warning));
    output.warn(news);
    done = {
      result: { ...result, inPlace: inPlace && result.inPlace, warnings: [...warnings, ...news] },
      offset: done?.offset ?? offset,
      sizeBytes: (done?.sizeBytes ?? 0) + data.length,
      appends: (done?.appends ?? 0) + 1,
    };
  };
  /** Halves a batch whose text a rule rejects, so that a bad line costs only itself. */
  const addAccepted = (data: Buffer): Promise<void> =>
    add(data).catch(async (error: unknown) => {
      if (!isSplit || !isReason(error, "CONTENT_REJECTED") || error.metadata.check !== "format") throw error;
      const middle = data.subarray(0, data.length >> 1).lastIndexOf("\n") + 1 || data.indexOf("\n") + 1;
      if (middle > 0 && middle < data.length) {
        await addAccepted(data.subarray(0, middle));
        return await addAccepted(data.subarray(middle));
      }
      rejectedLines += 1;
      const line = JSON.stringify(data.toString("latin1"));
      output.doubt(path, `the rule "${error.metadata.rule}" rejects this line, shown as Latin-1: ${line}`);
    });
  try {
    await withSource(local, delayed(signal, LAST_READ_MS), async (pieces) => {
      for await (const { data, isLast } of lineBatches(withPulse(pieces), CONTENT_BYTES_MAX)) {
        isSplit ||= !isLast;
        await addAccepted(data);
      }
    });
    await signalsSeen(signal);
  } catch (error) {
    if (!done && !isSplit) throw error;
    const cause = failureOf(error, address);
    const isUnknown = cause.outcome === "UNKNOWN";
    const next = isUnknown ? `, and perhaps the next ${sendingBytes}` : "";
    const bytes = `${done?.sizeBytes ?? 0} ${rejectedLines > 0 ? "accepted " : ""}bytes`;
    const message = `The first ${bytes} of ${sourceName(local)} were added to ${path}${next}. For any others: ${cause.message}`;
    // The usual advice is to repeat the command, and most exit codes promise that nothing was changed.
    const exitCode = done || isUnknown ? EXIT.failed : cause.exitCode;
    const advice = "Sending the same input again would repeat those lines.";
    const failure = { ...cause, message, exitCode, ...((done || isUnknown) && { advice }) };
    throw new CliError(message, exitCode, { failure });
  }
  if (rejectedLines === 0) return done;
  throw new CliError(`All lines were added to ${path}, except the ${rejectedLines} printed above.`, EXIT.failed);
}

/** Repeats one append through an outage or a lock. Meanwhile the pipe holds the program's next lines, or makes it wait. */
async function appendWithin(
  msMax: number,
  { client, output }: CommandContext,
  path: string,
  data: Buffer,
  options: AppendOptions,
): Promise<Appended> {
  const requestId = randomUUID();
  const untilMs = performance.now() + msMax;
  let doubt: unknown;
  for (let attempt = 1; ; attempt++)
    try {
      return await client.append(path, data, { ...options, requestId });
    } catch (error) {
      if (!(error instanceof SafefileError)) throw error;
      // A later attempt that reaches no server says nothing about this one.
      if (error.outcome === "UNKNOWN") doubt = error;
      const mayPass = AWAY.includes(error.status) || error.reason === "LOCK_TIMEOUT";
      if (!mayPass || performance.now() >= untilMs) throw doubt ?? error;
      if (attempt === 1) output.doubt(path, `the lines wait, and the command is trying again: ${error.message}`);
      await sleep(RETRY_MS);
    }
}

function delayed(signal: AbortSignal, delayMs: number): AbortSignal {
  if (signal.aborted) return signal;
  const later = new AbortController();
  signal.addEventListener("abort", () => setTimeout(() => later.abort(signal.reason), delayMs).unref(), { once: true });
  return later.signal;
}
