/**
 * Connects the client library's tree transfers (sync, deploy and large transactions) to the command's output. It prints
 * their progress and notices, and converts their errors.
 */
import { SyncError, type TreeStep } from "@safefile/client";
import type { SyncContext } from "@safefile/client/internal/sync/context";
import { transfer as send } from "@safefile/client/internal/sync/transfer";
import { sizeText } from "#services/model/size-text.js";
import type { ChangeFlags } from "../change-flags.js";
import type { CommandContext } from "../command-context.js";
import { CliError, EXIT, type Failure, failureOf } from "../failure.js";
import { leftOutLine } from "../left-out.js";
import { Progress } from "../progress.js";
import { TransferGarbage } from "../transfer-garbage.js";

export interface TransferFlags extends Pick<ChangeFlags, "requestId" | "label" | "lockId"> {
  readonly dryRun?: boolean | undefined;
}

export function observed({ client, signal, timeoutMs, output, progress: options }: CommandContext): SyncContext {
  let bar: Progress | undefined;
  const garbage = new TransferGarbage();
  return {
    client,
    signal,
    timeoutMs,
    onProgress({ task, phase, ...counts }) {
      if (phase === "send") garbage.note(counts.bytesDone);
      bar ??= new Progress(output, task, options);
      return bar.update(phase === "done" ? counts : { ...counts, phase });
    },
    onTaskEnd() {
      bar?.stop();
      bar = undefined;
    },
    async onNotice(notice) {
      switch (notice.kind) {
        case "skipped":
          await output.item({ event: "skipped", ...notice.entry });
          return output.note(`safefile: ${notice.entry.path}: skipped: ${notice.entry.reason}`);
        case "unsendable":
          await output.item({ event: "left_out", ...notice.entry });
          return output.note(`safefile: ${leftOutLine(notice.entry).replace(": left out", ": cannot be sent")}`);
        case "grown":
          return output.doubt(
            notice.path,
            `it has grown since it was read; its first ${sizeText(notice.sentBytes)} are sent`,
          );
        case "warning":
          return output.doubt(notice.path, notice.message);
        case "note":
          // A note with `uncopied` counts the local attributes, such as ACLs, that were not sent. Skip it here, because
          // those counts are printed with the final summary (see `summaryOf` in report.ts).
          return notice.uncopied ? undefined : output.note(`safefile: ${notice.message}`);
      }
    },
  };
}

/** Sends `steps` to the service as one large transaction, and shows a progress bar labelled `task`. */
export const transfer = (context: CommandContext, task: string, steps: readonly TreeStep[], flags: TransferFlags) =>
  send(observed(context), task, steps, { ...flags, labels: flags.label });

/**
 * Converts the error of a failed transaction into the command's error, with advice. The advice is mostly to run the
 * command again, because a rerun compares the trees afresh and does only what is left.
 */
export function explained(thrown: unknown, { address, signal }: CommandContext): unknown {
  const own = thrown instanceof SyncError ? thrown : undefined;
  const { batch, cause: error = thrown } = own?.facts ?? {};
  if (error === own) return own;
  if (own?.problem === "overtaken")
    return new CliError(own.message, EXIT.conflict, { details: [failureOf(error, address).message] });
  const isConflict = own?.problem === "target-changed";
  const failure = { ...failureOf(error, address), ...(isConflict && { exitCode: EXIT.conflict }) };
  const before = batch && `That is about batch ${batch.number} of ${batch.count}; those before it are done.`;
  const next = isConflict ? COMPARE_ANEW : (adviceOf(failure, signal.aborted) ?? failure.advice);
  const advice = [before, next].filter(Boolean).join(" ");
  return advice
    ? new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, advice } })
    : error;
}

const COMPARE_ANEW = "The tree on the volume has changed since the comparison. Run the command again to compare anew.";

function adviceOf({ reason, outcome, code }: Failure, isInterrupted: boolean): string | undefined {
  if (outcome === "UNKNOWN") return "Run the same command again: it does only what is left to do.";
  if (isInterrupted || (code === "UNAVAILABLE" && reason !== undefined))
    return "Run the same command again: it goes on after the bytes that were sent.";
  if (reason === "DIRECTORY_NOT_EMPTY")
    return "It has entries that are new since the comparison, or that you may not read. Run the command again, or exclude it.";
  if (["PRECONDITION_FAILED", "ALREADY_EXISTS"].includes(reason ?? "")) return COMPARE_ANEW;
  return undefined;
}
